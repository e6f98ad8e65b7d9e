/** Which peers a fault affects, for how long, and how the trace shows it. */
import { describe, expect, test } from "vitest";
import { joinAddress } from "../../../src/protocol/core/model/address.ts";
import { Overrides } from "../../../src/sim/scenario/overrides.ts";
import { runScenario, ScenarioRun } from "../../../src/sim/scenario/run.ts";
import {
  at,
  bandwidth,
  clog,
  corrupt,
  count,
  crash,
  cut,
  type Fault,
  freeze,
  heal,
  join,
  latency,
  leave,
  loss,
  partition,
  restart,
  type ScenarioParts,
  type Step,
  scenario,
  share,
  slow,
  suspend,
  these,
} from "../../../src/sim/scenario/scenario.ts";
import { fieldsOf, type TraceLine } from "../../../src/sim/trace/trace-lines.ts";

const plain: ScenarioParts = {
  peers: 8,
  forMs: 60_000,
  calmMs: 5_000,
  network: { latency: { kind: "constant", ms: 10 } },
  workload: { everyMs: 100 },
};

interface Heard {
  readonly from: string;
  readonly to: string;
  readonly at: number;
  readonly tookMs: number;
}

/** Runs these steps, and returns all messages that arrived, with the trace. */
function runOf(
  steps: readonly Step[],
  more: ScenarioParts = {},
): { heard: Heard[]; lines: TraceLine[]; run: ScenarioRun } {
  const heard: Heard[] = [];
  const lines: TraceLine[] = [];
  const run = new ScenarioRun(scenario({ ...plain, ...more, steps }), {
    trace: (line) => lines.push(line),
    travelled: ({ from, to, sentAt, at }) => heard.push({ from, to, at, tookMs: at - sentAt }),
  });
  run.toEnd();
  return { heard, lines, run };
}

function lineOf(lines: readonly TraceLine[], fault: Fault["do"]): TraceLine {
  return lines.find((line) => line.peer === 0 && line.event === fault)!;
}

const addressOf = (number: number) => `10.0.0.${number}:5000`;

describe("faults between two groups of peers", () => {
  test("a fault affects every path from the first group to the second", () => {
    const { lines, heard } = runOf([at(20_000, cut(share(1), count(1)))], { forMs: 40_000 });
    const { peers, toPeers } = lineOf(lines, "cut") as unknown as { peers: number[]; toPeers: number[] };
    expect(peers).toHaveLength(8);
    expect(toPeers).toHaveLength(1);
    // The cut-off peer receives nothing from other peers. Seeds still reach it, because the cut selects only peers.
    const deaf = addressOf(toPeers[0]!);
    const meanwhile = heard.filter((one) => one.at > 20_500 && one.at < 40_000);
    expect(meanwhile.filter(({ from, to }) => to === deaf && from.startsWith("10.0.0."))).toEqual([]);
    expect(meanwhile.filter(({ from }) => from === deaf).length).toBeGreaterThan(0);
  });

  test("a clog delays all traffic to one peer", () => {
    const { lines, heard } = runOf([at(20_000, clog(share(1), 2_500, count(1)))], { forMs: 40_000 });
    const [to] = lineOf(lines, "clog").toPeers as number[];
    const late = heard.filter(({ tookMs }) => tookMs > 1_000);
    expect(new Set(late.map((one) => one.to))).toEqual(new Set([addressOf(to!)]));
    expect(new Set(late.map(({ from }) => from)).size).toBeGreaterThan(2);
  });

  test.each([1, 2, 3, 4, 5, 6, 7, 8])("never select a path from a peer to itself (random seed %i)", (randomSeed) => {
    const { lines } = runOf([at(5_000, cut(count(1), count(1)))], { randomSeed, peers: 3, forMs: 6_000 });
    const { peers, toPeers } = lineOf(lines, "cut");
    expect(toPeers).not.toEqual(peers);
    expect(toPeers).toHaveLength(1);
  });
});

describe("overlapping faults", () => {
  test("a later override hides an earlier one until it ends", () => {
    const seen: string[] = [];
    const spells = new Overrides("otherwise", (value) => seen.push(value));
    const endFirst = spells.begin("first");
    const endSecond = spells.begin("second");
    const endThird = spells.begin("third");
    endSecond();
    expect(spells.current).toBe("third");
    endThird();
    expect(spells.current).toBe("first");
    endThird();
    endFirst();
    expect(seen).toEqual(["first", "second", "third", "first", "otherwise"]);
    const endFourth = spells.begin("fourth");
    spells.replace("new");
    endFourth();
    expect(spells.current).toBe("new");
  });

  const long = 500;
  test.each<[string, Fault, Fault, Fault]>([
    [
      "latency",
      latency({ kind: "constant", ms: long }, 20_000),
      latency({ kind: "constant", ms: long }, 20_000),
      heal(),
    ],
    [
      "an inner latency",
      latency({ kind: "constant", ms: long }, 35_000),
      latency({ kind: "constant", ms: 20 }, 5_000),
      heal(),
    ],
    ["slow", slow(share(1), 2 * long, 35_000), slow(share(1), 100, 2_000), heal()],
  ])("%s: the end of one fault does not end the other", (_what, outer, inner) => {
    const { heard } = runOf([at(10_000, outer), at(25_000, inner)], { peers: 3, workload: { everyMs: 2_000 } });
    const took = (from: number, to: number) =>
      Math.max(0, ...heard.filter((one) => one.at > from && one.at < to).map(({ tookMs }) => tookMs));
    expect(took(35_000, 44_000)).toBeGreaterThanOrEqual(long);
    expect(took(55_000, 60_000)).toBeLessThan(long);
  });

  test("loss: no packet arrives until the later of two faults ends", () => {
    const { heard } = runOf([at(10_000, loss(1, 20_000, these(2))), at(25_000, loss(1, 20_000, these(2)))]);
    const came = heard.filter(({ to }) => to === addressOf(2));
    expect(came.filter((one) => one.at > 11_000 && one.at < 45_000)).toEqual([]);
    expect(came.some((one) => one.at > 45_000)).toBe(true);
  });

  test("bandwidth: when a nested limit ends, the outer one applies again", () => {
    const steps = [
      at(20_000, bandwidth({ linkBytesPerS: 20_000 }, 30_000, these(1))),
      at(30_000, bandwidth({ linkBytesPerS: 10_000_000 }, 2_000, these(1))),
    ];
    const { heard } = runOf(steps, { peers: 3, workload: { everyMs: 500, bytes: 5_000, from: "one" } });
    const tookOf = (from: number, to: number) =>
      heard.filter((one) => one.from === addressOf(1) && one.at > from && one.at < to).map(({ tookMs }) => tookMs);
    expect(Math.max(...tookOf(31_000, 32_000))).toBeLessThan(100);
    expect(Math.max(...tookOf(40_000, 49_000))).toBeGreaterThan(200);
    expect(Math.max(...tookOf(52_000, 60_000))).toBeLessThan(100);
  });

  test("partitions: the end of a replaced partition does not end its replacement", () => {
    const steps = [at(10_000, partition(these(1), 10_000)), at(15_000, partition(these(1, 2, 3), 30_000))];
    const { heard, lines } = runOf(steps);
    // The end of the first partition adds no line. The end of the second adds one with no peers.
    const told = lines.filter(({ event }) => event === "partition").map(({ at, peers }) => [at, peers]);
    expect(told).toEqual([
      [10_000, [1]],
      [15_000, [1, 2, 3]],
      [45_000, []],
    ]);
    const across = (from: number, to: number) =>
      heard.filter((one) => {
        const sides = [one.from, one.to].map((address) => [1, 2, 3].some((number) => address === addressOf(number)));
        return (
          one.at > from &&
          one.at < to &&
          one.from.startsWith("10.0.0.") &&
          one.to.startsWith("10.0.0.") &&
          sides[0] !== sides[1]
        );
      });
    expect(across(16_000, 45_000)).toEqual([]);
    expect(across(46_000, 60_000).length).toBeGreaterThan(0);
  });

  test("a partition without a duration replaces an earlier one, and lasts until heal", () => {
    const steps = [at(10_000, partition(these(1), 40_000)), at(15_000, partition(these(2))), at(25_000, heal())];
    const { heard } = runOf(steps);
    const came = (to: number, from: number, until: number) =>
      heard.filter(
        (one) => one.to === addressOf(to) && one.from.startsWith("10.0.0.") && one.at > from && one.at < until,
      ).length;
    expect(came(1, 11_000, 15_000)).toBe(0);
    expect(came(2, 16_000, 25_000)).toBe(0);
    expect(came(1, 26_000, 50_000)).toBeGreaterThan(0);
    expect(came(2, 26_000, 50_000)).toBeGreaterThan(0);
  });
});

describe("the selection of peers for a fault", () => {
  test.each<[string, Fault]>([
    ["frozen", freeze(these(3), 20_000)],
    ["suspended", suspend(these(3), 20_000)],
    ["corrupted", corrupt(these(3), "flooder")],
  ])("peers that are %s can be killed", (_state, fault) => {
    const { lines, run } = runOf([at(5_000, fault), at(10_000, crash(these(3)))], { forMs: 40_000, calmMs: 20_000 });
    expect(lineOf(lines, "crash").peers).toEqual([3]);
    expect(run.report().peers).toBe(7);
    expect(run.report().violations).toEqual([]);
  });

  test("a share is a fraction of all running peers, including frozen ones", () => {
    const { run } = runOf([at(5_000, freeze(count(3), 20_000)), at(10_000, crash(share(1)))], { forMs: 12_000 });
    expect(run.report().peers).toBe(0);
  });

  test("a peer that crashed while suspended can restart on the same machine", () => {
    const steps = [at(5_000, suspend(these(3), 40_000)), at(10_000, crash(these(3))), at(20_000, restart(1))];
    const { heard, run } = runOf(steps, { calmMs: 20_000 });
    expect(heard.some((one) => one.to === addressOf(3) && one.at > 20_000 && one.at < 25_000)).toBe(true);
    expect(run.report().violations).toEqual([]);
  });

  test("frozen peers take no actions of their own", () => {
    const { lines } = runOf([at(5_000, freeze(these(3), 20_000)), at(10_000, leave(these(3)))], { forMs: 12_000 });
    expect(lineOf(lines, "leave").peers).toEqual([]);
  });

  test("a peer that left gracefully can restart", () => {
    const { lines, run } = runOf([at(5_000, leave(these(3))), at(10_000, restart(1))], {
      forMs: 20_000,
      calmMs: 20_000,
    });
    expect(lines.filter((line) => line.event === "started" && line.peer === 3)).toHaveLength(2);
    expect(run.report().violations).toEqual([]);
  });

  test("a peer that restarts at a new address keeps its number, and the next new peer gets the next one", () => {
    const steps = [at(5_000, crash(these(2))), at(8_000, restart(1, { address: "new" })), at(12_000, join(1))];
    const { lines } = runOf([...steps, at(20_000, crash(these(6)))], { peers: 5, forMs: 30_000, calmMs: 20_000 });
    expect(lines.filter(({ event }) => event === "started").map(({ peer }) => peer)).toEqual([1, 2, 3, 4, 5, 2, 6]);
    expect(lines.filter(({ event }) => event === "crash").at(-1)!.peers).toEqual([6]);
  });
});

describe("the trace", () => {
  test("the trace names the affected peers, at both ends of a path", () => {
    const { lines } = runOf([at(5_000, loss(0.5, 1_000, count(2))), at(6_000, clog(count(1), 500))], { forMs: 10_000 });
    expect(lineOf(lines, "loss").peers).toHaveLength(2);
    expect(lineOf(lines, "clog").peers).toHaveLength(1);
    expect(lineOf(lines, "clog")).not.toHaveProperty("toPeers");
  });

  test("has the messages of flooders, which the report counts separately", () => {
    const { lines, run } = runOf([at(5_000, corrupt(these(1), "flooder"))], { forMs: 10_000 });
    const report = run.report();
    const of = (event: string) => lines.filter((line) => line.event === event).length;
    expect(report.flooded).toBeGreaterThan(300);
    expect(of("published")).toBe(report.coverage.length + report.flooded);
    // A publisher's own messages arrive at it too, but are not counted as deliveries.
    expect(of("arrived") - of("published")).toBe(report.delivered);
  });

  test("shows whether a slow event begins or ends a neighbor's slowness", () => {
    const neighbor = {
      id: undefined,
      address: joinAddress("10.0.0.1", 5000)!,
      dialect: "classic",
      names: [],
      since: 0,
    } as const;
    const fields = fieldsOf({ type: "slow", neighbor: { ...neighbor, rttMs: 5, isCongested: true }, isSlow: true });
    expect(fields).toEqual({ neighbor: undefined, address: "10.0.0.1:5000", isSlow: true });
  });

  test("the trace has the two lines that show a violation", () => {
    const lines: string[] = [];
    // The packet loss lasts until the end of the run, so the peers can't agree.
    const lossy = scenario({ ...plain, peers: 12, forMs: 20_000, network: { lossRate: 0.7 } });
    const { violations } = runScenario(lossy, { trace: (line) => lines.push(JSON.stringify(line)) });
    expect(violations.length).toBeGreaterThan(0);
    for (const line of violations.flatMap((violation) => violation.lines)) {
      expect(lines.filter((one) => one === JSON.stringify(line))).toHaveLength(1);
    }
  });
});
