import { expect, test } from "vitest";
import { type AssignedRole, rolesOf } from "../../bench/harness/loads.ts";
import { lastDeliveryAt, type Measured, measuredOf, type Report } from "../../bench/harness/measured.ts";
import { orderOf, quantileOfRounds, ratioOf } from "../../bench/harness/rounds.ts";
import { type Row, rowsOf } from "../../bench/harness/rows.ts";
import { harnessTable } from "../../bench/harness/table.ts";
import { presets } from "../../bench/messaging/compare.ts";
import { sum } from "../../bench/statistics.ts";
import { catalog, rivalOf, type Systems, withBaseline } from "../../bench/systems/catalog.ts";

const { hearsay, unretained, jetstream, nats, mesh } = catalog;

/** A turn of one second, in which each worker and the broker use 1 ms of CPU. */
function turnOf(roles: readonly AssignedRole[], reports: readonly Partial<Report>[]): Measured {
  const counts = { sent: 0, rejected: 0, unsettled: 0, delivered: 0, repeated: 0, duplicates: null };
  const usage = (cpuMs: number) =>
    Array.from({ length: roles.length + 1 }, () => ({ cpuMs, writes: 0, residentBytes: 0 }));
  return measuredOf({
    roles,
    reports: reports.map((report) => ({ ...counts, sentAt: [], arrivedAt: [], roundTripsMs: [], ...report })),
    elapsedMs: 1_000,
    workers: roles.length,
    before: usage(5),
    after: usage(6),
  });
}

function rowsWith(systems: Systems, inWarmUp: Partial<Measured> = {}): Row[] {
  const turn = { ...turnOf([], []), p50Ms: 2 };
  const played = { node: "v20", heapKiB: null, warmUps: [{ ...turn, ...inWarmUp }], turns: [turn] };
  const conditions = { load: "delay", peers: 4, bytes: 256, isRequest: false, delayMs: 1.2 };
  return rowsOf(conditions, systems, new Map(Object.keys(systems).map((name) => [name, played])));
}

test.each([
  ["idle", 0],
  ["calm", 40 * 7],
  ["chat", 400 * 7],
  ["pairs", 800],
  ["bystander", 500],
  ["busy", 60 * 5],
] as const)("the load %s asks eight processes for %i deliveries a second", (load, perS) => {
  expect(sum(rolesOf(load, 8).map(({ pace = 0, readers }) => Number(pace) * readers.length))).toBe(perS);
});

test.each([
  ["chat", 6, 400, 256],
  ["request", 4, 200, 256],
  ["large", 4, 50, 262_144],
  ["delay", 4, 100, 256],
])("compare runs %s with %i processes and %i messages a second of %i bytes", (name, peers, perS, bytes) => {
  const { roles } = presets[name]!;
  expect(roles.map((role) => role.bytes)).toEqual(Array(peers).fill(bytes));
  expect(sum(roles.map(({ pace = 0 }) => Number(pace)))).toBeCloseTo(perS);
});

test("the order of the turns alternates, and gives each system each position equally often", () => {
  const orders = [0, 1, 2, 3, 4, 5].map((round) => orderOf([..."abc"], round).join(""));
  expect(orders).toEqual(["abc", "cba", "bca", "acb", "cab", "bac"]);
});

test("the median of an even number of rounds favors neither system", () => {
  expect(ratioOf([5, 8, 12, 20], [10, 10, 10, 10])?.median).toBe(1);
  expect(quantileOfRounds([1, Infinity, Infinity, Infinity], 0.5)).toBe(Infinity);
  expect(quantileOfRounds([Number.NaN], 0.5)).toBeNaN();
});

test("a stall in a single round shows in the p99", () => {
  const turns = [1, 1, 90].map((ms) => turnOf(rolesOf("request", 2), [{ sent: 2, roundTripsMs: [1, ms] }, {}]));
  const conditions = { load: "request", peers: 2, bytes: 256, isRequest: true, delayMs: null };
  const played = new Map([["hearsay", { node: "v20", heapKiB: null, warmUps: [], turns }]]);
  expect(rowsOf(conditions, { hearsay }, played)).toMatchObject([{ p50Ms: 1, p99Ms: 90 }]);
});

test("a turn lasts until its last message or response", () => {
  expect(lastDeliveryAt([{ arrivedAt: [[0, 7]] }, { arrivedAt: [], respondedAt: 9 }])).toBe(9);
  expect(lastDeliveryAt([{ arrivedAt: [[0, 7]] }, { arrivedAt: [] }])).toBe(7);
});

test("ratios compare turns of the same round, and skip rounds without a value", () => {
  expect(ratioOf([10, 40, 3, 8, 5, Number.NaN], [10, 20, 1, 2, 1, 1])).toEqual({ q1: 2, median: 3, q3: 4 });
  expect(ratioOf([0], [0])).toBeNull();
});

test("the compared broker has the same guarantee and encryption, and is never substituted by another", () => {
  expect(rivalOf(hearsay, false, catalog)).toBe("jetstream");
  expect(rivalOf(hearsay, true, catalog)).toBe("nats");
  expect(rivalOf(unretained, false, catalog)).toBe("nats");
  expect(rivalOf(catalog.plain, false, catalog)).toBeUndefined();
  expect(rivalOf(hearsay, false, { nats })).toBeUndefined();
});

test("a message is timed to each subscriber and to the last, and its CPU includes the broker", () => {
  const arrivals = [11, 12, 17].map((at): Partial<Report> => ({ delivered: 1, arrivedAt: [[0, at]] }));
  const turn = turnOf(rolesOf("awaited", 4), [{ sent: 1, sentAt: [[0, 10]] }, ...arrivals]);
  expect(turn).toMatchObject({ p50Ms: 2, lastP50Ms: 7, cpuPerMessageUs: 5_000, missing: 0 });
});

test("lost messages and unanswered requests are missing, but a bystander misses nothing", () => {
  expect(turnOf(rolesOf("large", 3), [{ sent: 5 }, { delivered: 3 }, {}]).missing).toBe(2);
  const caller = { sent: 2, roundTripsMs: [1], unsettled: 1 };
  expect(turnOf(rolesOf("request", 2), [caller, {}])).toMatchObject({ missing: 1, rejected: 1 });
});

test.each(["missing", "repeated", "rejected"])(
  "one %s message fails only this checkout, even in the warm-up",
  (fault) => {
    const systems = withBaseline({ unretained, nats }, "old");
    expect(rowsWith(systems).map(({ met }) => met)).toEqual([true, null, null]);
    expect(rowsWith(systems, { [fault]: 1 }).map(({ met }) => met)).toEqual([false, null, null]);
  },
);

test("a variant is compared with its rival first, and with the same variant of the baseline", () => {
  const systems = withBaseline({ hearsay, unretained, nats, mesh }, "old");
  expect(systems["unretained@baseline"]).toEqual({ ...unretained, build: "old" });
  const { ratios } = rowsWith(systems).find(({ system }) => system === "unretained")!;
  expect(Object.keys(ratios)).toEqual(["nats", "unretained@baseline", "mesh"]);
});

test("the table names the rival and the measured delay", () => {
  const table = harnessTable(rowsWith({ hearsay, jetstream }), ["p50Ms"]);
  expect(table).toContain("measured one-way delay of 1.2 ms");
  expect(table).toContain("hearsay ÷ jetstream (same guarantee)  1.00 (1.00–1.00)");
});
