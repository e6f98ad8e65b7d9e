/** The listeners of `Peer.follow`. After a membership change, all of them are rechecked in one pass. */
import type { PeerId } from "../../core/model/identity.js";
import type { PeerState } from "../../core/model/record.js";
import type { Schedule } from "../scheduling/schedule.js";
import { ownerOf } from "./ownership.js";
import type { NativePeerState } from "./peer-filter.js";

/** What followers need from their peer. */
export interface FollowerSources {
  readonly schedule: Schedule;
  isClosed(): boolean;
  /** The peers that may own keys. */
  candidates(): readonly NativePeerState[];
}

interface Follower {
  readonly key: string;
  readonly isWanted: (peer: PeerState) => boolean;
  readonly listener: (owner: NativePeerState | undefined) => void;
  /** The owner that the listener was last called with. Undefined if the key had none. */
  owner: PeerId | undefined | "unreported";
}

/**
 * Tells followers when their key gets another owner. A membership change triggers a pass over all followers, which can
 * span several time slices. A listener is never called twice in a row with the same owner.
 */
export class Followers {
  readonly #sources: FollowerSources;
  readonly #all = new Set<Follower>();
  /**
   * The followers that the current pass has yet to visit. A new change does not restart the pass, because the last
   * followers could then starve.
   */
  #pass: Iterator<Follower> | undefined;
  #needsPass = false;
  /** The possible owners, cached until the end of the time slice or the next membership change. */
  #candidates: readonly NativePeerState[] | undefined;
  readonly #workLater: () => void;

  constructor(sources: FollowerSources) {
    const { schedule } = sources;
    this.#sources = sources;
    this.#workLater = schedule.once(() => this.#work(), schedule.slices.run.bind(schedule.slices));
  }

  /** Calls the listener now, and at each change of the key's owner. @returns a function that removes the listener */
  add(key: string, isWanted: Follower["isWanted"], listener: Follower["listener"]): () => void {
    const follower: Follower = { key, isWanted, listener, owner: "unreported" };
    this.#all.add(follower);
    try {
      this.#notify(follower, this.#sources.candidates());
    } catch (error) {
      // The caller never receives the function that removes the follower, so remove it here.
      this.#all.delete(follower);
      throw error;
    }
    return () => void this.#all.delete(follower);
  }

  /** Schedules a pass after a membership change. Safe to call during a core input. */
  invalidate(): void {
    this.#needsPass = this.#all.size > 0;
    this.#candidates = undefined;
    this.#schedule();
  }

  /** Like {@link invalidate}, but calls the listeners synchronously until the slice is used up. */
  update(): void {
    this.invalidate();
    this.#work();
  }

  #schedule(): void {
    if (this.#pass !== undefined || this.#needsPass) this.#workLater();
  }

  #work(): void {
    while (this.#pass !== undefined || this.#needsPass) {
      if (this.#pass === undefined) [this.#pass, this.#needsPass] = [this.#all.values(), false];
      const { done, value } = this.#pass.next();
      if (done || this.#sources.isClosed()) {
        this.#pass = undefined;
        continue;
      }
      try {
        this.#candidates ??= this.#sources.candidates();
        this.#notify(value, this.#candidates);
      } catch (error) {
        void Promise.reject(error);
      }
      if (this.#sources.schedule.slices.isOver()) break;
    }
    this.#candidates = undefined;
    this.#schedule();
  }

  #notify(follower: Follower, candidates: readonly NativePeerState[]): void {
    const owner = ownerOf(follower.key, candidates.filter(follower.isWanted));
    if (owner?.id === follower.owner) return;
    follower.owner = owner?.id;
    this.#sources.schedule.runner.isolated(() => follower.listener(owner));
  }
}
