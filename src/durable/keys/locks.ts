/** Takes the locks of one handle. */

import { abortError, HearsayError } from "../../peer/api/errors.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { abortable, onAbort } from "../../peer/api/scheduling/waiting.ts";
import {
  afterElapsed,
  badOption,
  checkedKey,
  durationMaxMs,
  errorOf,
  integer,
  type LockUser,
  lockPollMs,
  queueClosedError,
  type ResultOf,
  titleOf,
  waitMsOf,
} from "../queue/internal.ts";
import { type Claim, HeldLock, withdraw } from "./held-lock.ts";
import type { StoreClient } from "./store-client.ts";
import type { Lock, LockOptions } from "./types.ts";

/** The default lease is the process's `maxPauseMs`, but long enough to outlast the failover of the store's leader. */
const defaultTtlMinMs = 8_000;
const ttlMinMs = 1_000;
/** How long one request waits for the store: like any call, unless `waitMs` leaves less, but at least for a moment. */
const requestMaxMs = 30_000;
const requestMinMs = 1_000;
/** How long a drain waits for the answer to a request that is sent meanwhile. */
const drainAnswerMs = 2_000;
/** The operating system refuses a connection to an ended process at once. One that takes longer is stalled. */
const probeMaxMs = 1_000;

/** The store's answer to a request for a lock. */
type LockAnswer = NonNullable<ResultOf<"takeLock">["value"]>;

/** One call of `lock`, until it has the lock. */
interface Attempt extends Claim {
  readonly signal: AbortSignal | undefined;
  readonly waitMs: number;
  /** By `schedule.now`. */
  readonly endsAt: number;
  /** Ends the attempt's sleep. */
  wake: (() => void) | undefined;
  /** Whether the lock may have become free since the last request was sent. */
  hasNews: boolean;
  /** Whether it has sent a request, and so may have the lock or a place in the leader's line. */
  hasAsked: boolean;
  /** A holder that the attempt has found to have ended. */
  exited: string | undefined;
}

/**
 * Keeps a line for each lock. Only its first caller asks the leader, so that a thousand callers in one process cost the
 * store no more than one. Another caller asks once, when its wait is over, because only the store can tell a held lock
 * from an outage.
 *
 * A drain waits for the held locks as for running handlers. A caller in a line may be a standby that never gets its
 * turn, so the lines are only a backlog of the drain.
 */
export class Locks implements LockUser {
  readonly #client: StoreClient;
  readonly #lines = new Map<string, Set<Attempt>>();
  readonly #held = new Set<HeldLock>();
  /** The releases that the store has not answered yet. */
  readonly #withdrawals = new Set<Promise<void>>();
  readonly #cleanUps: (() => void)[] = [];
  readonly #drainedPeer: Peer | undefined;
  readonly #ended = new AbortController();
  #directoryId: string | undefined;

  /** @param drainedPeer - the peer whose drain waits for these locks, if any */
  constructor(client: StoreClient, drainedPeer: Peer | undefined) {
    this.#client = client;
    this.#drainedPeer = drainedPeer;
    client.endpoint.lockUsers.add(this);
    if (drainedPeer !== undefined) {
      this.#cleanUps.push(
        drainedPeer.onDrain(() => {
          for (const lock of this.#held) lock.beginClosing();
        }),
        drainedPeer.onDrain({ backlog: () => this.#lines.values().reduce((sum, { size }) => sum + size, 0) }),
      );
    }
    this.#cleanUps.push(client.endpoint.group.schedule.whenEnded(() => void this.releaseAll()));
  }

  /** See `Keys.lock`. */
  async take(name: string, options: LockOptions): Promise<Lock> {
    const attempt = this.#attemptOf(name, options);
    const wait = (): Promise<Lock> => this.#wait(attempt);
    // Elections and shards take a bounded number of locks, and must not be refused for the application's calls.
    return await (this.#drainedPeer === undefined ? wait() : this.#client.openCalls.run(name.length, wait));
  }

  async #wait(attempt: Attempt): Promise<Lock> {
    const { name } = attempt;
    const line = this.#lines.getOrInsertComputed(name, () => new Set()).add(attempt);
    const stopListening = onAbort(attempt.signal, () => attempt.wake?.());
    try {
      while (firstOf(line) !== attempt && this.#leftMs(attempt) > 0)
        await this.#sleep(attempt, Number.POSITIVE_INFINITY);
      return await this.#contend(attempt);
    } finally {
      stopListening();
      line.delete(attempt);
      if (line.size === 0) this.#lines.delete(name);
      firstOf(line)?.wake?.();
    }
  }

  wake(name?: string): void {
    for (const line of name === undefined ? this.#lines.values() : [this.#lines.get(name)]) {
      const first = line && firstOf(line);
      if (first === undefined) continue;
      first.hasNews = true;
      first.wake?.();
    }
  }

  async releaseAll(): Promise<void> {
    const { endpoint, queue } = this.#client;
    this.#ended.abort();
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    for (const line of this.#lines.values()) for (const attempt of line) attempt.wake?.();
    for (const lock of this.#held) void lock.end(queueClosedError(queue.name));
    // A request that is on its way may be granted, and its caller would withdraw only after the store has been closed.
    for (const line of this.#lines.values()) for (const one of line) if (one.hasAsked) void this.#withdraw(one);
    await Promise.all(this.#withdrawals);
    endpoint.lockUsers.delete(this);
  }

  #attemptOf(name: string, options: LockOptions): Attempt {
    const { group } = this.#client.endpoint;
    checkNames(options, { waitMs: true, signal: true, ttlMs: true });
    const { waitMs = Number.POSITIVE_INFINITY, signal } = options;
    waitMsOf({ signal });
    if (typeof waitMs !== "number" || !(waitMs >= 0)) throw badOption("waitMs", "a number from 0", waitMs);
    const givenMs = integer("ttlMs", options.ttlMs, ttlMinMs, durationMaxMs);
    checkedKey("the name of the lock", name);
    if (this.#ended.signal.aborted) throw queueClosedError(group.queue);
    const endsAt = group.schedule.now + waitMs;
    const claim = group.newSession();
    const pauseMs = group.schedule.runner.call(({ inspection }) => inspection.maxPauseMs);
    const ttlMs = givenMs ?? Math.min(Math.max(defaultTtlMinMs, Math.ceil(pauseMs)), durationMaxMs);
    const progress = { wake: undefined, hasNews: false, hasAsked: false, exited: undefined };
    return { name, claim, ttlMs, signal, waitMs, endsAt, ...progress };
  }

  async #contend(attempt: Attempt): Promise<Lock> {
    const { schedule } = this.#client.endpoint.group;
    const { waitMs, ttlMs } = attempt;
    let mayHold = false;
    try {
      for (;;) {
        this.#mustGoOn(attempt);
        const sentAt = schedule.now;
        mayHold = true;
        const { token, silentHolder } = await this.#ask(attempt);
        this.#mustGoOn(attempt);
        mayHold = token !== undefined || waitMs > 0;
        if (token !== undefined) {
          // If the request took so long that little of the lease is left, the next one renews it.
          if (schedule.now - sentAt < ttlMs / 2) return this.#hold(attempt, token, sentAt);
        } else if (
          silentHolder !== undefined &&
          silentHolder !== attempt.exited &&
          (await this.#hasExited(silentHolder))
        )
          attempt.exited = silentHolder;
        else if (this.#leftMs(attempt) <= 0) throw this.#heldError(attempt);
        else if (!attempt.hasNews) await this.#sleep(attempt, lockPollMs);
      }
    } catch (error) {
      if (mayHold) void this.#withdraw(attempt);
      throw error;
    }
  }

  /**
   * Sends one request for the lock. It goes straight to its lane, because a drain fails if a call is unanswered at its
   * timeout. When all machines stop, the last one would otherwise wait in vain for the answer to a standby.
   */
  #ask(attempt: Attempt): Promise<LockAnswer> {
    const { client, group } = this.#client.endpoint;
    const { name, claim, ttlMs, exited, signal, waitMs } = attempt;
    this.#directoryId ??= this.#readDirectoryId();
    const callers = this.#lines.get(name)?.size;
    const args = { name, claim, ttlMs, waits: waitMs > 0, callers, directory: this.#directoryId, exited };
    const limitMs = waitMs === 0 ? requestMaxMs : Math.min(requestMaxMs, Math.max(requestMinMs, this.#leftMs(attempt)));
    attempt.hasNews = false;
    attempt.hasAsked = true;
    const request = abortable<LockAnswer>(signal, ({ resolve, reject }) => {
      const onEnd = (): void => reject(queueClosedError(group.queue));
      return [
        client.lanes.change.push("takeLock", args, undefined, {
          onEnd,
          onResult(result) {
            const error = errorOf(group.queue, result);
            if (error === undefined) resolve(result.value as LockAnswer);
            else reject(error);
          },
        }),
        afterElapsed(group.schedule, limitMs, () => {
          const message = `lock on ${titleOf(group.queue)} timed out after ${limitMs} ms: ${client.explain()}`;
          reject(new HearsayError("timeout", message, { detail: { code: "unavailable" } }));
        }),
        onAbort(this.#ended.signal, onEnd),
      ];
    });
    if (this.#isDraining) this.#drainedPeer!.onDrain(() => this.#awaitBriefly(request));
    return request;
  }

  /**
   * Asks the operating system about a process that has had this data directory. A leader that has started after the
   * process was killed knows nothing of it, and may itself be a script that ends long before the lease does.
   */
  async #hasExited(process: string): Promise<boolean> {
    const { hooks, schedule } = this.#client.endpoint.group;
    const hasEnded = await abortable<boolean>(undefined, ({ resolve }) => [
      hooks.dataDirectory!.connect(process, { onAnswer: () => resolve(false), onClose: schedule.resuming(resolve) }),
      schedule.after(probeMaxMs, () => resolve(false)),
      onAbort(this.#ended.signal, () => resolve(false)),
    ]);
    // If the directory was deleted, the sockets of running processes are missing too.
    const asked = this.#directoryId;
    this.#directoryId = this.#readDirectoryId();
    return hasEnded && asked !== undefined && asked === this.#directoryId;
  }

  #readDirectoryId(): string | undefined {
    try {
      return this.#client.endpoint.group.hooks.dataDirectory?.readId();
    } catch {
      // The next check of the directory reports the error, and a lock works without the ID.
      return undefined;
    }
  }

  /** Never rejects. */
  #awaitBriefly(request: Promise<LockAnswer>): Promise<void> {
    return abortable(undefined, ({ resolve }) => {
      void Promise.allSettled([request]).then(() => resolve());
      return this.#client.endpoint.group.schedule.after(drainAnswerMs, resolve);
    });
  }

  get #isDraining(): boolean {
    return this.#drainedPeer !== undefined && this.#client.endpoint.group.hooks.hasDrainBegun;
  }

  #heldError({ name, waitMs }: Attempt): HearsayError {
    const what = `the lock ${JSON.stringify(name)} of ${titleOf(this.#client.queue.name)} is held by another caller`;
    const message = waitMs === 0 ? what : `${what}, also after ${waitMs} ms`;
    return new HearsayError("timeout", message, { detail: { code: "held" } });
  }

  #hold({ name, claim, ttlMs }: Claim, token: number, sentAt: number): HeldLock {
    const { group, lockUsers } = this.#client.endpoint;
    const held = { name, claim, ttlMs };
    const lock: HeldLock = new HeldLock(this.#client, held, token, sentAt, () => {
      this.#held.delete(lock);
      const withdrawal = this.#withdraw(held);
      // The drain could end before the leader has woken this process's next caller, but it waits for a request.
      if (this.#isDraining) for (const user of lockUsers) user.wake(name);
      return withdrawal;
    });
    if (this.#drainedPeer !== undefined) lock.holdDrain();
    this.#held.add(lock);
    // A signal that has already aborted calls no listener, so the caller first gets a turn to add its own.
    if (this.#isDraining) group.schedule.after(0, () => lock.beginClosing());
    return lock;
  }

  #withdraw(claim: Claim): Promise<void> {
    const withdrawal = withdraw(this.#client, claim).finally(() => this.#withdrawals.delete(withdrawal));
    this.#withdrawals.add(withdrawal);
    return withdrawal;
  }

  /** Waits until the attempt is woken, or for this long, or until its wait is over. */
  async #sleep(attempt: Attempt, forMs: number): Promise<void> {
    const { schedule } = this.#client.endpoint.group;
    this.#mustGoOn(attempt);
    if (forMs <= 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    attempt.wake = schedule.resuming(resolve);
    const cancel = schedule.after(Math.min(forMs, this.#leftMs(attempt)), attempt.wake);
    await promise;
    cancel();
    attempt.wake = undefined;
  }

  #leftMs({ endsAt }: Attempt): number {
    return endsAt - this.#client.endpoint.group.schedule.now;
  }

  #mustGoOn({ signal }: Attempt): void {
    if (signal?.aborted) throw abortError(signal);
    if (this.#ended.signal.aborted) throw queueClosedError(this.#client.queue.name);
  }
}

function firstOf(line: ReadonlySet<Attempt>): Attempt | undefined {
  return line.values().next().value;
}
