/** Joins the leader's decisions about where the queue is kept. */

import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import { CopyPlan } from "./copy-plan.ts";
import { Founding } from "./founding.ts";
import { RecoveryRequests } from "./recovery-requests.ts";
import { Reserve } from "./reserve.ts";
import { Voters } from "./voters.ts";

/** Reviews the voters and the copies when something that they depend on has changed. */
export class Placement {
  readonly voters: Voters;
  readonly founding: Founding;
  readonly reserve: Reserve;
  readonly recovery: RecoveryRequests;
  readonly #plan: CopyPlan;
  readonly #term: Term;
  readonly #replication: Replication;
  /** The revision of the consensus that was last reviewed. */
  #revision: number | undefined;

  /** @param isBusy - whether a member runs jobs, any of which may crash it */
  constructor(term: Term, replication: Replication, isBusy: (member: string) => boolean) {
    this.#term = term;
    this.#replication = replication;
    this.voters = new Voters(term, replication);
    this.founding = new Founding(term, replication, this.voters);
    this.reserve = new Reserve(term, replication, isBusy);
    this.recovery = new RecoveryRequests(term, replication, this.voters, this.founding);
    this.#plan = new CopyPlan(term, replication, this.voters);
  }

  /** Called when a replica's copy has been merged, or is no longer awaited. */
  merged(): void {
    this.#plan.merged();
    this.#revision = undefined;
    this.update();
  }

  /** Reviews the placement. The call is cheap if only log positions have changed. */
  update(): void {
    const { consensus } = this.#replication;
    if (this.#revision === consensus.revision) this.voters.advance();
    const isRevised = this.#revision !== consensus.revision;
    while (this.#revision !== consensus.revision) {
      this.#revision = consensus.revision;
      this.voters.review();
    }
    if (isRevised || !this.#plan.isFixed) this.#plan.update();
    if (!isRevised) return;
    this.founding.review();
    this.#term.replica.votingChanged();
  }
}
