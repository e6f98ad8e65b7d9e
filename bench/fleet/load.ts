/** What the processes of a fleet do. */

/** `publish` goes to all, `live` with `retain: false` to one reader, and `request` to one of the responders. */
export const kinds = ["publish", "live", "request"] as const;
export type Kind = (typeof kinds)[number];

/** Calls a second, of the whole fleet. */
export type Rates = Readonly<Record<Kind, number>>;

/** A light load for a group of services: NATS carries it with a fraction of a core. */
export const defaultRates: Rates = { publish: 10, live: 40, request: 40 };

/** The size of every message, request and response. */
export const payloadBytes = 256;

/** The same for all systems, and long enough that only a collapse reaches it. */
export const requestTimeoutMs = 10_000;

/** The indexes of the processes that answer requests: every fourth. */
export function respondersOf(peers: number): number[] {
  return indexesOf(peers).filter((index) => index % 4 === 3);
}

/** The topic that all read, and one for each process. */
export function topicsOf(peers: number): { all: string; own: string[] } {
  return { all: "all", own: indexesOf(peers).map((index) => `own${index}`) };
}

/** 0 to `peers` − 1. */
export function indexesOf(peers: number): number[] {
  return Array.from({ length: peers }, (_, index) => index);
}
