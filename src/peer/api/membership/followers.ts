/** The listeners of `Peer.follow`. After a membership change, all of them are rechecked in one pass. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { ListenerTasks } from "../scheduling/listener-tasks.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { NativePeerState } from "./peer-filter.ts";

interface Follower {
  readonly findOwner: () => NativePeerState | undefined;
  readonly listener: (owner: NativePeerState | undefined) => void;
  /** The owner that the listener was last called with. Undefined if the key had none. */
  owner: PeerId | undefined | "unreported";
}

/**
 * Tells followers when their key gets another owner. A membership change triggers a pass over all followers, which can
 * span several time slices. A listener is never called twice in a row with the same owner.
 */
export class Followers {
  readonly #schedule: Schedule;
  readonly #tasks: ListenerTasks;
  readonly #all = new Set<Follower>();
  /**
   * The followers that the current pass has yet to visit. A new change does not restart the pass, because the last
   * followers could then starve.
   */
  #pass: Iterator<Follower> | undefined;
  #needsPass = false;
  readonly #workLater: () => void;

  constructor(schedule: Schedule, tasks: ListenerTasks) {
    this.#tasks = tasks;
    this.#schedule = schedule;
    this.#workLater = schedule.once(() => this.#work(), schedule.slices.run.bind(schedule.slices));
  }

  /** Calls the listener now, and at each change of the key's owner. @returns a function that removes the listener */
  add(findOwner: Follower["findOwner"], listener: Follower["listener"]): () => void {
    const follower: Follower = { findOwner, listener, owner: "unreported" };
    this.#all.add(follower);
    try {
      this.#notify(follower);
    } catch (error) {
      // The caller never receives the function that removes the follower, so remove it here.
      this.#all.delete(follower);
      throw error;
    }
    return () => void this.#all.delete(follower);
  }

  /** Removes all followers, because the peer refuses calls from now on. */
  end(): void {
    this.#all.clear();
  }

  /** Schedules a pass after a membership change. Safe to call during a core input. */
  invalidate(): void {
    this.#needsPass = this.#all.size > 0;
    this.#continueLater();
  }

  /** Like {@link invalidate}, but calls the listeners synchronously until the slice is used up. */
  update(): void {
    this.invalidate();
    this.#work();
  }

  #continueLater(): void {
    if (this.#pass !== undefined || this.#needsPass) this.#workLater();
  }

  #work(): void {
    while (this.#pass !== undefined || this.#needsPass) {
      if (this.#pass === undefined) [this.#pass, this.#needsPass] = [this.#all.values(), false];
      const { done, value } = this.#pass.next();
      if (done || this.#schedule.isEnded) {
        this.#pass = undefined;
        continue;
      }
      try {
        this.#notify(value);
      } catch (error) {
        void Promise.reject(error);
      }
      if (this.#schedule.slices.isOver()) break;
    }
    this.#continueLater();
  }

  #notify(follower: Follower): void {
    const owner = follower.findOwner();
    if (owner?.id === follower.owner) return;
    follower.owner = owner?.id;
    this.#schedule.runner.isolated(() => this.#tasks.run("a listener of follow", () => follower.listener(owner)));
  }
}
