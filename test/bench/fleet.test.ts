import { expect, test } from "vitest";
import { type Call, emptyHistory, type History } from "../../bench/fleet/history.ts";
import { calmAfterMs, growthOf, knownDeadAfterMs, outcomesOf, wrongDeaths } from "../../bench/fleet/outcomes.ts";
import { rowsOf } from "../../bench/fleet/rows.ts";

const life = (index: number, more: Partial<History> = {}): History => ({
  ...emptyHistory(index),
  id: `id${index}`,
  reading: { from: 0, to: Infinity },
  ...more,
});
const call = (id: number, kind: Call["kind"], at: number, more = {}): Call => ({
  ...{ id, kind, at, to: 1, settledAt: at + 7 },
  ...more,
});

test("a message is missing only at a process that was reading, and only if its call succeeded", () => {
  const calls = [
    call(1, "publish", 10),
    call(2, "publish", 60),
    call(3, "live", 10),
    call(4, "publish", 10, { error: "timeout" }),
    call(5, "request", 10),
  ];
  const outcomes = outcomesOf([
    life(0, { calls }),
    life(1, { arrivals: new Map([[1, 13]]) }),
    life(2, { reading: { from: 0, to: 50 } }),
    life(2, { reading: { from: 55, to: Infinity }, arrivals: new Map([[2, 62]]) }),
  ]);
  expect(outcomes.map(({ latenciesMs, missing }) => [latenciesMs, missing])).toEqual([
    [[3], 1],
    [[2], 1],
    [[], 1],
    [[], 0],
    [[7], 0],
  ]);
});

test("a fleet's recovery time ends at the first of five consecutive calm seconds", () => {
  const after = (latenciesMs: number[]) => {
    const calls = latenciesMs.map((ms, at) => call(at, "request", 1_000 * at, { settledAt: 1_000 * at + ms }));
    return calmAfterMs(outcomesOf([life(0, { calls })]), { from: 0, to: 1_000 * calls.length });
  };
  expect(after([5, 5, 5, 5, 5, 5])).toBe(0);
  expect(after([900, 5, 900, 5, 5, 5, 5, 5])).toBe(3_000);
  expect(after([900, 5, 5, 5, 5, 900])).toBe(Infinity);
});

test("a death before the kill is false, and a real one is detected once all who knew the victim see it", () => {
  const victim = life(0, { endedAt: 100, ending: "signal" });
  const drained = life(1, { present: ["id0"], endedAt: 130, ending: "drain" });
  const early = { id: "id0", at: 90 };
  const witness = life(2, { present: ["id0"], deaths: [early, { id: "id1", at: 140 }] });
  const all = [victim, drained, witness, life(3)];
  expect(knownDeadAfterMs(all, victim)).toBe(Infinity);
  witness.deaths.push({ id: "id0", at: 150 });
  expect(knownDeadAfterMs(all, victim)).toBe(50);
  expect(wrongDeaths(all)).toEqual({ living: 1, drained: 1 });
});

test("work is summed across a restart, and a counter that a system lacks is not reported as zero", () => {
  const sample = (at: number, dials: number) => ({
    at,
    counts: { dials, suspicions: 0, burstCalls: 0 },
  });
  const all = [life(0, { samples: [sample(10, 4), sample(15, 6)] }), life(0, { samples: [sample(20, 3)] })];
  expect(growthOf(all, "dials", { from: 10, to: 20 })).toBe(5);
  expect(growthOf(all, "checks", { from: 10, to: 20 })).toBeNaN();
});

test("ratios compare turns of the same round, and neither a loss nor an unfinished join is hidden", () => {
  const ours = [
    { failed: 0, joinS: Infinity, lateCpuPercent: 40 },
    { failed: 2, joinS: Infinity, lateCpuPercent: 90 },
    { failed: 0, joinS: 1, lateCpuPercent: 60 },
  ];
  const theirs = [20, 45, 10].map((lateCpuPercent) => ({ lateCpuPercent }));
  const rows = rowsOf(
    { scenario: "steady", peers: 32, isDefaultLoad: true },
    new Map([
      ["hearsay", ours],
      ["nats", theirs],
    ]),
  );
  expect(rows.filter(({ system }) => system === "hearsay")).toMatchObject([
    { figure: "joinS", value: "never", met: false },
    { figure: "failed", value: 2, met: false },
    { figure: "lateCpuPercent", value: 60, timesNats: 2, met: true },
  ]);
});
