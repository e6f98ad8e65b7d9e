/**
 * Gets the first voters of a queue in data directories.
 *
 * Replicas without a list can't know whether the queue exists on machines that are out of reach. If they elected a
 * leader, it would answer as if there were no jobs. So the candidate asks its deployment for a first list, and begins
 * with that list. Every candidate gets the same one, so the usual majority keeps two of them from being elected.
 *
 * Specification: docs/internals/protocol/queues.md, "Founding".
 */
import type { Writable } from "../../../protocol/core/writable.ts";
import { overruled, type VoterList } from "../consensus/voter-list.ts";
import { type Condition, repeatDelayMs } from "../group/condition.ts";
import type { Founder } from "../group/founding.ts";
import type { Deletion } from "../model/deletion.ts";
import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import type { FoundingWait } from "../types.ts";
import type { Voters } from "./voters.ts";

/** One candidate's attempts to found its queue. */
export class Founding implements Founder {
  readonly #writable: Writable<Founding> = this;
  /** What the deployment has last said that the queue waits for. */
  readonly lastWait: FoundingWait | undefined;
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #voters: Voters;
  #isAsking = false;

  constructor(term: Term, replication: Replication, voters: Voters) {
    this.#term = term;
    this.#replication = replication;
    this.#voters = voters;
  }

  /** Undefined once the queue has voters. */
  get wait(): FoundingWait | undefined {
    return this.#replication.awaitsFounding ? this.lastWait : undefined;
  }

  get queue(): string {
    return this.#term.group.queue;
  }

  get changes(): Condition {
    return this.#term.changes;
  }

  get directories(): Founder["directories"] {
    return this.#replication.reachable
      .filter(({ member, progress }) => member.replica.kind === "directory" && progress.isMerged && progress.isDurable)
      .map(({ member, progress }) => ({ member, copyId: progress.copyId! }));
  }

  get list(): VoterList | undefined {
    const { list, self, term } = this.#replication.consensus;
    const membership = this.changes.isEnded ? undefined : this.#voters.firstList;
    return membership && overruled({ ...list, lineage: self.copyId! }, term, membership);
  }

  get hasCopies(): boolean {
    const { consensus, isReconciled, awaitsFounding } = this.#replication;
    const isQuorum = consensus.isQuorum(({ isMerged }) => isMerged);
    return awaitsFounding && isReconciled && isQuorum;
  }

  deletionIn(lineage: string): Deletion | undefined {
    return this.#term.replica.deletionIn(lineage);
  }

  /** Begins to ask the deployment, if the queue needs its consent. */
  review(): void {
    if (this.#isAsking || !this.#replication.awaitsFounding) return;
    this.#isAsking = true;
    this.#term.group.schedule.runner.isolated(() => void this.#ask());
  }

  async #ask(): Promise<void> {
    const { changes, copy, settings, replica } = this.#term;
    const replication = this.#replication;
    const { consensus } = replication;
    const isOpen = (): boolean => replication.awaitsFounding && !changes.isEnded;
    // The list will name this copy, so its ID must survive a crash.
    await changes.until(copy.flush());
    for (let round = 0; isOpen(); round++) {
      const { revision } = consensus;
      const { list, wait } = await settings.deployment!.consent(this);
      if (!isOpen()) break;
      if (list?.term === consensus.term && list.lineage === consensus.self.copyId) {
        this.#setWait(undefined);
        return replication.found(list);
      }
      // Another candidate has entered this list, possibly in a higher term. So this one must stand again, above it.
      if (list !== undefined) {
        copy.apply({ type: "voters", list });
        return replica.outranked(list.term);
      }
      const isNews = JSON.stringify(wait) !== JSON.stringify(this.lastWait);
      if (isNews) this.#setWait(wait);
      if ((await changes.until(() => consensus.revision !== revision, repeatDelayMs(round))) || isNews) round = -1;
    }
    this.#isAsking = false;
  }

  #setWait(wait: FoundingWait | undefined): void {
    this.#writable.lastWait = wait;
    this.#term.replica.votingChanged();
    this.#term.changed();
  }
}
