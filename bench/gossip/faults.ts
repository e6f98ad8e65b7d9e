/** The bad networks of the gossip benchmark, under which the members keep publishing. */
import { randomInt } from "node:crypto";
import type { Cluster } from "./cluster.ts";
import type { Loss } from "./hosts.ts";

/** What is wrong with the network or its hosts. */
export interface Fault {
  /** Begins the titles of its figures. */
  readonly title: string;
  /** What a host drops, given the number of hosts. */
  readonly lossOf?: (place: number, hosts: number) => Loss | undefined;
  /** The limit of each host's uplink. */
  readonly uplinkBytesPerS?: number;
  /** Replaces the usual rate of messages. */
  readonly messagesPerS?: number;
  /** Whether the messages are published with `retain: false`. */
  readonly isUnretained?: boolean;
  /** Whether each member is stopped for 100 to 300 ms at a time, and for two thirds of the time. */
  readonly isStarved?: boolean;
}

const middleOf = (hosts: number): number => Math.floor(hosts / 2);

function everywhere(percent: number): Fault {
  return { title: `${percent}% loss`, lossOf: () => ({ percent }) };
}

/** Twelve messages per second take about 10 kB/s of each uplink, in bursts. */
function narrow(kBPerS: number): Fault {
  const title = `Uplinks of ${kBPerS} kB/s, 5% loss`;
  return { ...everywhere(5), title, uplinkBytesPerS: 1_000 * kBPerS, messagesPerS: 12 };
}

/** The faults, by the name of their part. Those without loss come first, because a peer remembers a loss for a while. */
export const faults = {
  starved: { title: "Short of CPU", isStarved: true },
  "loss-1": everywhere(1),
  "loss-5": everywhere(5),
  "loss-20": everywhere(20),
  "loss-30": everywhere(30),
  "unretained-30": { ...everywhere(30), title: "Unretained, 30% loss", isUnretained: true },
  bursts: { title: "10% loss in bursts of five", lossOf: () => ({ percent: 10, burst: 5 }) },
  "lossy-peer": {
    title: "One host loses 50%",
    lossOf: (place, hosts) => (place === middleOf(hosts) ? { percent: 50 } : undefined),
  },
  "lossy-link": {
    title: "One link loses 50%",
    lossOf: (place, hosts) =>
      place === 0 || place === middleOf(hosts) ? { percent: 50, from: [middleOf(hosts) - place] } : undefined,
  },
  "narrow-20": narrow(20),
  "narrow-30": narrow(30),
} as const satisfies Record<string, Fault>;

/** The name of a fault. */
export type FaultName = keyof typeof faults;

/** The names of the faults, in the order in which they run. */
export const faultNames = Object.keys(faults) as FaultName[];

/** The faults under which the members make requests instead, by the name of their part. */
export const requestFaults = {
  "requests-5": everywhere(5),
  "requests-20": everywhere(20),
  "requests-30": everywhere(30),
} as const;

/** Runs a scene while a fault lasts. */
export async function during<Result>(cluster: Cluster, fault: Fault, scene: () => Promise<Result>): Promise<Result> {
  const { hosts } = cluster;
  await hosts.drop((place) => fault.lossOf?.(place, hosts.places.length));
  if (fault.uplinkBytesPerS !== undefined) await hosts.limitUplinks(fault.uplinkBytesPerS);
  let isOver = false;
  async function starve(place: number): Promise<void> {
    while (!isOver) {
      const resume = cluster.freeze(place);
      await cluster.pause(randomInt(100, 300)).finally(resume);
      await cluster.pause(randomInt(200));
    }
  }
  const played = scene().finally(() => {
    isOver = true;
  });
  const [result] = await Promise.all([played, ...(fault.isStarved ? hosts.places.map(starve) : [])]);
  if (fault.uplinkBytesPerS !== undefined) await hosts.limitUplinks(undefined);
  await hosts.drop(() => undefined);
  return result;
}
