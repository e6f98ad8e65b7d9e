import { describe, expect, test } from "vitest";
import { gridOf, oursUnder, type Stall, swimUnder } from "../../../tools/lab/experiments/stalls.ts";

const peers = 32;
const stall: Stall = { kind: "blocked", concurrent: 6, durationMs: 16_384, intervalMs: 64 };

describe("peers whose sends and receives are repeatedly blocked", () => {
  test("cause false deaths among healthy peers in SWIM, but not in Hearsay", () => {
    expect(swimUnder(1, stall, false, peers).healthy).toBeGreaterThan(1_000);
    expect(oursUnder(1, stall, peers).healthy).toBe(0);
  });

  test("harm SWIM less if its send loops are blocked too", () => {
    const waiting = swimUnder(1, stall, true, peers);
    const others = swimUnder(1, stall, false, peers);
    expect(waiting.anywhere).toBeGreaterThan(0);
    expect(waiting.anywhere).toBeLessThan(others.anywhere / 10);
    expect(waiting.healthy).toBeLessThan(others.healthy / 10);
  });

  test("are not declared dead if the stalls are brief", () => {
    const short: Stall = { ...stall, durationMs: 128 };
    expect(swimUnder(2, short, false, peers)).toMatchObject({ anywhere: 0, healthy: 0 });
    expect(oursUnder(2, short, peers)).toMatchObject({ anywhere: 0, healthy: 0 });
  });

  test("follow all or a subset of the paper's 432 configurations", () => {
    expect(gridOf("blocked", true)).toHaveLength(9 * 6 * 8);
    const full = new Set(gridOf("frozen", true).map((cell) => JSON.stringify(cell)));
    for (const cell of gridOf("frozen", false)) expect(full).toContain(JSON.stringify(cell));
  });
});
