/** The checker's workloads for stores. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { History } from "../../../tools/checker/common/history.ts";
import type { Entry, Result } from "../../../tools/checker/common/lines.ts";
import { isSetAside, violationsOf } from "../../../tools/checker/keys/checks.ts";
import { drawStorePlan } from "../../../tools/checker/keys/draw-plan.ts";
import type { KeyCall } from "../../../tools/checker/keys/plan.ts";
import { simulateStore } from "../../../tools/checker/keys/simulate.ts";
import { isMachinePlan } from "../../../tools/checker/machines/plan.ts";

test("the plans have every layout, and the faults that a store must survive", () => {
  const plans = Array.from({ length: 200 }, (_none, index) => drawStorePlan("keys", index + 1));
  const features = plans.flatMap((plan) =>
    isMachinePlan(plan)
      ? [`${plan.machines} machines`, `${plan.clients} clients`, ...plan.operations.map((one) => one.do)]
      : [`${plan.directories.length} shared`, ...plan.steps.map((step) => step.do)],
  );
  const layouts = ["1 shared", "3 shared", "1 machines", "2 machines", "3 machines", "5 machines", "2 clients"];
  const changes = ["grow", "restart", "rolling", "blue-green", "reboot", "lose-majority", "diverge", "interrupt"];
  const faults = ["crash", "crash-loop", "failover", "freeze", "partition", "full-disk", "clock", "clock-jump"];
  expect([...new Set(features)]).toEqual(expect.arrayContaining([...layouts, ...changes, ...faults]));
});

test("a plan keeps all guarantees, and runs deterministically", async () => {
  const [first, second] = [
    await simulateStore(drawStorePlan("locks", 3)),
    await simulateStore(drawStorePlan("locks", 3)),
  ];
  expect(first.violations).toEqual([]);
  expect(first.coverage.checked).toBeGreaterThan(0);
  expect(second.history.lines).toEqual(first.history.lines);
});

/** The guarantees that these calls violate. They follow each other a second apart, and time out without a result. */
function verdictOn(...calls: readonly (readonly [KeyCall, Result?])[]): string[] {
  const history = new History({ randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 0, slots: [], steps: [] });
  const add = (at: number, entry: Entry): void => history.add({ at, peer: 1, ...entry });
  add(0, { event: "spawned", slot: 0, release: undefined });
  for (const [index, [plan, result]] of calls.entries()) {
    add(1_000 * index, { event: "called", call: `${index}`, plan });
    add(1_000 * index + 5, { event: "settled", call: `${index}`, code: result ? "resolved" : "timeout", ...result });
  }
  return Array.from(violationsOf({ history, splits: [] }), ({ promise }) => promise);
}

const key = "single-0";
const set = (value: number, more?: Partial<KeyCall>): KeyCall => ({ kind: "set", key, value, ...more });
const increment: KeyCall = { kind: "increment", key, value: 2 };
const finds = (value: number, version: number, ttlMs?: number) =>
  [{ kind: "get", key }, { found: [{ key, value, version, ttlMs }] }] as const;
const absent = [{ kind: "get", key }, { found: [] }] as const;
const wrong = ["like a single server"];

test("a write that has timed out may take effect later, but only once", () => {
  expect(verdictOn([increment], absent, finds(2, 7))).toEqual([]);
  expect(verdictOn([increment], finds(4, 7))).toEqual(wrong);
  expect(verdictOn([set(1)], finds(1, 7), finds(1, 8))).toEqual(wrong);
});

test("a conditional write succeeds exactly if the key has that version", () => {
  const first = [set(1), { version: 7 }] as const;
  expect(verdictOn(first, [set(2, { ifVersion: 7 }), { version: 8 }], [set(4, { ifVersion: 7 }), {}])).toEqual([]);
  expect(verdictOn(first, [set(2, { ifVersion: 7 }), {}])).toEqual(wrong);
  expect(verdictOn(first, [set(2, { ifVersion: 0 }), { version: 8 }])).toEqual(wrong);
});

test("a key expires neither early nor long after its time, and never returns", () => {
  const lasting = (ttlMs: number) => [set(1, { ttlMs }), { version: 7 }] as const;
  expect(verdictOn(lasting(1_500), finds(1, 7, 500), absent)).toEqual([]);
  expect(verdictOn(lasting(1_500), absent)).toEqual(wrong);
  expect(verdictOn(lasting(500), finds(1, 7, 1), finds(1, 7, 1))).toEqual(wrong);
  expect(verdictOn(lasting(1_000), absent, finds(1, 7, 1))).toEqual(wrong);
});

test("versions rise across keys", () => {
  expect(verdictOn([set(1), { version: 7 }], [set(1, { key: "single-1" }), { version: 7 }])).toEqual(["versions rise"]);
});

const quiet = { randomSeed: 1, latencyMaxMs: 2, pipeLatencyMaxMs: 2, seeds: 0, store: "keys" };
const slotsIn = (...directories) => directories.map((directory) => ({ directory, concurrency: 0 }));
const get = (atMs, slot) => ({ atMs, slot, do: "calls", stages: [[{ kind: "get", key: "a" }]] });

// Each verdict needs a second accuser, until the survivor has found the other process gone too.
test.each([1, 2, 3, 4])("the last process takes over at once when two are killed together (%i)", async (randomSeed) => {
  const steps = [
    { atMs: 15_000, slot: 0, do: "crash", downMs: 20_000 },
    { atMs: 15_001, slot: 1, do: "crash", downMs: 20_000 },
    get(15_010, 2),
  ];
  const plan = { ...quiet, randomSeed, contacts: 0, directories: [1], slots: slotsIn(0, 0, 0), steps };
  expect((await simulateStore(plan)).violations).toEqual([]);
});

// A step of hours looks like a sleep, after which a peer clears its member list.
const jumps = [0, 1, 2].flatMap((slot) => [5_000, 60_000].map((atMs) => [slot, atMs]));
test.each(jumps)("calls go on when the clock of machine %i jumps two hours ahead at %i ms", async (slot, atMs) => {
  const steps = [{ atMs, slot, do: "clock", byMs: 7_200_000, forMs: 20_000 }, get(atMs + 100, slot)];
  const plan = { ...quiet, contacts: 3, directories: [1, 1, 1], slots: slotsIn(0, 1, 2), steps };
  const { history, violations } = await simulateStore(plan);
  const { called, settled } = [...history.calls.values()][0];
  expect(violations).toEqual([]);
  expect(settled.at - called.at).toBeLessThan(1_000);
});

// The new leader needs the vote of a replica whose process is closing, and that process waits to release its lock.
test("a lock's holder that drains during a change of leader holds up no call", async () => {
  const drain = (atMs, slot) => ({ atMs, slot, do: "drain", downMs: 0 });
  const lock = { atMs: 79_862, slot: 4, do: "calls", stages: [[{ kind: "lock", key: "usual" }]] };
  const { violations } = await simulateStore({
    ...quiet,
    randomSeed: 50_001,
    latencyMaxMs: 10,
    contacts: 3,
    directories: [30, 30, 30],
    slots: [{ directory: 0, startMs: 1_779, concurrency: 0 }, ...slotsIn(1, 2, 0, 2)],
    steps: [drain(79_473, 1), drain(79_673, 2), lock, drain(79_873, 3), drain(80_073, 4), get(80_122, 1)],
  });
  expect(violations).toEqual([]);
});

test("the last process takes over at once when one is killed while another closes", async () => {
  const plan = JSON.parse(readFileSync(new URL("keys-closing-witness.json", import.meta.url), "utf8"));
  expect((await simulateStore(plan)).violations).toEqual([]);
});

test("a draining worker waits for the reply to its last result, although the holder has withdrawn", async () => {
  const plan = JSON.parse(readFileSync(new URL("keys-overtaken-reply.json", import.meta.url), "utf8"));
  expect((await simulateStore(plan)).violations).toEqual([]);
});

test("a process that has slept for hours learns at once that the leader has died", async () => {
  const steps = [
    { atMs: 11_000, slot: 3, do: "freeze", forMs: 3_600 },
    { atMs: 11_025, slot: 3, do: "clock", byMs: 7_200_000, forMs: 60_000 },
    { atMs: 11_700, slot: 0, do: "crash", downMs: 500 },
    get(15_500, 3),
  ];
  const plan = { ...quiet, contacts: 0, directories: [1], slots: slotsIn(0, 0, 0, 0), steps };
  expect((await simulateStore(plan)).violations).toEqual([]);
});

test.each([0, -7_200_000])("a store founded in a deleted directory is set aside (clock: %i ms)", async (byMs) => {
  const set = (key) => ({ kind: "set", key, value: 1 });
  const { history, violations } = await simulateStore({
    ...quiet,
    contacts: 0,
    directories: [150],
    slots: [...slotsIn(0), { directory: 0, startMs: 19_093, concurrency: 0, script: [set("single-1")] }],
    steps: [
      { atMs: 14_000, slot: 0, do: "calls", stages: [[set("single-0")]] },
      { atMs: 15_000, slot: 1, do: "clock", byMs, forMs: 27_000 },
      { atMs: 19_000, slot: 0, do: "delete", forMs: 1 },
    ],
  });
  expect(violations).toEqual([]);
  expect(history.lines.filter(isSetAside)).toHaveLength(1);
});
