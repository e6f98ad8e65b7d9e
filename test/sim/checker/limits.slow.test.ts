/**
 * Plans in which a publisher mistakes a delay for a slow link: see "Backpressure" in docs/api/limits.md. Messages are
 * then later than the checker's bound, which stays as strict for all other plans. No other guarantee may suffer.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { simulatePeers } from "../../../src/sim/checker/virtual-cluster.js";

describe.each([
  ["a-narrow-link-beside-busy-subscribers", "bytesPerS"],
  ["a-busy-relay", "isBehindNat"],
])("%s", (name, cause) => {
  const plan = JSON.parse(readFileSync(new URL(`limits/${name}.json`, import.meta.url), "utf8"));

  test("delays messages, and violates no other guarantee", async () => {
    const { violations } = await simulatePeers(plan);
    expect([...new Set(violations.map(({ promise }) => promise))]).toEqual(["progress"]);
  });

  test(`delays no message without ${cause}`, async () => {
    const slots = plan.slots.map((slot) => ({ ...slot, [cause]: undefined }));
    expect((await simulatePeers({ ...plan, slots })).violations).toEqual([]);
  });
});
