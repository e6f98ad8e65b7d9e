/** The scenes of the gossip benchmark. Each begins with a whole cluster, and is the same for all systems. */
import { quantile } from "../../tools/lab/experiments/rows.js";
import type { Cluster, Cost } from "./cluster.js";
import type { Loss } from "./hosts.js";
import { delaysOf, type Published } from "./observations.js";
import type { Reading, Readings } from "./rows.js";

/** The parts, in the order in which they run. */
export const gossipParts = [
  "idle",
  "messages",
  "loss-1",
  "loss-5",
  "kill",
  "freeze",
  "lossy-peer",
  "loss",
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
  /** Messages before their cost is measured. */
  readonly warmUpMs: number;
  /**
   * The loss before the delays of `loss-1` and `loss-5` are measured. Hearsay notices no loss in a process's first 10 s,
   * so a shorter time would make the figures depend on whether another part has run before.
   */
  readonly lossWarmUpMs: number;
  /** The length of `messages` and `loss`. */
  readonly measureMs: number;
  /** The length of `loss-1`, `loss-5`, `lossy-peer` and `partition`. */
  readonly faultMs: number;
  /** The longest wait until all have noticed a failure, or have the messages that they missed during a loss. */
  readonly limitMs: number;
  /** The longest wait for the messages of a partition. Serf fetches them in a full sync, which it makes every 30 s. */
  readonly catchUpLimitMs: number;
}

/** The script for the manual's table. */
export const fullScript: Script = {
  settleMs: 60_000,
  settledMs: 40_000,
  warmUpMs: 6_000,
  lossWarmUpMs: 20_000,
  measureMs: 15_000,
  faultMs: 30_000,
  limitMs: 20_000,
  catchUpLimitMs: 60_000,
};

/** A script that only shows whether everything runs. */
export const quickScript: Script = {
  settleMs: 2_000,
  settledMs: 2_000,
  warmUpMs: 1_000,
  lossWarmUpMs: 1_000,
  measureMs: 3_000,
  faultMs: 5_000,
  limitMs: 10_000,
  catchUpLimitMs: 10_000,
};

/** The pause before a fault, in which a member that has returned finds its neighbors. */
const faultPauseMs = 1_000;

/** Plays a part, and returns its figures. */
export const play: Readonly<Record<GossipPart, (cluster: Cluster, script: Script) => Promise<Readings>>> = {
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
    await cluster.publishFor(warmUpMs);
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

  async "loss-1"(cluster, script) {
    const { deliveryMs, requestMs } = await delaysUnderLoss(cluster, script, 1);
    return { loss1DeliveryMs: deliveryMs, ...(requestMs && { loss1RequestMs: requestMs }) };
  },

  async "loss-5"(cluster, script) {
    const { deliveryMs, requestMs } = await delaysUnderLoss(cluster, script, 5);
    return { loss5DeliveryMs: deliveryMs, ...(requestMs && { loss5RequestMs: requestMs }) };
  },

  async "lossy-peer"(cluster, { faultMs, limitMs }) {
    const victim = Math.floor(cluster.hosts.places.length / 2);
    const lossOf = (place: number) => (place === victim ? { percent: 50 } : undefined);
    const { delivered, slowestS, deaths } = await publishThrough(cluster, lossOf, faultMs, limitMs);
    return { lossyPeerDelivered: delivered, lossyPeerSlowestS: slowestS, lossyPeerDeaths: deaths };
  },

  async loss(cluster, { measureMs, limitMs }) {
    const lossOf = () => ({ percent: 20 });
    const { delivered, slowestS, deaths } = await publishThrough(cluster, lossOf, measureMs, limitMs);
    return { lossDelivered: delivered, lossSlowestS: slowestS, lossDeaths: deaths };
  },

  async partition(cluster, { faultMs, catchUpLimitMs }) {
    const lossOf = (place: number) => ({ from: cluster.hosts.places.filter((other) => other % 2 !== place % 2) });
    const { delivered, caughtUpS } = await publishThrough(cluster, lossOf, faultMs, catchUpLimitMs);
    return { partitionDelivered: delivered, partitionCaughtUpS: caughtUpS };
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

/**
 * The 99th percentiles of deliveries and requests while every host loses a share of its packets. The loss begins with
 * the warm-up, so these are the delays of a lasting loss, without those at its onset.
 */
async function delaysUnderLoss(
  cluster: Cluster,
  { lossWarmUpMs, faultMs, limitMs }: Script,
  percent: number,
): Promise<{ readonly deliveryMs: Reading; readonly requestMs: Reading | undefined }> {
  const traffic = (forMs: number) => Promise.all([cluster.publishFor(forMs), cluster.requestFor(forMs)]);
  await cluster.hosts.drop(() => ({ percent }));
  await traffic(lossWarmUpMs);
  const [messages, requests] = await traffic(faultMs);
  const unanswered = () => requests.filter(({ answeredAt }) => answeredAt === undefined);
  await cluster.timeUntil(() => cluster.seen.deliveredShare(messages) === 1 && unanswered().length === 0, limitMs);
  const now = performance.now();
  await cluster.hosts.drop(() => undefined);
  const answersMs = requests.flatMap(({ at, answeredAt }) => (answeredAt === undefined ? [] : answeredAt - at));
  const waitsMs = unanswered().map(({ at }) => now - at);
  return {
    deliveryMs: p99Of(delaysOf(messages), cluster.seen.waitsOf(messages, now)),
    requestMs: requests.length === 0 ? undefined : p99Of(answersMs, waitsMs),
  };
}

/** The 99th percentile of all times. `waitsMs` belong to what is still missing, which takes at least that long. */
export function p99Of(doneMs: readonly number[], waitsMs: readonly number[]): Reading {
  const value = quantile([...doneMs, ...waitsMs], 0.99);
  return { value, isLowerBound: waitsMs.some((ms) => ms <= value) };
}

/** Publishes during a loss of packets, ends the loss, and waits for the deliveries. */
async function publishThrough(
  cluster: Cluster,
  lossOf: (place: number) => Loss | undefined,
  forMs: number,
  limitMs: number,
): Promise<Record<"delivered" | "slowestS" | "deaths" | "caughtUpS", Reading>> {
  await cluster.pause(faultPauseMs);
  const deathsBefore = cluster.seen.deaths;
  await cluster.hosts.drop(lossOf);
  const messages = await cluster.publishFor(forMs);
  await cluster.hosts.drop(() => undefined);
  const caughtUpMs = await timeUntilDelivered(cluster, messages, limitMs);
  // A message that is still missing has taken at least until now.
  const missing = messages.filter((message) => cluster.seen.deliveredShare([message]) < 1);
  const slowestMs = Math.max(...delaysOf(messages), ...missing.map(({ at }) => performance.now() - at));
  return {
    delivered: { value: 100 * cluster.seen.deliveredShare(messages) },
    slowestS: { value: slowestMs / 1_000, isLowerBound: missing.length > 0 },
    deaths: { value: cluster.seen.deaths - deathsBefore },
    caughtUpS: seconds(caughtUpMs ?? limitMs, limitMs),
  };
}

function timeUntilDelivered(cluster: Cluster, messages: Published[], limitMs: number): Promise<number | undefined> {
  return cluster.timeUntil(() => cluster.seen.deliveredShare(messages) === 1, limitMs);
}

function seconds(ms: number, limitMs: number): Reading {
  return { value: ms / 1_000, isLowerBound: ms === limitMs };
}
