/**
 * Passes on a replica's seat before a shutdown that may come without a drain. A process that just exits passes nothing
 * on, so a deployment that stops all old machines together would take the majority with them.
 *
 * A standby that drains and leaves its files to another process makes an offer too. That process may be about to end as
 * well, so the leader should give seats to other machines.
 *
 * The directory may yet keep running. So an offering replica keeps its copy, and still takes the seat of a voter that
 * drains or is absent if no other directory can. A new `Worker` ends the offer.
 */
import type { Group } from "../group/group.ts";
import type { Store } from "../model/store.ts";
import { commandFor, titleOf } from "../model/store-name.ts";

/** How long the caller waits for the next change of the voters. A supervisor may allow only 10 s for a shutdown. */
const stepMaxMs = 8_000;
/** Busy machines make each change slow. This is the default timeout of a drain, which makes the same changes. */
const waitMaxMs = 25_000;
/** A process that still runs after this time is not shutting down, and may vote again. */
const offerMs = 60_000;
/** How long a standby waits for the leader's reply. It has nothing to pass on, so a stalled leader must not hold it up. */
const replyMaxMs = 1_000;

/** One replica's offer of its seat. */
export class SeatOffer {
  readonly #group: Group;
  readonly #changed: () => void;
  #cancelExpiry: (() => void) | undefined;

  /** @param changed - is called when {@link isOpen} has changed */
  constructor(group: Group, changed: () => void) {
    this.#group = group;
    this.#changed = changed;
  }

  /** Whether the replica should have no seat that another can take. */
  get isOpen(): boolean {
    return this.#cancelExpiry !== undefined;
  }

  open(): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = this.#group.schedule.after(offerMs, () => this.withdraw());
    this.#changed();
  }

  /** Does nothing during a drain. A long one would otherwise get the seats back, and end with them. */
  withdraw(): void {
    if (!this.isOpen || this.#group.hooks.hasDrainBegun) return;
    this.#cancelExpiry!();
    this.#cancelExpiry = undefined;
    this.#changed();
  }

  /**
   * Opens the offer of a standby that is about to end. The leader may be giving it a seat right now, so it waits for the
   * reply, which follows that change of the list.
   *
   * If all machines stop, the leader would move the seats to the standbys that are still waiting here. So the wait ends
   * as soon as `mustHandOver` holds, and the replica can announce its drain.
   */
  async openAsStandby(waitLeftMs: number, mustHandOver: () => boolean): Promise<void> {
    const group = this.#group;
    const call = { isOver: false };
    this.open();
    if (waitLeftMs <= 0) return;
    void this.#ask(call);
    // A leader needs no reply. If it stayed, its close would wait for the voters' calls, and hold up the queue meanwhile.
    const isOver = (): boolean => call.isOver || mustHandOver() || group.leader?.name === group.self;
    await group.changes.until(isOver, Math.min(replyMaxMs, waitLeftMs));
    call.isOver = true;
  }

  /**
   * Resolves when the leader has made all changes that it can. It gives up with a warning if they stall.
   *
   * @param store - the replica's copy, whose list shows the progress
   */
  async whenTaken(store: Store): Promise<void> {
    const { changes, schedule, hooks, queue } = this.#group;
    const deadline = schedule.now + waitMaxMs;
    const call = { isOver: false };
    void this.#ask(call);
    for (let hasChanged = true; hasChanged && !call.isOver && schedule.now < deadline;) {
      const { voters } = store;
      const waitMs = Math.min(stepMaxMs, deadline - schedule.now);
      hasChanged = await changes.until(() => call.isOver || store.voters !== voters, waitMs);
    }
    const isSeated = store.voters.voters.some(({ id }) => id === store.vote.copyId);
    if (!call.isOver && isSeated && !changes.isEnded)
      hooks.warn(
        `this data directory is still a voter of ${titleOf(queue)}, because the other machines were too slow to take its place. Keep its disk until ${commandFor(queue, "status")} no longer lists it`,
      );
    call.isOver = true;
  }

  /** Repeats the call until the leader confirms it, or the caller has stopped waiting. */
  async #ask(call: { isOver: boolean }): Promise<void> {
    const group = this.#group;
    for (let failures = 0; this.isOpen && !call.isOver; failures++) {
      const { leader } = group;
      if (leader === undefined || (await group.call(leader, { op: "offer", member: group.self }))?.ok) break;
      await group.backOff(leader, failures);
    }
    call.isOver = true;
    group.changes.notify();
  }
}
