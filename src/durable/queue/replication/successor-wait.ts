/**
 * Delays the election of a copy that was handed over, and now starts before its successors.
 *
 * A replica keeps its file when it drains, and its successors may have finished those jobs since. Under an open list,
 * that file could continue the queue without them, and run the jobs again. So it first waits a few seconds, in case the
 * successors are starting too.
 *
 * The delay applies only if `copies` successors have files. A successor in memory never returns. And fewer files could
 * not have continued the queue by themselves, so the start is then an ordinary restart.
 */
import { type VoterList, wasHandedOver } from "../consensus/voter-list.ts";
import type { Store } from "../model/store.ts";

/** Replicas that start together have all joined after this time. */
export const startTogetherMs = 10_000;

/** The wait of one copy. Times are by `schedule.now`. */
export class SuccessorWait {
  #until = Number.NEGATIVE_INFINITY;

  /** Called when the copy has been read from its file. */
  opened(store: Store, now: number): void {
    if (store.uncompleted > 0 && wasHandedOver(store.voters, store.vote.copyId)) this.#until = now + startTogetherMs;
  }

  /** Called when a leader has brought the copy up to date. */
  end(): void {
    this.#until = Number.NEGATIVE_INFINITY;
  }

  /** How much longer the copy waits at most. */
  leftMs(now: number): number {
    return Math.max(0, this.#until - now);
  }

  /** Whether the copy still waits, given the latest list and the IDs of the copies that have voted. */
  isOpen(now: number, { voters, copies }: VoterList, present: readonly (string | undefined)[]): boolean {
    const successors = voters.filter(({ isExcused }) => !isExcused);
    const files = successors.filter(({ kind }) => kind !== "temporary").length;
    return now < this.#until && files >= Math.max(1, copies) && !successors.some(({ id }) => present.includes(id));
  }
}
