/**
 * The broadcast challenge of *Gossip Glomers* (fly.io/dist-sys/3d and 3e), which originally runs with Maelstrom. 25
 * peers with a latency of 100 ms get 100 operations a second for 20 seconds. Half of them are broadcasts, half are
 * reads. After ten quiet seconds, each peer gets a last read.
 *
 * The figures are Maelstrom's. **Messages per operation** counts all messages between peers, also probes and gossip of
 * the member list, and divides them by all operations, also reads. **Latency** is the time from the acknowledgement of
 * a broadcast, which comes at once, to the last read that did not see it.
 *
 * In addition, the time until the last peer had each message is measured. Maelstrom tells its peers their neighbors.
 * Our peers find each other before the clock starts.
 */
import type { PeerTuning } from "../../../src/protocol/core/config.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import type { Panel } from "../picture/picture.ts";
import type { Progress, Values } from "./broadcast.ts";
import { type Experiment, rowsOf, runsOf, valuesOf } from "./experiment.ts";
import { type ExperimentRow, quantile, type Target } from "./rows.ts";
import { ExperimentWorld, type Spread } from "./world.ts";

const peersOfChallenge = 25;
const latencyMs = 100;
const operationsPerSecond = 100;
const talkMs = 20_000;
const quietMs = 10_000;
const source = "Gossip Glomers, fly.io/dist-sys/3d and 3e: limits";

/** The limits of both parts. The first asks for low latency, the second for few messages. */
const limits = {
  "3d": { "messages-per-operation": 30, "median-latency-ms": 400, "max-latency-ms": 600 },
  "3e": { "messages-per-operation": 20, "median-latency-ms": 1_000, "max-latency-ms": 2_000 },
} as const;

type Part = keyof typeof limits;
type Measure = keyof (typeof limits)[Part];
const parts = Object.keys(limits) as readonly Part[];

/** Configuration of the peers, and age of their network. */
export interface Way {
  readonly tuning: PeerTuning;
  /** Time between the last join and the first operation. */
  readonly settleMs: number;
}

/**
 * Kinds of runs. A new peer exchanges neighbors twice within its first half minute, so a network of two minutes has
 * settled. Maelstrom's peers get operations right after their start, like those of `young`. In `tuned`, peers run
 * anti-entropy less often, and announce messages in larger batches. That is enough for 25 peers.
 */
const ways: Readonly<Record<string, Way>> = {
  defaults: { tuning: {}, settleMs: 120_000 },
  tuned: {
    tuning: {
      links: { probeIntervalMs: 10_000 },
      directory: { sweepIntervalMs: 10_000 },
      reconcile: { reconcileIntervalMs: 10_000 },
      broadcast: { ihaveBatchCount: 60 },
    },
    settleMs: 120_000,
  },
  young: { tuning: {}, settleMs: 2_000 },
};

/** Runs the workload once. */
export function maelstromRun(randomSeed: number, { tuning, settleMs }: Way, progress: Progress): Values {
  const random = seededRandom(randomSeed ^ 0x3ae1);
  const world = new ExperimentWorld(randomSeed, tuning);
  world.network.setLatency([latencyMs, latencyMs]);
  world.notesReceivers = true;
  progress("growing");
  world.grow(peersOfChallenge, { settleMs });
  const { network, peers } = world;
  const before = network.counters.messages;
  const begin = network.now;
  const absentMs = new Map<Spread, number>();
  const read = (peer: (typeof peers)[number]) => {
    for (const spread of absentMs.keys()) if (!peer.had.has(spread)) absentMs.set(spread, network.now - spread.at);
  };
  let operations = 0;
  progress("operations");
  while (network.now - begin < talkMs) {
    const peer = world.any();
    if (random.below(2) === 0) read(peer);
    else absentMs.set(world.publish(peer), 0);
    operations++;
    network.run(random.below((2 * 1_000) / operationsPerSecond + 1));
  }
  progress("the end");
  network.run(quietMs);
  for (const peer of peers) read(peer);
  operations += peers.length;
  const spreads = [...absentMs.keys()];
  const latencies = [...absentMs.values()];
  const deliveries = spreads.map(({ lastMs }) => lastMs);
  return {
    "messages-per-operation": (network.counters.messages - before) / operations,
    "median-latency-ms": quantile(latencies, 0.5),
    "max-latency-ms": Math.max(...latencies),
    "median-last-delivery-ms": quantile(deliveries, 0.5),
    "max-last-delivery-ms": Math.max(...deliveries),
    "reached-everybody": spreads.filter(({ reached }) => reached === peers.length).length / spreads.length,
  };
}

/** The limit of a figure. Both parts limit the same three figures. */
export function maelstromTarget(part: Part, figure: string): Target {
  const limit = limits[part][figure as Measure] as number | undefined;
  return limit === undefined ? { goal: null } : { published: limit, source, goal: limit };
}

/** `npm run lab -- maelstrom`. */
export const maelstromExperiment: Experiment = {
  name: "maelstrom",
  summary: "the broadcast challenge of Gossip Glomers: messages per operation and latency at 25 peers",
  source,
  peers: [peersOfChallenge],
  runs: 5,
  kinds: Object.keys(ways),
  ownSize: () => peersOfChallenge,
  leastPeers: () => peersOfChallenge,
  *measure(options, progress) {
    for (const kind of options.kinds) {
      const values = valuesOf(kind, options, progress, (number, told) => maelstromRun(number, ways[kind]!, told));
      for (const part of parts) {
        const judged = new Map([...values].filter(([figure]) => figure in limits[part]));
        for (const row of rowsOf("maelstrom", peersOfChallenge, judged, (figure) => maelstromTarget(part, figure))) {
          yield { ...row, figure: `${part}-${row.figure}-${kind}` };
        }
      }
      const shown = new Map([...values].filter(([figure]) => !(figure in limits["3d"])));
      for (const row of rowsOf("maelstrom", peersOfChallenge, shown, () => ({ goal: null }))) {
        yield { ...row, figure: `${row.figure}-${kind}` };
      }
    }
  },
  picture: (rows) => ({
    title: "Gossip Glomers: efficient broadcast",
    subtitle: `25 peers, 100 ms apart, 100 operations a second; ${runsOf(rows)}, medians`,
    source,
    panels: [
      panelOf(rows, "messages-per-operation", "Cost", "messages per operation"),
      panelOf(rows, "median-latency-ms", "Median latency", "milliseconds"),
      panelOf(rows, "max-latency-ms", "Longest latency", "milliseconds"),
    ],
  }),
};

function panelOf(rows: readonly ExperimentRow[], measure: Measure, title: string, label: string): Panel {
  const points = Object.keys(ways).flatMap((kind) => {
    const row = rows.find(({ figure }) => figure === `3d-${measure}-${kind}`);
    return row === undefined ? [] : [[kind, row.median] as const];
  });
  return {
    title,
    x: { label: "", kind: "names" },
    y: { label, kind: "linear" },
    series: [{ label: "ours", whose: "ours", mark: "bar", points }],
    limits: parts.map((part) => ({ label: part, at: limits[part][measure] })),
  };
}
