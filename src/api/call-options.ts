/** The options of a peer's methods, with their defaults and checks. */
import { historyDefaults } from "../core/config.js";
import type { PeerId } from "../core/identity.js";
import { HearsayError } from "./errors.js";
import { checkNames, choice } from "./option-names.js";
import type { PeersWhere } from "./peer-choice.js";
import type { SubscribeOptions, SubscriptionRequest } from "./subscription.js";

/** Options of `Peer.publish`. */
export interface PublishOptions {
  /**
   * Publish also if there is no neighbor, or if none acknowledges the message within 5 s. The message is kept for peers
   * that join later, within the limits of history. Default: false, and `publish` rejects with `alone` or `timeout`.
   */
  readonly allowAlone?: boolean | undefined;
  /**
   * Wait until a neighbor has acknowledged the message. Default: true. With false, the promise resolves one round trip
   * earlier, and the message is lost if this process ends before another peer has it.
   */
  readonly ack?: boolean | undefined;
  /**
   * Whether every peer gets the message, and keeps it for late subscribers and repairs. Default: true. With false, it
   * goes only to the peers that subscribe now, and is kept nowhere: see `Subscription.ready`.
   */
  readonly retain?: boolean | undefined;
  /** Ends the wait. The message may still go out. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.ask`. */
export interface AskOptions {
  /** Id of one peer, or a list of ids. Default: all other peers, except observers. */
  readonly to?: PeerId | readonly PeerId[] | undefined;
  /** Only peers with these traits, as in `Peer.peers`. Default: all. */
  readonly where?: PeersWhere | undefined;
  /** Longest wait for an answer, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.ready`. */
export interface ReadyOptions {
  /** Number of living peers to wait for, this one included. Default: 2. */
  readonly atLeast?: number | undefined;
  /** Ends the wait with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.close`. */
export interface CloseOptions {
  /**
   * Longest wait for running responders and for other peers, together, in milliseconds. Default: 500 for responders,
   * and for the last messages and writes as long as other peers keep confirming them.
   */
  readonly timeoutMs?: number | undefined;
}

/** The names that `publish` accepts. */
export const publishOptions = {
  allowAlone: true,
  ack: true,
  retain: true,
  signal: true,
} as const satisfies Known<PublishOptions>;
/** The names that `ask` accepts. */
export const askOptions = { to: true, where: true, timeoutMs: true, signal: true } as const satisfies Known<AskOptions>;
/** The names that `subscribe` accepts. */
export const subscribeOptions = {
  order: true,
  history: true,
  bufferMax: true,
  bufferMaxBytes: true,
  overflow: true,
  signal: true,
} as const satisfies Known<SubscribeOptions>;
type Known<Options> = { readonly [Name in keyof Required<Options>]: true };

/** The default of {@link AskOptions.timeoutMs}. */
export const askTimeoutMs = 30_000;

/**
 * Twice `reorderMax`: when a missing message arrives or is given up, that many waiting ones can become free at once.
 */
const bufferMaxDefault = 2 * historyDefaults.reorderMax;
/** Twice `reorderMaxBytes`, for the same reason. */
const bufferMaxBytesDefault = 2 * historyDefaults.reorderMaxBytes;

/** Fills in the defaults of a subscription. @throws HearsayError `bad-option` */
export function checkedRequest(
  topic: string | undefined,
  options: SubscribeOptions,
): Omit<SubscriptionRequest, "interest"> {
  return {
    topic,
    order: choice("order", options.order ?? "origin", ["origin", "any"]),
    signal: options.signal,
    since: Number.NEGATIVE_INFINITY,
    bufferMax: limit("bufferMax", options.bufferMax ?? bufferMaxDefault),
    bufferMaxBytes: limit("bufferMaxBytes", options.bufferMaxBytes ?? bufferMaxBytesDefault),
    overflow: choice("overflow", options.overflow ?? "error", ["error", "drop-oldest", "drop-newest"]),
  };
}

function limit(name: string, value: number): number {
  if (value === Number.POSITIVE_INFINITY || (Number.isInteger(value) && value >= 1)) return value;
  throw new HearsayError("bad-option", `${name} must be an integer of at least 1, not ${value}`);
}

/** The time limit of `close`, in milliseconds; undefined if none is given. @throws HearsayError `bad-option` */
export function closeLimitOf(options: CloseOptions): number | undefined {
  // Programs pass `close` as a listener, and it then gets a signal's name, an exit code or an event.
  if (options?.constructor !== Object) return undefined;
  checkNames(options, { timeoutMs: true } satisfies Known<CloseOptions>);
  const { timeoutMs } = options;
  if (timeoutMs === undefined || (typeof timeoutMs === "number" && timeoutMs >= 0)) return timeoutMs;
  throw new HearsayError("bad-option", `timeoutMs must be a number of 0 or more, not ${timeoutMs}`);
}
