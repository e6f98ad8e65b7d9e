/** What the checker adds for the Raft log. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { databasesAreIdentical } from "../../../tools/checker/common/databases.ts";
import { History } from "../../../tools/checker/common/history.ts";
import { simulateDirectories } from "../../../tools/checker/directories/simulate.ts";
import { drawStorePlan } from "../../../tools/checker/keys/draw-plan.ts";
import { operationsByKey } from "../../../tools/checker/keys/porcupine.ts";
import { simulateStore } from "../../../tools/checker/keys/simulate.ts";
import { workloads } from "../../../tools/checker/workloads.ts";

const bare = { randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 0, slots: [], steps: [] };

test.each(["keys", "machines"])("the plans of %s have full, damaged and restored disks, and named services", (name) => {
  const plans = Array.from({ length: 600 }, (_none, index) => workloads[name](index + 1));
  const kinds = new Set(plans.flatMap(({ operations = [] }) => operations.map((one) => one.do)));
  expect([...kinds]).toEqual(expect.arrayContaining(["fill", "rot", "restore", "restore-all", "split-services"]));
});

test("two databases must be equal only at the same entry of the same log", () => {
  const verdictOn = (other) => {
    const history = new History(bare);
    const copy = { at: 0, peer: 1, event: "copy", log: "a", position: "entry 7 of term 1", hash: "x" } as const;
    history.add({ at: 0, peer: 1, event: "spawned", slot: 0, release: undefined });
    for (const line of [copy, { ...copy, hash: "y", ...other }]) history.add(line);
    return Array.from(databasesAreIdentical(history), ({ promise }) => promise);
  };
  expect([{}, { log: "b" }, { position: "entry 8 of term 1" }].map(verdictOn)).toEqual([["copies are equal"], [], []]);
});

test("a run compares the databases of all voters, and its history can be exported", async () => {
  const operations = [{ do: "restore", role: "leader", gapMs: 0, ageMs: 2_000, isCopy: false }];
  const run = await simulateStore({ ...drawStorePlan("keys", 1), machines: 3, clients: 0, neighbors: 0, operations });
  expect(run.violations).toEqual([]);
  const copies = run.history.lines.filter(({ event }) => event === "copy").slice(-3);
  expect([new Set(copies.map(({ peer }) => peer)).size, new Set(copies.map(({ hash }) => hash)).size]).toEqual([3, 1]);
  expect(operationsByKey(run).get("single-0")).toContainEqual(
    expect.objectContaining({ input: { op: "get" }, output: expect.objectContaining({ ok: true, value: 1 }) }),
  );
});

test("a holder that takes its deleted directory back from a newcomer keeps its jobs, and needs one copy", async () => {
  const plan = JSON.parse(readFileSync(new URL("returning-holder.json", import.meta.url), "utf8"));
  expect((await simulateDirectories(plan)).violations).toEqual([]);
});

test("a takeover is prompt if the holder is killed just after three peers have left", async () => {
  const { violations } = await simulateStore({
    randomSeed: 1,
    latencyMaxMs: 2,
    pipeLatencyMaxMs: 0,
    seeds: 0,
    contacts: 0,
    directories: [1],
    slots: [0, 0, 0, 0, 0].map((directory) => ({ directory, concurrency: 0 })),
    store: "keys",
    steps: [
      ...[2, 3, 4].map((slot) => ({ atMs: 11_000, slot, do: "drain", downMs: 20_000 })),
      { atMs: 11_500, slot: 0, do: "crash", downMs: 20_000 },
      { atMs: 11_600, slot: 1, do: "calls", stages: [[{ kind: "get", key: "a" }]] },
    ],
  });
  expect(violations).toEqual([]);
});
