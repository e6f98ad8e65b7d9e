import { describe, expect, test } from "vitest";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { encodeNative } from "../../../src/protocol/wire/native.ts";
import { messageBytes } from "../../../src/sim/message-bytes.ts";
import { runScenario, ScenarioRun } from "../../../src/sim/scenario/run.ts";
import {
  at,
  bandwidth,
  clog,
  count,
  join,
  publish,
  redial,
  type ScenarioParts,
  scenario,
  share,
  slow,
  suspend,
  these,
} from "../../../src/sim/scenario/scenario.ts";
import { swarmNames, swarmScenario } from "../../../src/sim/scenario/swarm.ts";
import type { TraceLine } from "../../../src/sim/trace/trace-lines.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { regression } from "../../support/regressions.ts";
import { seededRuns } from "../../support/seeded.ts";

const quiet: ScenarioParts = {
  peers: 6,
  forMs: 20_000,
  calmMs: 10_000,
  network: { latency: { kind: "constant", ms: 10 } },
  workload: { everyMs: 0 },
};

/** The longest time that a message of a run took to reach all peers, in milliseconds. */
function lastMs(parts: ScenarioParts): number {
  const report = runScenario(scenario(parts));
  expect(report.violations).toEqual([]);
  expect(report.coverage.length).toBeGreaterThan(0);
  for (const one of report.coverage) expect(one.reachedMs).toHaveLength(one.peers);
  return Math.max(...report.coverage.flatMap(({ reachedMs }) => reachedMs));
}

const onTrees: ScenarioParts = { ...quiet, config: { broadcast: { straightPeersMax: 0 } } };
const burst = at(10_000, publish(these(1), 10, 20_000));

describe("a scenario's bandwidth", () => {
  test("delays large messages by the time that their bytes need", () => {
    const unlimited = lastMs({ ...quiet, steps: [burst] });
    expect(unlimited).toBeLessThan(100);
    // Peer 1 sends 200 kB to each of its neighbors, so its uplink needs at least two seconds for the first copy.
    const narrow = { ...quiet.network, bandwidth: { peerBytesPerS: 100_000 } };
    // The five copies take ten seconds. Links break under such a load, and a second set of copies would take ten more.
    const limited = Array.from({ length: 15 }, (_, run) =>
      lastMs({ ...quiet, randomSeed: run + 1, network: narrow, steps: [burst] }),
    ).sort((a, b) => a - b);
    expect(limited[0]).toBeGreaterThan(2_000);
    expect(limited.at(-1)).toBeLessThan(17_000);
  });

  test("without a limit lets a stream of large messages through without stalls or duplicates", () => {
    // These are more messages than may be in flight at once, so some wait. A small message is flooded first, to build
    // the tree.
    const steps = Array.from({ length: 10 }, (_, index) => at(10_000 + 2 * index, publish(these(1), 20, 20_000)));
    const first = at(9_000, publish(these(1), 1, 10));
    const { duplicates } = runScenario(scenario({ ...onTrees, steps: [first] }));
    const report = runScenario(scenario({ ...onTrees, steps: [first, ...steps] }));
    expect(report.violations).toEqual([]);
    expect(report.coverage).toHaveLength(201);
    for (const one of report.coverage) expect(Math.max(...one.reachedMs)).toBeLessThan(500);
    expect(report.duplicates).toBe(duplicates);
  });

  test("bandwidth can be limited temporarily for some peers", () => {
    const narrow = (forMs: number) => at(9_000, bandwidth({ linkBytesPerS: 100_000 }, forMs, these(1)));
    expect(lastMs({ ...quiet, steps: [narrow(8_000), burst] })).toBeGreaterThan(2_000);
    expect(lastMs({ ...quiet, steps: [narrow(500), burst] })).toBeLessThan(100);
  });

  for (const [way, config] of [
    ["trees", onTrees.config!],
    ["the defaults", {}],
  ] as const) {
    seededRuns(
      `may be too low for a publisher to reach all neighbors, so other peers forward its stream, with ${way}`,
      3,
      (randomSeed) => {
        // One peer publishes 400 kB/s, and its uplink can carry only two copies of that.
        const network = { latency: { kind: "constant", ms: 20 }, bandwidth: { peerBytesPerS: 800_000 } } as const;
        const workload = { everyMs: 50, bytes: 20_000, from: "one" } as const;
        const report = runScenario(
          scenario({ randomSeed, config, peers: 10, forMs: 20_000, calmMs: 10_000, network, workload }),
        );
        expect(report.violations).toEqual([]);
        expect(report.coverage.length).toBeGreaterThan(380);
        for (const one of report.coverage) expect(one.reachedMs).toHaveLength(one.peers);
        for (const one of report.coverage) expect(Math.max(...one.reachedMs)).toBeLessThan(20_000);
        expect(report.duplicates).toBeLessThan(report.delivered / 3);
      },
    );
  }

  test("extends the run while old messages still arrive at new peers", () => {
    const network = { latency: { kind: "constant", ms: 20 }, bandwidth: { peerBytesPerS: 1_000_000 } } as const;
    const workload = { everyMs: 50, bytes: 20_000 } as const;
    const parts = { randomSeed: 1, peers: 2, forMs: 20_000, calmMs: 2_000, network, workload };
    const report = runScenario(scenario({ ...parts, steps: [at(19_000, join(4))] }));
    expect(report.violations).toEqual([]);
    expect(report.lastedMs).toBeGreaterThan(25_000);
  });

  test("bandwidth counts the encoded size of messages", () => {
    const id = "a".repeat(32) as never;
    const messages: Message[] = [
      { type: "probe", nonce: 300 },
      { type: "want", origin: id, epoch: 1_700_000_000_000, seqs: [] },
      { type: "neighbor-request", priority: "high" },
    ];
    for (const message of messages) expect(messageBytes(message), message.type).toBe(encodeNative(message).length);
    const text = "1700000000.5:10.0.0.1:5000:GOSSIP1";
    const classic = { type: "gossip", text } as unknown as AnyMessage;
    expect(messageBytes(classic)).toBe(text.length);
    // Gossip with its payload, as it travels in a run.
    const sizes: number[] = [];
    const recheck = (message: AnyMessage) => {
      if (message.type === "gossip" && "batch" in message) {
        sizes.push(messageBytes(message) - message.batch.payloadBytes);
      }
      return message;
    };
    runScenario(scenario({ ...onTrees, steps: [at(10_000, publish(these(1), 10, 500))] }), { recheck });
    expect(sizes.length).toBeGreaterThan(40);
    for (const size of sizes) expect(size).toBeLessThan(90);
    for (const size of sizes) expect(size).toBeGreaterThan(40);
  });
});

describe("faults", () => {
  test("clog: messages that are sent during a clog arrive when it ends", () => {
    const step = at(10_500, publish(these(1), 1, 10));
    const clogged = [1, 2, 3, 4, 5].map((randomSeed) =>
      lastMs({ ...quiet, randomSeed, steps: [at(10_000, clog(these(1), 3_000)), step] }),
    );
    expect(Math.min(...clogged)).toBeGreaterThanOrEqual(2_500);
    expect(clogged.sort((a, b) => a - b)[2]).toBeLessThanOrEqual(2_700);
    // A clog of only the paths from peer 1 delays its messages as much.
    const oneWay = lastMs({ ...quiet, steps: [at(10_000, clog(these(1), 3_000, share(1))), step] });
    expect(oneWay).toBeGreaterThanOrEqual(2_500);
  });

  test("slow: messages queue in front of a slow process", () => {
    const many = at(10_000, publish(these(1), 100, 10));
    expect(lastMs({ ...quiet, steps: [many] })).toBeLessThan(100);
    expect(lastMs({ ...quiet, steps: [at(9_990, slow(these(2), 20, 9_000)), many] })).toBeGreaterThan(2_000);
  });

  test("suspend: a machine that was away for a minute comes back with its history, and is alive again", () => {
    const lines: TraceLine[] = [];
    const away = scenario({
      ...quiet,
      forMs: 80_000,
      calmMs: 40_000,
      workload: { everyMs: 500, bytes: 10, from: "one" },
      steps: [at(15_000, suspend(these(3), 60_000))],
    });
    const run = new ScenarioRun(away, { trace: (line) => lines.push(line) });
    run.to(70_000);
    const third = run.processes[2]!;
    expect(third.process.frozen).toBe(true);
    const before = third.received.get(`${run.processes[0]!.id}/${run.processes[0]!.epoch}`)!.size;
    expect(lines.some((line) => line.event === "dead" && line.subject === third.id)).toBe(true);
    run.toEnd();
    expect(run.report().violations).toEqual([]);
    expect(run.processes).toHaveLength(6);
    // The peer has kept the messages from before its suspension, and has received all that it missed.
    expect(before).toBeLessThan(40);
    expect(third.received.get(`${run.processes[0]!.id}/${run.processes[0]!.epoch}`)!.size).toBe(
      run.processes[0]!.published,
    );
    expect(run.processes[0]!.core.peer(third.id)?.status).toBe("alive");
  });

  test("redial: a peer that is dialed twice by a neighbor lists that neighbor once", () => {
    const steps = [at(10_000, redial(share(1))), at(12_000, redial(count(3)))];
    const plain = new ScenarioRun(scenario({ ...quiet, workload: { everyMs: 100 } }));
    const twice = new ScenarioRun(scenario({ ...quiet, workload: { everyMs: 100 }, steps }));
    let most = 0;
    for (const run of [plain, twice]) {
      while (!run.isOver) {
        run.step();
        for (const life of run.processes) {
          const ids = life.core.neighbors().map(({ id }) => id);
          expect(new Set(ids).size).toBe(ids.length);
          most = Math.max(most, life.process.core.core.neighbors().length);
        }
      }
      expect(run.report().violations).toEqual([]);
    }
    expect(most).toBe(5);
    // All six dialed their neighbors again.
    expect(twice.network.counters.dials).toBeGreaterThan(plain.network.counters.dials + 20);
  });
});

describe("the workload", () => {
  test("ends after messagesMax messages", () => {
    const { coverage } = runScenario(scenario({ ...quiet, workload: { everyMs: 100, messagesMax: 7 } }));
    expect(coverage).toHaveLength(7);
  });
});

describe("a scenario with a value out of range", () => {
  test.each<[ScenarioParts, RegExp]>([
    [{ peers: 0 }, /^peers must be from 1 to 1000000, not 0$/],
    [{ peers: 2.5 }, /^peers must be a whole number/],
    [{ seeds: 51 }, /^seeds/],
    [{ forMs: -1 }, /^forMs/],
    [{ network: { lossRate: 2 } }, /^network\.lossRate must be from 0 to 1/],
    [{ network: { latency: { kind: "uniform", minMs: 10, maxMs: 5 } } }, /^network\.latency\.maxMs/],
    [{ network: { latency: { kind: "regions", ms: [[1], [1]] } } }, /square matrix/],
    [{ network: { bandwidth: { peerBytesPerS: 0 } } }, /^network\.bandwidth\.peerBytesPerS/],
    [{ workload: { bytes: 2_000_000 } }, /^workload\.bytes/],
    [{ steps: [at(5, suspend(share(1.5), 10))] }, /^steps\[0\] \(suspend\)\.who\.share/],
    [{ steps: [at(5, slow(count(1), -1, 10))] }, /msPerInput/],
    [{ steps: [at(5, clog(count(1), 200_000))] }, /^steps\[0\] \(clog\)\.forMs must be from 0 to 120000/],
    [{ steps: [at(-5, redial(count(1)))] }, /^steps\[0\] \(redial\)\.atMs/],
    [{ forMs: 10, steps: [at(11, redial(count(1)))] }, /^steps\[0\] \(redial\)\.atMs is after the end, forMs: 10$/],
    // The index in the error is the step's position as given, not after sorting by time.
    [{ steps: [at(9, slow(count(1), -1, 10)), at(5, redial(count(1)))] }, /^steps\[0\] \(slow\)\.msPerInput/],
    // These random seeds would wrap around, and repeat the runs of valid ones.
    [{ randomSeed: -1 }, /^randomSeed must be from 0 to 4294967295, not -1$/],
    [{ randomSeed: 2 ** 32 + 1 }, /^randomSeed/],
  ])("throws a RangeError that names the field: %j", (parts, message) => {
    expect(() => scenario(parts)).toThrow(RangeError);
    expect(() => scenario(parts)).toThrow(message);
  });
});

describe("a swarm", () => {
  test("draws every kind of fault, and networks with limited bandwidth", () => {
    const drawn = Array.from({ length: 200 }, (_, index) => swarmScenario(index + 1));
    const kinds = new Set(drawn.flatMap(({ steps }) => steps.map((step) => step.do)));
    const harm = drawn.flatMap(({ steps }) => steps.flatMap((step) => (step.do === "corrupt" ? [step.misdeed] : [])));
    expect([...kinds, ...new Set(harm)].sort()).toEqual(swarmNames.toSorted());
    expect(kinds.size).toBe(21);
    expect(drawn.filter(({ network }) => network.bandwidth !== undefined).length).toBeGreaterThan(20);
  });

  // In these runs, a suspended machine was taken for unresponsive, or was suspected by a neighbor that did not notify
  // it.
  test.each([1, 2, 3, 4])("all guarantees hold around a suspended machine: %i", (number) => {
    expect(runScenario(regression(`suspended-machine-${number}`)).violations).toEqual([]);
  });

  test("a new peer needs no gap for a message that a starved publisher dated before its start", () => {
    expect(runScenario(regression("starved-publisher")).violations).toEqual([]);
  });

  test.each([1, 2])("no peer is declared dead when many undialable peers start together: %i", (number) => {
    expect(runScenario(regression(`undialable-start-${number}`)).violations).toEqual([]);
  });

  test.each([1, 20, 100])(
    "two undialable peers survive the crash of their only relay, with a latency of %i ms",
    (ms) => {
      const scenario = regression("only-relay-crashes");
      const network = { ...scenario.network, latency: { kind: "constant", ms } };
      expect(runScenario({ ...scenario, network }).violations).toEqual([]);
    },
  );

  test("the only survivor notices the undialable peers that died while it was suspended", () => {
    expect(runScenario(regression("suspended-survivor")).violations).toEqual([]);
  });

  test("new peers catch up even if their search for more neighbors never pauses", () => {
    expect(runScenario(regression("endless-neighbor-search")).violations).toEqual([]);
  });

  test("a dead peer whose record is replayed to new peers is declared dead again", () => {
    expect(runScenario(regression("replayed-record")).violations).toEqual([]);
  });

  test("no direct message is lost to a peer that restarted with its clock set back", () => {
    expect(runScenario(regression("clock-set-back")).violations).toEqual([]);
  });

  test("the final checks wait for a suspicion to end if packet loss lasts until the end", () => {
    const drawn = regression("lasting-packet-loss");
    expect(drawn.network.lossRate).toBeGreaterThan(0);
    expect(runScenario(drawn).violations).toEqual([]);
  });

  test("excluding a fault leaves the rest of the scenario unchanged", () => {
    const number = Array.from({ length: 200 }, (_, index) => index + 1).find((one) => {
      const { steps } = swarmScenario(one);
      return steps.some((step) => step.do === "corrupt" && step.misdeed === "false-accuser") && steps.length > 5;
    })!;
    const [all, some] = [swarmScenario(number), swarmScenario(number, { without: ["false-accuser", "heal"] })];
    const isLeftOut = (step: (typeof all.steps)[number]) =>
      step.do === "heal" || (step.do === "corrupt" && step.misdeed === "false-accuser");
    expect(some).toEqual({ ...all, steps: all.steps.filter((step) => !isLeftOut(step)) });
    expect(some.steps.length).toBeLessThan(all.steps.length);
  });
});

test.each([0, 1, 2])("a suspended peer finds that all others have died, with seed offset %i", (offset) => {
  const drawn = regression("suspended-survivor");
  const steps = [
    { do: "suspend", who: { peers: [1] }, forMs: 39_882, atMs: 2_766 },
    { do: "crash", who: { peers: [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12] }, atMs: 13_995 },
  ];
  const workload = { ...drawn.workload, everyMs: 5_000 };
  expect(runScenario({ ...drawn, randomSeed: drawn.randomSeed + offset, workload, steps }).violations).toEqual([]);
});
