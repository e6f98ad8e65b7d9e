/** The real BullMQ on `hearsay/bullmq`, under faults in virtual time. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { drawBullPlan } from "../../../tools/checker/bullmq/draw-plan.ts";
import { operationsOf } from "../../../tools/checker/bullmq/operations.ts";
import { simulateBullmq } from "../../../tools/checker/bullmq/simulate.ts";

test("random plans keep all guarantees, and reach leases, fenced tokens and schedulers", async () => {
  const reached = new Set<string>();
  for (const randomSeed of [1, 3, 4, 6]) {
    const { violations, history } = await simulateBullmq(drawBullPlan(randomSeed));
    expect(violations, `random seed ${randomSeed}`).toEqual([]);
    for (const { kind, answer } of operationsOf(history))
      if (answer !== undefined) reached.add(answer.isRefused ? `refused ${kind}` : kind);
  }
  expect([...reached]).toEqual(
    expect.arrayContaining(["renew", "refused finish", "changeDelay", "promote", "retry", "advance", "unschedule"]),
  );
});

test("flows hold together under faults", async () => {
  const reached = new Set<string>();
  for (let randomSeed = 5_000_000; randomSeed < 5_000_004; randomSeed++) {
    const { violations, history } = await simulateBullmq(drawBullPlan(randomSeed));
    expect(violations, `random seed ${randomSeed}`).toEqual([]);
    for (const { kind, answer } of operationsOf(history)) if (answer !== undefined) reached.add(kind);
  }
  expect([...reached].sort()).toEqual(["addFlow", "readFlow", "runParent"]);
});

const folder = new URL("bullmq-regressions/", import.meta.url);

test.each(readdirSync(folder))("%s", async (name) => {
  const { violations } = await simulateBullmq(JSON.parse(readFileSync(new URL(name, folder), "utf8")));
  expect(violations).toEqual([]);
});

test("a plan runs deterministically", async () => {
  const [first, second] = [await simulateBullmq(drawBullPlan(3)), await simulateBullmq(drawBullPlan(3))];
  expect(second.hash).toBe(first.hash);
  expect(second.history.lines).toEqual(first.history.lines);
});
