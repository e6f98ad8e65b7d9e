/** The public types of `hearsay/shards`. */

import type { Question, Reply } from "../../peer/api/calls/inbound-call.ts";
import type { RequestOptions } from "../../peer/api/outbound/call-options.ts";
import type { Answer } from "../../peer/api/outbound/unicast.ts";
import type { PayloadOf } from "../../peer/api/topics/topic-types.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import type { JobOptions, TargetQueue } from "../keys/internal.ts";

/** Options of `openShards`. */
export interface ShardsOptions {
  /**
   * Number of shards, from 1 to 4,096. Choose several for each host that you will ever run.
   *
   * It must be the same in all processes. If it is not, the count that has been hosted for longest applies until its
   * last host has gone. Until then, hosts with another count get no shards, and all calls follow the count that
   * applies. A process with another count logs a warning.
   */
  readonly count: number;
  /**
   * A host keeps its shards only while this many hosts, itself included, are in contact. Above 1, hosts ping each other
   * every second. After 5 s without enough answers, a host aborts its shards, also if the others
   * have only been stopped or stalled. With a majority of the hosts, the others open these shards only after that.
   *
   * The host's own stalls don't count, up to its `maxPauseMs`. After a stall of 5 s it stops its tasks, and starts no
   * call, until enough hosts confirm that they have not declared it dead.
   *
   * Code that ignores its signal, or resumes after a freeze, still overlaps with its successor. With 1, each side of a
   * partition opens all shards.
   *
   * Default: one machine needs none. On several with data directories, a host instead keeps its shards while it holds a
   * lock, which needs a majority of the directories. On several machines without any, {@link Shards.host} requires it.
   * {@link Shards.serve} needs neither.
   */
  readonly atLeast?: number | undefined;
}

/** What a shard is opened with. */
export interface ShardContext {
  /** Fires when the shard must stop. In a graceful move, that is after its last call has finished, and before `onClose`. */
  readonly signal: AbortSignal;
  /**
   * Fires when the shard begins to close, while its calls still run. A call that waits for an event should return then,
   * because the move waits for it. Its caller's next call goes to the next host.
   */
  readonly closingSignal: AbortSignal;
}

/** A call of {@link Shards.request}, as its shard receives it. */
export interface ShardQuestion extends Question {
  /** The key of the call. A shard gets the calls for many keys. */
  readonly key: string;
  /**
   * Fires when the answer is no longer needed, as for any request. With `serve`, it also fires when the handler times
   * out. With `host`, it also fires when the shard stops before the call has finished. Pass it to the calls that you
   * make, so that those that still wait never start.
   */
  readonly signal: AbortSignal;
}

// biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` gives void, not undefined.
type Nothing = undefined | void;
type MaybePromise<Value> = Value | PromiseLike<Value>;

/** An open shard. One without `answer` is a task, such as the consumer of a partition. */
export interface Shard {
  /**
   * Answers a call, like a responder of `Peer.answer`, but can't return a stream. Async calls run concurrently.
   * Default: calls reject with `failed`.
   */
  answer?(question: ShardQuestion): MaybePromise<Uint8Array | string | Reply | Nothing>;
  /**
   * Called once, after the shard's last call and its signal, unless the peer has closed. The next host waits for it, so
   * it can write a checkpoint that the next `open` reads. If it throws or times out, the error is reported.
   */
  onClose?(): MaybePromise<unknown>;
  /** Refused. Use {@link Shards.serve}, or write the state to a store in `onClose`. */
  save?: never;
}

/**
 * Opens the shard with this number, from 0 to `count - 1`. Calls wait until its promise resolves. A task may instead run
 * until its signal fires, and the next host then waits for its promise.
 *
 * If it throws, or has kept a call waiting for the host's `timeoutMs`, its signal fires and the error is reported. Once
 * it has ended, or after another `timeoutMs`, the same host tries again. The pause between two
 * tries is 100 ms, doubling up to 30 s.
 *
 * A host whose shards have all failed three times leaves them to the other hosts, if any of those is not failing. It
 * tries again after 10 s, doubling up to 5 min.
 */
export type OpenShard = (shard: number, context: ShardContext) => MaybePromise<Shard | Nothing>;

/** A call of {@link Shards.request}, as the handler of {@link Shards.serve} receives it. */
export interface StatefulCall<State = unknown> extends ShardQuestion {
  /**
   * The state of this key: a JSON value, or undefined if it has none. Change it or replace it, and it is stored before
   * the caller is answered. Set it to undefined to delete it. The type `State` is not checked.
   *
   * A state that JSON would change fails its call, with the path of that part: `NaN`, `Infinity`, undefined in an array,
   * a `Date`, bytes, or any other instance of a class. Properties that are undefined, are not enumerable or have a
   * symbol as their key are left out.
   */
  state: State | undefined;
  /**
   * Runs a function once the state is stored, and never if the call fails. Use it to tell others of the change. A key's
   * functions start in the order of its calls. Neither the reply nor a move waits for their promises. `Peer.drain`,
   * `Peer.close` and the function that stops serving wait as for a running handler. A crash after the write skips them.
   * So does a stall of seconds in which another host changes the key, and the call then rejects with `gone`.
   *
   * @throws HearsayError `closed` once the handler has ended
   */
  whenStored(effect: () => unknown): void;
  /**
   * Adds a job in one transaction with the state, even an unchanged one. So the job exists if and only if the call has
   * taken effect, whatever crashes. A key's jobs are added in the order of its calls. With `delayMs`, it is a timer.
   *
   * The limits of `Keys.atomic` apply to the state and the jobs of a call together. If the queue is full, the call
   * fails with `busy`, and so do the key's calls that would have shared its write. If the queue belongs to another
   * deployment, they fail with `bad-option`.
   *
   * @throws HearsayError `bad-option`, also for a queue in memory; `bad-payload`, `too-large`; `closed` once the handler
   *   has ended
   */
  add<Payload>(queue: TargetQueue<Payload>, payload: NoInfer<PayloadOf<Payload>>, options?: JobOptions): void;
}

/**
 * Answers the calls of each key one at a time, also if it is async. It returns what {@link Shard.answer} does. If it
 * throws, times out, or leaves a state or a reply that can't be sent, the state stays as it was.
 */
export type KeyHandler<State = unknown> = (
  call: StatefulCall<State>,
) => MaybePromise<Uint8Array | string | Reply | Nothing>;

/** Options of {@link Shards.host} and {@link Shards.serve}. */
export interface HostOptions {
  /**
   * Longest wait for the application in each step, in milliseconds: for a shard to open while calls wait, for its last
   * calls to finish, for it to stop, and for `onClose`. A call that finishes later rejects with `failed`, because a
   * checkpoint may lack its update. With `serve`, it limits each run of the handler, whose signal then fires, and
   * the wait for `whenStored` when serving stops. Stalls within the peer's `maxPauseMs` don't count. Default: 10,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Gets a `HearsayError` that names the shards: `failed` if `open` or `onClose` has thrown, with that error as its
   * `cause`; `timeout` if a step has timed out; `alone` if `atLeast` is no longer met; `aborted` if a shard may have run
   * elsewhere, and opens again; `bad-option` for a shard with `save`. With `serve`, also each failure of the store,
   * and `failed` for a function of `whenStored`. Default: a warning is logged.
   */
  readonly onError?: ((error: Error) => void) | undefined;
}

/** Options of {@link Shards.request}. */
export interface ShardRequestOptions extends Pick<RequestOptions, "headers" | "signal"> {
  /** Timeout for the answer, including the wait for a shard that moves, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * Whether the call is sent again instead of rejecting with `gone`, or waiting for a stalled host of `serve` whose shards
   * have moved. It may then take effect twice. Default: false.
   */
  readonly retry?: boolean | undefined;
}

/** A process that hosts shards. */
export interface ShardHost {
  /** The host's entry in the member list. */
  readonly peer: PeerState;
  /** The shards that run there, in ascending order. */
  readonly shards: readonly number[];
}

/** A set of shards, as `openShards` returns it. It ends with its peer. */
export interface Shards {
  /** The name that was given to `openShards`. */
  readonly name: string;
  /** The option `count`. */
  readonly count: number;
  /**
   * Makes this process host its share of the shards, once it has joined. The shares differ by at most one shard, and
   * depend only on the hosts' stable names, or else on their ids.
   *
   * `Peer.drain` waits until the shards have closed. Whatever they hold in memory ends with them.
   *
   * @returns a function that closes the shards as a drain does, and resolves when this process is no host any more
   * @throws HearsayError `bad-option`, also if `atLeast` is required, or this peer is an observer or already hosts these
   *   shards; `closed`
   */
  host(open: OpenShard, options?: HostOptions): () => Promise<void>;
  /**
   * Like {@link host}, but each key has a state in the data directories, which no crash, freeze or partition rolls back.
   * A call is answered once its state is stored, and a read once the store has confirmed that it saw the latest state.
   * A key that has been idle for a few seconds leaves this process's memory. The shards of a host that stalls move to the
   * others within ten seconds, unless `atLeast` is above 1.
   *
   * The states are the keys of the store `shards/<name>`, and don't depend on `count`. A process without a data directory
   * uses those of other machines, and its calls wait until it finds them.
   *
   * @returns a function that stops serving, as for `host`, and also waits for the functions of `whenStored`
   * @throws HearsayError `bad-option` as for `host`, and if this peer has neither a data directory nor seeds or peers;
   *   `bad-topic` if the name has more than 173 bytes; `closed`
   */
  serve<State = unknown>(handler: KeyHandler<State>, options?: HostOptions): () => Promise<void>;
  /**
   * Calls the shard of a key, from any process. While the shard moves or has no host, the call waits. It runs at most
   * once, unless `retry` is set. Concurrent calls may change their order in a move.
   *
   * @param key - up to 1,024 characters, without U+0000 or half surrogate pairs. For `serve`, 1 to 1,024 bytes
   * @param payload - the request's body. With the key, it must be smaller than `maxPayloadBytes`. Default: empty
   * @throws HearsayError as a rejection: `no-responder` if no process has hosted the shards within the timeout, or none
   *   does while this peer drains; `failed` with the message of the shard's error; `gone` if the host has died or closed, or
   *   the store of `serve` has not confirmed the call, so that it may have taken effect; `busy` if that store, or a queue that the call adds to, is full;
   *   `timeout`, `bad-payload`, `too-large`, `bad-option`, `aborted`, `closed`
   */
  request(key: string, payload?: Uint8Array | string, options?: ShardRequestOptions): Promise<Answer>;
  /**
   * The shard of a key, from 0 to `count - 1`. It depends only on the key and `count`, in every release.
   *
   * @throws HearsayError `bad-option` for a key that {@link request} would refuse
   */
  shardOf(key: string): number;
  /** The hosts and their shards, as far as gossip has told this peer. It sends nothing, and lags behind a move. */
  placement(): ShardHost[];
}
