/**
 * A plan in which a publisher mistakes a delay for a slow link: see `src/core/timing/ack-delay.ts`. Messages are
 * then later than the checker's bound, which stays as strict for all other plans. No other guarantee may suffer.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { simulatePeers } from "../../../../tools/checker/common/virtual-cluster.js";

const plan = JSON.parse(readFileSync(new URL("limits/a-busy-relay.json", import.meta.url), "utf8"));

test("a busy relay delays messages, and violates no other guarantee", async () => {
  const { violations } = await simulatePeers(plan);
  expect([...new Set(violations.map(({ promise }) => promise))]).toEqual(["progress"]);
});

test("the same plan delays no message if no peer needs a relay", async () => {
  const slots = plan.slots.map((slot) => ({ ...slot, isBehindNat: undefined }));
  expect((await simulatePeers({ ...plan, slots })).violations).toEqual([]);
});
