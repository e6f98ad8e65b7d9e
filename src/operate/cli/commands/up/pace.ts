/** Computes how fast the peers of `hearsay up` publish. */

/** Share of `--for` in which messages are published. The rest is for late deliveries. */
const publishingShare = 0.8;

/** The original peer's number of messages, and the least that a peer publishes by default. */
const messagesMin = 10;
/** By default, a long run publishes nothing in its last seconds, so that all deliveries end in time. */
const quietEndMs = 10_000;

/** Number of messages of each peer without `--messages`: enough to keep the network busy for as long as it runs. */
export function defaultMessages(intervalMs: number, forMs: number | undefined): number {
  if (forMs === undefined) return Number.POSITIVE_INFINITY;
  return Math.max(messagesMin, Math.floor((forMs - quietEndMs) / intervalMs));
}

/**
 * Time between two messages of one peer, in milliseconds.
 *
 * This is `everyMs` if given. Otherwise it is `defaultMs`, or less if the messages would not fit into the first 80 % of
 * `forMs`.
 */
export function publishInterval(order: {
  readonly everyMs: number | undefined;
  readonly defaultMs: number;
  readonly messages: number;
  readonly forMs: number | undefined;
}): number {
  const { everyMs, defaultMs, messages, forMs } = order;
  if (everyMs !== undefined) return everyMs;
  if (forMs === undefined || messages === 0 || messages * defaultMs <= forMs - drainMarginMs) return defaultMs;
  return Math.min(defaultMs, Math.max(1, Math.floor((forMs * publishingShare) / messages)));
}

/** Time that the default pace must leave between the last message and the end of `--for`. */
const drainMarginMs = 2_000;

/** Number of messages that each peer can publish within `forMs`. The peers start one after the other. */
export function messagesThatFit(order: {
  readonly intervalMs: number;
  readonly messages: number;
  readonly peers: number;
  readonly forMs: number | undefined;
}): number {
  const { intervalMs, messages, peers, forMs } = order;
  if (forMs === undefined) return messages;
  const lastOffset = (intervalMs * (peers - 1)) / peers;
  if (forMs < lastOffset) return 0;
  return Math.min(messages, Math.floor((forMs - lastOffset) / intervalMs) + 1);
}
