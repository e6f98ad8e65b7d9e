/**
 * What shards need of their peer beyond its public methods: timers that follow virtual time, its stalls, the logger, the
 * metrics, a limit, and the locks of elections. All their own requests go through the public API.
 */

import { HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey, type ShardCounts } from "../../peer/api/extension.ts";
import { Lease } from "../../peer/api/membership/lease.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { processOf } from "./protocol.ts";

export type { ShardCounts };

/** The longest time for which the application's functions are called back to back. */
const sliceMs = 8;
/** Without a declared pause, a process that stalls for longer than this is usually declared dead. */
const survivableMaxMs = 5_000;

/** The timers and the logger of one peer. No timer fires after the peer has ended. */
export class Runtime {
  readonly peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #jobs: (() => void)[] = [];
  #isWorking = false;

  /** @throws HearsayError `bad-option` if `peer` is not a peer */
  constructor(peer: Peer) {
    const hooks = (peer as { [extensionKey]?: ExtensionHooks } | undefined)?.[extensionKey];
    if (hooks === undefined)
      throw new HearsayError("bad-option", "openShards needs a peer, as createPeer resolves with");
    this.peer = peer;
    this.#hooks = hooks;
  }

  get isEnded(): boolean {
    return this.#hooks.schedule.isEnded;
  }

  /** Whether the peer closes without a drain. It can still reply, but no longer ask. */
  get isClosing(): boolean {
    return this.peer.isDraining && !this.#hooks.hasDrainBegun;
  }

  get maxPayloadBytes(): number {
    return this.#hooks.maxPayloadBytes;
  }

  get schedule(): ExtensionHooks["schedule"] {
    return this.#hooks.schedule;
  }

  get exclusion(): ExtensionHooks["exclusion"] {
    return this.#hooks.exclusion;
  }

  /** The name of this process. */
  get process(): string {
    return processOf(this.#hooks.peer(this.peer.id)!);
  }

  /**
   * Returns a check for whether the process has stalled since the previous check.
   *
   * @param limits - how long a stall must last, and how long after its end it counts. Default: longer than other peers
   *   wait, and for ever
   */
  watchFreezes(limits?: { readonly forMs: number; readonly recentMs: number }): () => boolean {
    const { schedule } = this.#hooks;
    let checkedAt = schedule.now;
    return () =>
      schedule.runner.call(({ inspection }, now) => {
        const since = checkedAt;
        checkedAt = now;
        if (now - since < (limits?.forMs ?? survivableMaxMs)) return false;
        const { forMs = Math.max(survivableMaxMs, inspection.maxPauseMs), recentMs = Infinity } = limits ?? {};
        return inspection.wasFrozen(Math.max(since, now - recentMs - forMs), forMs);
      });
  }

  /** The counts of the shards with this name. They outlast a host, because a counter must not decrease. */
  countsOf(name: string): ShardCounts {
    return this.#hooks.shardCounts.getOrInsert(name, { open: 0, moves: 0, failedOpens: 0, failedWrites: 0 });
  }

  warn(message: string): void {
    this.#hooks.warn(message);
  }

  /** Names work in the messages of a drain that waits. @returns a function that removes it */
  explainDrain(describe: () => string): () => void {
    return this.#hooks.explainDrain(describe);
  }

  /** Calls the listener, in a microtask, once the peer has closed or crashed. @returns a function that removes it */
  onEnd(listener: () => void): () => void {
    return this.#hooks.schedule.whenEnded(() => void Promise.resolve().then(listener));
  }

  /**
   * Returns a trigger that runs `code` in a later turn of the event loop. Triggers before that are merged. In a
   * microtask, it would run again for each of the hundreds of requests that one turn can handle.
   */
  once(code: () => void): () => void {
    const { schedule } = this.#hooks;
    return schedule.once(code, (run) => schedule.soon(() => this.after(1, run)));
  }

  /** @returns a function that cancels the timer */
  after(delayMs: number, code: () => void): () => void {
    return this.isEnded ? () => {} : this.#hooks.schedule.after(delayMs, code);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /**
   * Like {@link after}, but a declared pause does not count. The application can't finish a step while its process
   * stalls, so the step is not at fault.
   */
  afterRunning(delayMs: number, code: () => void): () => void {
    if (this.isEnded) return () => {};
    const lease = new Lease(this.schedule, delayMs);
    lease.renew(this.peer.now());
    const check = (): void => {
      const leftMs = lease.endsAt - this.peer.now();
      if (leftMs > 0) cancel = this.after(leftMs, check);
      else code();
    };
    let cancel = this.after(delayMs, check);
    return () => cancel();
  }

  /** Waits for a promise, for at most `limitMs` of running time. @returns whether it has resolved in time */
  within(limitMs: number, promise: Promise<unknown>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const cancel = this.afterRunning(limitMs, () => resolve(false));
      promise.then(() => resolve(true), reject).finally(cancel);
    });
  }

  /** Runs jobs in order and in time slices, so that opening or closing a thousand shards does not block the event loop. */
  inTurn<Result>(job: () => Result | PromiseLike<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#jobs.push(() => {
        try {
          resolve(job());
        } catch (error) {
          reject(error);
        }
      });
      if (!this.#isWorking) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    await undefined;
    let sliceEnd: number | undefined;
    while (this.#jobs.length > 0) {
      for (const job of this.#jobs.splice(0)) {
        if (this.isEnded) return;
        sliceEnd ??= this.peer.now() + sliceMs;
        this.#hooks.schedule.runner.isolated(job);
        if (this.isEnded || this.peer.now() < sliceEnd) continue;
        await this.sleep(1);
        sliceEnd = undefined;
      }
    }
    this.#isWorking = false;
  }
}
