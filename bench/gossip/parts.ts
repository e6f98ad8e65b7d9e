/** The scenes of the gossip benchmark. Each begins with a whole cluster, and is the same for all systems. */
import { quantile } from "../../tools/lab/experiments/rows.ts";
import type { Cluster, Cost } from "./cluster.ts";
import { during, type Fault, type FaultName, faultNames, faults, requestFaults } from "./faults.ts";
import { delaysOf, type Published } from "./observations.ts";
import { lateMs, type Reading, type Readings } from "./rows.ts";

/** The parts, in the order in which they run. */
export const gossipParts = [
  "idle",
  "messages",
  "warm",
  ...faultNames,
  "requests-5",
  "requests-20",
  "requests-30",
  "kill",
  "freeze",
  "partition",
] as const;

/** The name of a part. */
export type GossipPart = (typeof gossipParts)[number];

/** How long the parts take. */
export interface Script {
  /** The first period of `idle`. Hearsay slows its upkeep down after 30 s without changes. */
  readonly settleMs: number;
  /** The second period of `idle`. The slowest upkeep of a settled Hearsay repeats every 40 s. */
  readonly settledMs: number;
  /** Messages after a member's start, before anything is measured. */
  readonly warmUpMs: number;
  /** Messages before `warm`, while a JavaScript engine compiles their code. A higher rate would leave Serf a backlog. */
  readonly heatMs: number;
  /** The beginning of a fault, which counts toward late and slowest deliveries, but not toward p99 and cost. */
  readonly onsetMs: number;
  /** The length of `messages`, and of each fault after its onset. */
  readonly measureMs: number;
  readonly partitionMs: number;
  /** The longest wait until all have noticed a failure, or have the messages that they missed during a loss. */
  readonly limitMs: number;
  /** The longest wait for the messages of a partition. Serf fetches them in a full sync, which it makes every 30 s. */
  readonly catchUpLimitMs: number;
}

/** The script for the manual's table. */
export const fullScript: Script = {
  settleMs: 60_000,
  settledMs: 40_000,
  warmUpMs: 10_000,
  heatMs: 60_000,
  onsetMs: 3_000,
  measureMs: 30_000,
  partitionMs: 30_000,
  limitMs: 20_000,
  catchUpLimitMs: 60_000,
};

/** A script that only shows whether everything runs. */
export const quickScript: Script = {
  settleMs: 2_000,
  settledMs: 2_000,
  warmUpMs: 1_000,
  heatMs: 1_000,
  onsetMs: 1_000,
  measureMs: 3_000,
  partitionMs: 5_000,
  limitMs: 10_000,
  catchUpLimitMs: 10_000,
};

/** The pause before a fault, in which a member that has returned finds its neighbors. */
const faultPauseMs = 1_000;

/** How long a fault outlasts its last message. Its end would otherwise shorten the slowest deliveries. */
const tailMs = 5_000;

type Scene = (cluster: Cluster, script: Script) => Promise<Readings>;

const faultScenes = Object.fromEntries(
  faultNames.map((name): [FaultName, Scene] => [name, (cluster, script) => publishUnder(cluster, script, name)]),
) as Record<FaultName, Scene>;

/** Plays a part, and returns its figures. */
export const play: Readonly<Record<GossipPart, Scene>> = {
  ...faultScenes,

  async idle(cluster, { settleMs, settledMs }) {
    const start = cluster.cost();
    await cluster.pause(settleMs);
    const settled = cluster.cost();
    await cluster.pause(settledMs);
    const end = cluster.cost();
    const members = cluster.hosts.places.length;
    const rate = (name: "bytes" | "packets" | "cpuMs", from: Cost, to: Cost): Reading => ({
      value: (1_000 * (to[name] - from[name])) / (to.at - from.at) / members,
    });
    return {
      firstMinuteBytes: rate("bytes", start, settled),
      firstMinutePackets: rate("packets", start, settled),
      idleBytes: rate("bytes", settled, end),
      idlePackets: rate("packets", settled, end),
      idleCpuMs: rate("cpuMs", settled, end),
      idleMiB: { value: end.residentBytes / members / 2 ** 20 },
    };
  },

  async messages(cluster, { warmUpMs, measureMs, limitMs }) {
    await cluster.warmUp(warmUpMs);
    const crossedBefore = await cluster.hosts.bytesBetweenZones();
    const before = cluster.cost();
    const messages = await cluster.publishFor(measureMs);
    // The cost is taken while the stream is steady. What the last messages still cost, the warm-up's have added.
    const after = cluster.cost();
    const crossedBytes = (await cluster.hosts.bytesBetweenZones()) - crossedBefore;
    await timeUntilDelivered(cluster, messages, limitMs);
    const deliveries = delaysOf(messages).length;
    return {
      delivered: { value: 100 * cluster.seen.deliveredShare(messages) },
      bytesPerDelivery: { value: (after.bytes - before.bytes) / deliveries },
      zoneBytesPerMessage: { value: crossedBytes / messages.length },
      cpuMsPerDelivery: { value: (after.cpuMs - before.cpuMs) / deliveries },
    };
  },

  async warm(cluster, script) {
    await cluster.publishFor(script.heatMs);
    const { cpuMsPerDelivery } = await play.messages(cluster, script);
    return { warmCpuMsPerDelivery: cpuMsPerDelivery! };
  },

  async kill(cluster, script) {
    const fail = (place: number) => {
      cluster.kill(place);
      return () => {};
    };
    return { killNoticedS: await timeToNotice(cluster, script, cluster.hosts.places.at(-1)!, fail) };
  },

  async freeze(cluster, script) {
    return { freezeNoticedS: await timeToNotice(cluster, script, 1, (place) => cluster.freeze(place)) };
  },

  "requests-5": (cluster, script) => requestUnder(cluster, script, "requests-5"),

  "requests-20": (cluster, script) => requestUnder(cluster, script, "requests-20"),

  "requests-30": (cluster, script) => requestUnder(cluster, script, "requests-30"),

  async partition(cluster, { partitionMs, catchUpLimitMs }) {
    const { hosts, seen } = cluster;
    await cluster.pause(faultPauseMs);
    await hosts.drop((place) => ({ percent: 100, from: hosts.places.filter((other) => other % 2 !== place % 2) }));
    const messages = await cluster.publishFor(partitionMs);
    await hosts.drop(() => undefined);
    const caughtUpMs = await timeUntilDelivered(cluster, messages, catchUpLimitMs);
    return {
      partitionDelivered: { value: 100 * seen.deliveredShare(messages) },
      partitionCaughtUpS: seconds(caughtUpMs ?? catchUpLimitMs, catchUpLimitMs),
    };
  },
};

/** The time until all others count a failed member as dead. `fail` returns a function that ends the failure. */
async function timeToNotice(
  cluster: Cluster,
  { limitMs }: Script,
  victim: number,
  fail: (place: number) => () => void,
): Promise<Reading> {
  await cluster.pause(faultPauseMs);
  const end = fail(victim);
  const noticedMs = await cluster.timeUntil(() => cluster.seen.isGone(victim), limitMs);
  end();
  return seconds(noticedMs ?? limitMs, limitMs);
}

/** Publishes while a fault lasts, and then waits for the deliveries. */
async function publishUnder(cluster: Cluster, script: Script, name: FaultName): Promise<Readings> {
  const { seen } = cluster;
  const fault: Fault = faults[name];
  if (fault.isUnretained && !cluster.hasUnretained) return {};
  await cluster.warmUp(script.warmUpMs);
  const deathsBefore = seen.deaths;
  const { all, lasting, before, after } = await during(cluster, fault, async () => {
    const onset = await cluster.publishFor(script.onsetMs, fault.messagesPerS, fault.isUnretained);
    const before = cluster.cost();
    const lasting = await cluster.publishFor(script.measureMs, fault.messagesPerS, fault.isUnretained);
    const after = cluster.cost();
    const all = [...onset, ...lasting];
    await timeUntilDelivered(cluster, all, tailMs);
    return { all, lasting, before, after };
  });
  await timeUntilDelivered(cluster, all, script.limitMs);
  // A delivery that is still missing has taken at least until now.
  const now = performance.now();
  const waitsMs = seen.waitsOf(all, now);
  const delaysMs = [...delaysOf(all), ...waitsMs];
  const due = lasting.length * (cluster.hosts.places.length - 1);
  return {
    [`${name}.p99Ms`]: p99Of(delaysOf(lasting), seen.waitsOf(lasting, now)),
    [`${name}.slowestMs`]: { value: Math.max(...delaysMs), isLowerBound: waitsMs.length > 0 },
    [`${name}.late`]: { value: (100 * delaysMs.filter((ms) => ms > lateMs).length) / delaysMs.length },
    [`${name}.bytes`]: { value: (after.bytes - before.bytes) / due },
    [`${name}.cpuMs`]: { value: (after.cpuMs - before.cpuMs) / due },
    [`${name}.missing`]: { value: waitsMs.length },
    [`${name}.deaths`]: { value: seen.deaths - deathsBefore },
  };
}

/** Makes requests while a fault lasts. A system without requests has no figures. */
async function requestUnder(cluster: Cluster, script: Script, name: keyof typeof requestFaults): Promise<Readings> {
  await cluster.warmUp(script.warmUpMs);
  return during(cluster, requestFaults[name], async () => {
    await cluster.requestFor(script.onsetMs);
    const requests = await cluster.requestFor(script.measureMs);
    if (requests.length === 0) return {};
    const unanswered = () => requests.filter(({ answeredAt }) => answeredAt === undefined);
    await cluster.timeUntil(() => unanswered().length === 0, tailMs);
    const answersMs = requests.flatMap(({ at, answeredAt }) => (answeredAt === undefined ? [] : answeredAt - at));
    const waitsMs = unanswered().map(({ at }) => performance.now() - at);
    return { [`${name}.p99Ms`]: p99Of(answersMs, waitsMs) };
  });
}

/** The 99th percentile of all times. `waitsMs` belong to what is still missing, which takes at least that long. */
export function p99Of(doneMs: readonly number[], waitsMs: readonly number[]): Reading {
  const value = quantile([...doneMs, ...waitsMs], 0.99);
  return { value, isLowerBound: waitsMs.some((ms) => ms <= value) };
}

function timeUntilDelivered(cluster: Cluster, messages: Published[], limitMs: number): Promise<number | undefined> {
  return cluster.timeUntil(() => cluster.seen.deliveredShare(messages) === 1, limitMs);
}

function seconds(ms: number, limitMs: number): Reading {
  return { value: ms / 1_000, isLowerBound: ms === limitMs };
}
