/**
 * Membership only proposes a leader, and two replicas may each believe that they lead. So a candidate decides nothing
 * until `copies` − 1 other replicas have voted for its term, and it has merged their copies. With up to
 * 2 × `copies` − 1 replicas, one of these has every confirmed change, and no earlier leader can confirm another.
 */
import type { Vote } from "../protocol/messages.js";
import type { Term } from "./term.js";

/**
 * - `voting`: votes or copies are missing. The candidate only takes the reports of running jobs.
 * - `waiting`: an earlier leader may still hold a lease.
 * - `won`: the candidate is elected until its term ends.
 */
export type ElectionState = "voting" | "waiting" | "won";

/** A replica whose copy the candidate has merged. */
export interface MergedVote extends Vote {
  readonly member: string;
}

/** Counts a candidate's votes, and then waits until the leases of earlier leaders have ended. */
export class Election {
  readonly #term: Term;
  readonly #onWon: () => void;
  #state: ElectionState = "voting";
  #cancelWait: (() => void) | undefined;

  constructor(term: Term, onWon: () => void) {
    this.#term = term;
    this.#onWon = onWon;
  }

  get state(): ElectionState {
    return this.#state;
  }

  /** Counts the votes, once no further replica is awaited. */
  count(votes: readonly MergedVote[]): void {
    const { group, settings, replica } = this.#term;
    if (this.#state !== "voting" || votes.length < settings.copies - 1) return;
    const hasEnded = (holder: string): boolean =>
      holder === group.self ||
      votes.some(({ member }) => member === holder) ||
      (holder !== "" && group.hasLeft(holder));
    const leases =
      settings.copies === 1 ? [] : [...replica.follower.leases(), ...votes.flatMap(({ leases }) => leases)];
    const waitMs = Math.max(0, ...leases.map(({ holder, leftMs }) => (hasEnded(holder) ? 0 : leftMs)));
    this.#state = "waiting";
    if (waitMs === 0) this.#win();
    else this.#cancelWait = group.schedule.after(waitMs, () => this.#win());
  }

  end(): void {
    this.#cancelWait?.();
  }

  /**
   * The candidate votes for itself only now. A replica that has been alone for a moment would otherwise depose a
   * healthy leader.
   */
  #win(): void {
    const { copy, group, number } = this.#term;
    this.#state = "won";
    copy.apply({ ...copy.store.vote, term: number, leader: group.self });
    this.#onWon();
  }
}
