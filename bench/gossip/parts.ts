/** The scenes of the gossip benchmark. Each begins with a whole cluster, and is the same for all systems. */
import { median } from "../statistics.js";
import type { Cluster } from "./cluster.js";
import type { Loss } from "./hosts.js";
import { delaysOf, type Published } from "./observations.js";
import type { Reading, Readings } from "./rows.js";

/** The parts, in the order in which they run. */
export const gossipParts = ["idle", "messages", "kill", "freeze", "lossy-peer", "loss", "partition"] as const;

/** The name of a part. */
export type GossipPart = (typeof gossipParts)[number];

/** How long the parts take. */
export interface Script {
  /** The wait before the idle cost is measured. Hearsay slows its upkeep down after 30 s without changes. */
  readonly settleMs: number;
  /** Messages before their cost is measured. */
  readonly warmUpMs: number;
  /** The length of `idle`, `messages` and `loss`. */
  readonly measureMs: number;
  /** The length of `lossy-peer` and `partition`. */
  readonly faultMs: number;
  /** How many members are killed, and how many are frozen. */
  readonly trials: number;
  /** The longest wait until all have noticed a failure, or have the messages that they missed during a loss. */
  readonly limitMs: number;
  /** The longest wait for the messages of a partition. Serf fetches them in a full sync, which it makes every 30 s. */
  readonly catchUpLimitMs: number;
}

/** The script for the manual's table. */
export const fullScript: Script = {
  settleMs: 32_000,
  warmUpMs: 6_000,
  measureMs: 15_000,
  faultMs: 30_000,
  trials: 3,
  limitMs: 20_000,
  catchUpLimitMs: 60_000,
};

/** A script that only shows whether everything runs. */
export const quickScript: Script = {
  settleMs: 2_000,
  warmUpMs: 1_000,
  measureMs: 3_000,
  faultMs: 5_000,
  trials: 1,
  limitMs: 10_000,
  catchUpLimitMs: 10_000,
};

/** The pause before a fault, in which a member that has returned finds its neighbors. */
const faultPauseMs = 1_000;

/** Plays a part, and returns its figures. */
export const play: Readonly<Record<GossipPart, (cluster: Cluster, script: Script) => Promise<Readings>>> = {
  async idle(cluster, { settleMs, measureMs }) {
    await cluster.pause(settleMs);
    const before = cluster.cost();
    await cluster.pause(measureMs);
    const after = cluster.cost();
    const members = cluster.hosts.places.length;
    const memberSeconds = (members * (after.at - before.at)) / 1_000;
    return {
      idleBytes: { value: (after.bytes - before.bytes) / memberSeconds },
      idlePackets: { value: (after.packets - before.packets) / memberSeconds },
      idleCpuMs: { value: (after.cpuMs - before.cpuMs) / memberSeconds },
      idleMiB: { value: after.residentBytes / members / 2 ** 20 },
    };
  },

  async messages(cluster, { warmUpMs, measureMs, limitMs }) {
    await cluster.publishFor(warmUpMs);
    const before = cluster.cost();
    const messages = await cluster.publishFor(measureMs);
    // The cost is taken while the stream is steady. What the last messages still cost, the warm-up's have added.
    const after = cluster.cost();
    await timeUntilDelivered(cluster, messages, limitMs);
    const deliveries = delaysOf(messages).length;
    return {
      delivered: { value: 100 * cluster.seen.deliveredShare(messages) },
      bytesPerDelivery: { value: (after.bytes - before.bytes) / deliveries },
      cpuMsPerDelivery: { value: (after.cpuMs - before.cpuMs) / deliveries },
    };
  },

  async kill(cluster, script) {
    const fail = (place: number) => {
      cluster.kill(place);
      return () => {};
    };
    return { killNoticedS: await timeToNotice(cluster, script, cluster.hosts.places.toReversed(), fail) };
  },

  async freeze(cluster, script) {
    const victims = cluster.hosts.places.slice(1);
    return { freezeNoticedS: await timeToNotice(cluster, script, victims, (place) => cluster.freeze(place)) };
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

/** The median time until all others count a failed member as dead. `fail` returns a function that ends the failure. */
async function timeToNotice(
  cluster: Cluster,
  { trials, limitMs }: Script,
  victims: readonly number[],
  fail: (place: number) => () => void,
): Promise<Reading> {
  const timesMs: number[] = [];
  for (const victim of victims.slice(0, trials)) {
    await cluster.pause(faultPauseMs);
    const end = fail(victim);
    timesMs.push((await cluster.timeUntil(() => cluster.seen.isGone(victim), limitMs)) ?? limitMs);
    end();
    await cluster.restore();
  }
  return seconds(median(timesMs), limitMs);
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
