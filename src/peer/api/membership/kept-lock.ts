/**
 * A lock of the store, which an elected task or a host of shards keeps for as long as it runs.
 *
 * A killed holder keeps others waiting until its lock expires, so the lock is short, and a declared pause can outlast it.
 * Such a pause must not end the work. So the process then has a moment to take the lock again.
 *
 * Specification: docs/internals/protocol/topics.md, "Locks".
 */
import type { LeaderStore, StoreLock } from "../data-directory.ts";
import type { HearsayError } from "../errors.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { type Exclusion, retryMs, storeWaitMs } from "./exclusion.ts";
import { Lease, type LeaseState, type Permit } from "./lease.ts";

/** How long a lock outlasts its last renewal. Its holder keeps it through a change of the store's leader. */
export const lockTtlMs = 8_000;
/** The running time in which a process must have its lock again after a pause. */
const retakeMs = 3_000;
/** A lock counts as lost to a pause if the process has stalled for half of this time before it noticed the loss. */
const recentMs = 2_000;

/** What a kept lock needs from its owner. */
export interface KeptLockSources {
  readonly name: string;
  /**
   * Runs each time that the lock has been taken, before it counts.
   *
   * @param isResumed - whether the owner has kept its work since it last held the lock
   * @returns false if that work must end, because another process has had it since
   */
  taken?(store: LeaderStore, isResumed: boolean): Promise<boolean>;
  /** Runs after {@link KeptLock.stop}, before a held lock is released. */
  releasing?(store: LeaderStore): Promise<unknown>;
  /** Called as soon as anything finds that the state has changed. */
  changed(state: LeaseState): void;
}

/** Takes one lock, and takes it again after each loss, until {@link stop}. */
export class KeptLock implements Permit {
  readonly #schedule: Schedule;
  readonly #exclusion: Exclusion;
  readonly #sources: KeptLockSources;
  readonly #stopping = new AbortController();
  #state:
    | { readonly is: "none" }
    | { readonly is: "held"; readonly lock: StoreLock }
    | { readonly is: "lapsed"; readonly lease: Lease } = { is: "none" };

  /** @param isActing - whether the owner already runs, as when its machine was the only one. It may go on meanwhile */
  constructor(schedule: Schedule, exclusion: Exclusion, sources: KeptLockSources, isActing: boolean) {
    this.#schedule = schedule;
    this.#exclusion = exclusion;
    this.#sources = sources;
    if (isActing) this.#lapse(lockTtlMs);
    schedule.runner.isolated(() => void this.#keep());
  }

  /** Whether {@link stop} has been called, or the peer closes. */
  get isOver(): boolean {
    return this.#stopping.signal.aborted || this.#schedule.isEnded;
  }

  check(): LeaseState {
    const state = this.#state;
    if (this.isOver) return "none";
    if (state.is === "lapsed" && state.lease.state === "none") this.#state = { is: "none" };
    if (state.is === "held" && state.lock.signal.aborted) {
      this.#state = { is: "none" };
      // A closing peer releases its locks.
      if ((state.lock.signal.reason as HearsayError).code === "closed") this.stop();
      else if (this.#hasJustPaused()) this.#lapse(retakeMs);
    }
    if (this.#state !== state) this.#sources.changed(this.#state.is);
    return this.#state.is;
  }

  stop(): void {
    this.#stopping.abort();
  }

  #hasJustPaused(): boolean {
    return this.#schedule.runner.call(({ inspection }, now) => {
      const { maxPauseMs } = inspection;
      const isBeyondPause = inspection.wasFrozen(now - recentMs - maxPauseMs, maxPauseMs);
      return !isBeyondPause && inspection.pausedMs(now - recentMs) >= recentMs / 2;
    });
  }

  #lapse(forMs: number): void {
    const lease = new Lease(this.#schedule, forMs);
    lease.renew(this.#schedule.now);
    const state = { is: "lapsed", lease } as const;
    this.#state = state;
    const expire = (): void => {
      if (this.#state !== state || this.check() !== "lapsed") return;
      this.#schedule.after(lease.endsAt - this.#schedule.now, expire);
    };
    this.#schedule.after(forMs, expire);
  }

  async #keep(): Promise<void> {
    const [schedule, exclusion] = [this.#schedule, this.#exclusion];
    while (!this.isOver) {
      try {
        const { replaced } = exclusion;
        await this.#hold(await exclusion.store(), replaced);
      } catch (error) {
        if (this.isOver) return;
        // Only a probe tells a lock that another process holds from a store that is out of reach.
        exclusion.probe();
        if ((error as HearsayError).code !== "timeout") await new Promise<void>((end) => schedule.after(retryMs, end));
      }
    }
  }

  /** Takes the lock, and returns when it has been lost or released, or its store has been replaced. */
  async #hold(store: LeaderStore, replaced: AbortSignal): Promise<void> {
    const { name, taken, releasing, changed } = this.#sources;
    const { signal } = this.#stopping;
    const lock = await store.lock(name, { ttlMs: lockTtlMs, waitMs: storeWaitMs, signal });
    try {
      if (this.isOver || replaced.aborted) return;
      const isKept = (await taken?.(store, this.check() === "lapsed")) ?? true;
      if (this.isOver) return;
      // The lapse may have ended meanwhile, and the owner must hear of that first.
      this.check();
      if (isKept && lock.signal.aborted) return;
      this.#state = isKept ? { is: "held", lock } : { is: "none" };
      changed(this.#state.is);
      if (!isKept) return;
      await eitherAborted(signal, lock.signal, replaced);
      // As when one machine grows, the work may go on while the process takes the lock in the other store.
      if (this.check() === "held" && replaced.aborted) {
        this.#lapse(lockTtlMs);
        changed("lapsed");
      }
    } finally {
      if (signal.aborted || replaced.aborted) await releasing?.(store).catch(() => {});
      // A lost lock may be one that can't be released, and its successor must not wait for that.
      void lock.release();
    }
  }
}

function eitherAborted(...signals: AbortSignal[]): Promise<unknown> {
  const either = AbortSignal.any(signals);
  return new Promise((resolve) => (either.aborted ? resolve(undefined) : either.addEventListener("abort", resolve)));
}
