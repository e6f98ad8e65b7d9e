/** The options of the methods that send, query or close. */

import { HearsayError } from "../errors.ts";
import type { OwnerOptions, PeersWhere } from "../membership/peer-filter.ts";
import type { NoteOptions } from "../messages/message-note.ts";
import type { Narrowing } from "../options/narrowing.ts";
import { checkNames, type Known } from "../options/option-names.ts";
import type { BackoffOptions } from "../options/retry-backoff.ts";
import type { Abilities } from "../topics/topic.ts";

/** Options of `Peer.send`. */
export interface SendOptions extends NoteOptions {
  /**
   * Allows a payload of up to 64 MiB. Above 900,000 bytes it is split into parts, which the receiver reassembles. If
   * one part is lost, so is the message. Requests and jobs can't be split; stream a large reply instead. Default:
   * false.
   */
  readonly inParts?: boolean | undefined;
  /** Ends the wait with `aborted`. The message may still arrive, unless the signal had fired before the call. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.enqueue`. */
export interface EnqueueOptions extends SendOptions, Pick<PublishOptions, "retain" | "ack"> {
  /**
   * Id of the one peer that gets the message, as with `send`. An explicit `undefined` is refused. Default: the message is
   * published to everyone.
   */
  readonly to?: string;
  /** Aborts the wait for capacity in the send buffer. The message is then not sent. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.request` and `Peer.requestStream`. */
export interface RequestOptions extends NoteOptions {
  /**
   * Requests with the same key go to the same responder, from all peers. When a responder exits, only its keys move,
   * and two peers may briefly serve the same key. While that responder is overloaded, the request waits in this process,
   * and rejects with `busy` at its timeout, or once this process outpaces the responder. An explicit `undefined` is
   * refused. Default: none, so the caller prefers a responder that is nearby and not busy.
   */
  readonly key?: string;
  /**
   * Whether the request goes to another responder if the first dies or leaves. It may then run twice. Default: false.
   */
  readonly retry?: boolean | undefined;
  /** Only responders that match this filter, as in `Peer.peers`. An explicit `undefined` is refused. Default: all. */
  readonly where?: PeersWhere;
  /**
   * Timeout for the answer, including retries, or with `requestStream` for each chunk, in milliseconds. Default:
   * 30,000.
   */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait with an `AbortError`, and fires the responder's signal. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.work`. */
export interface WorkOptions {
  /** Number of jobs that run at the same time, from all dispatchers together. Default: 1. */
  readonly concurrency?: number | undefined;
}

/** Options of `Peer.dispatch`. */
export interface DispatchOptions extends NoteOptions {
  /**
   * Maximum number of attempts, from 1 (the job never starts twice) to `Infinity`. An attempt ends when its worker
   * dies, leaves or throws. A crash that another job may have caused does not always count, so above 1, a job can start
   * more often than this. Default: 5.
   */
  readonly attempts?: number | undefined;
  /**
   * The delays before retries after the handler has thrown. If a worker dies, its job returns to the front of the
   * backlog instead. Default: from 100 ms to 5 s, without jitter, so that five attempts span only 1.5 s.
   */
  readonly backoff?: BackoffOptions | undefined;
  /** Timeout for the whole job, including queueing and retries, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait with an `AbortError`. The job leaves the queue, or its worker's signal fires. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of the methods that query all peers about their topics. */
export interface SurveyOptions {
  /** The longest wait for other peers, in milliseconds. Default: 1,000. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.topics`. */
export interface TopicsOptions extends SurveyOptions {
  /** Maximum number of topics that each peer reports. Default and upper limit: 1,000. */
  readonly limit?: number | undefined;
}

/** Selects the peers that `Peer.findPeers` looks for, by the topics that they handle and an optional filter. */
export interface FindOptions extends Abilities, SurveyOptions {
  /** Only peers that match this filter, as in `Peer.peers`. An explicit `undefined` is refused. Default: all. */
  readonly where?: PeersWhere;
}

/** Options of `Peer.drain`. */
export interface DrainOptions {
  /**
   * Longest wait for unfinished work, in milliseconds. Closing the peer then takes about another second. Default: 25,000,
   * as Kubernetes allows 30 s.
   *
   * A drain first tells callers to go elsewhere, and fetches the retained messages that were published so far. That
   * takes up to 5 s, or 20 s in a large overloaded network, and at most half of this timeout. It continues while earlier
   * calls and direct messages are still arriving over a slow link.
   */
  readonly timeoutMs?: number | undefined;
}

/** Options of `Peer.publish`. */
export interface PublishOptions extends SendOptions {
  /**
   * Publish even if there is no neighbor, or if none acknowledges the message within 5 s. The message is kept for peers
   * that join later, within the limits of history. With false, `publish` rejects with `alone` or `timeout`. Default:
   * true for a peer with `dataDir` and without seeds or peers, otherwise false. It is also false while all older
   * processes of that directory have been too busy to let this one join.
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
export interface AskOptions extends NoteOptions {
  /** Id of one peer, or a list of ids. An explicit `undefined` is refused. Default: all other peers, except observers. */
  readonly to?: string | readonly string[];
  /** Only peers that match this filter, as in `Peer.peers`. An explicit `undefined` is refused. Default: all. */
  readonly where?: PeersWhere;
  /** Longest wait for an answer, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.ready`. */
export interface ReadyOptions {
  /** Number of live peers to wait for, this one included. Default: 2, or 1 with `dataDir` and no seeds or peers. */
  readonly atLeast?: number | undefined;
  /** Ends the wait with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Peer.close`. */
export interface CloseOptions {
  /**
   * Total timeout for running responders and for acknowledgements, in milliseconds. By default, responders get 500 ms,
   * and the last messages and writes are awaited for as long as other peers keep acknowledging them.
   */
  readonly timeoutMs?: number | undefined;
}

const noteOptions = { headers: true, expiresInMs: true } as const;
const waitOptions = { timeoutMs: true, signal: true } as const;
const sendOptions = { ...noteOptions, inParts: true, signal: true } as const;

/** The names of the options that each method accepts. */
export const optionsOf = {
  send: sendOptions satisfies Known<SendOptions>,
  publish: { allowAlone: true, ack: true, retain: true, ...sendOptions } satisfies Known<PublishOptions>,
  enqueue: { to: true, retain: true, ack: true, ...sendOptions } satisfies Known<EnqueueOptions>,
  request: { key: true, retry: true, where: true, ...waitOptions, ...noteOptions } satisfies Known<RequestOptions>,
  dispatch: { attempts: true, backoff: true, ...waitOptions, ...noteOptions } satisfies Known<DispatchOptions>,
  ask: { to: true, where: true, ...waitOptions, ...noteOptions } satisfies Known<AskOptions>,
  topics: { limit: true, ...waitOptions } satisfies Known<TopicsOptions>,
  findPeers: { subscribes: true, answers: true, works: true, where: true, ...waitOptions } satisfies Known<FindOptions>,
} as const;

/** The options that narrow each method, for `checkNarrowing`. */
export const narrowingOf = {
  enqueue: { to: "all peers" } satisfies Narrowing<EnqueueOptions>,
  request: { key: "any responder", where: "any responder" } satisfies Narrowing<RequestOptions>,
  ask: { to: "all peers", where: "all peers" } satisfies Narrowing<AskOptions>,
  findPeers: {
    subscribes: "all peers",
    answers: "all peers",
    works: "all peers",
    where: "all peers",
  } satisfies Narrowing<FindOptions>,
  /** Also `owner`, `owners` and `follow`. */
  peers: { where: "all peers" } satisfies Narrowing<OwnerOptions>,
} as const;

/** The timeout of `close` or `drain`, in milliseconds; undefined if none is given. @throws HearsayError `bad-option` */
export function closeLimitOf(options: CloseOptions): number | undefined {
  // Programs pass `close` as a listener, and it then gets a signal's name, an exit code or an event.
  if (options?.constructor !== Object) return undefined;
  checkNames(options, { timeoutMs: true } satisfies Known<CloseOptions>);
  const { timeoutMs } = options;
  if (timeoutMs === undefined || (typeof timeoutMs === "number" && timeoutMs >= 0)) return timeoutMs;
  throw new HearsayError("bad-option", `timeoutMs must be a number of 0 or more, not ${timeoutMs}`);
}
