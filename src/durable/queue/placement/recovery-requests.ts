/** The leader's side of `recoverQueue`. */

import { type Reply, type Request, refusal } from "../protocol/messages.ts";
import type { Replication } from "../replication/replication.ts";
import { holdMs, type Term } from "../replication/term.ts";
import type { VoterStatus } from "../types.ts";
import type { Founding } from "./founding.ts";
import type { Voters } from "./voters.ts";

/** Gives up the missing voters, once the copies of all reachable replicas are merged. */
export class RecoveryRequests {
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #voters: Voters;
  readonly #founding: Founding;
  /** The last recovery. It is remembered because a resend would otherwise be told that a majority is in reach. */
  #last: { readonly call: string; readonly missing: readonly VoterStatus[] } | undefined;

  constructor(term: Term, replication: Replication, voters: Voters, founding: Founding) {
    this.#term = term;
    this.#replication = replication;
    this.#voters = voters;
    this.#founding = founding;
  }

  async respond({ call, copies }: Request<"recover">): Promise<Reply<"recover">> {
    const { changes, copy, group, settings } = this.#term;
    const replication = this.#replication;
    const { consensus } = replication;
    // Voters that have just ended are still members, so only an answer shows that they are in reach.
    const round = replication.ask();
    const isStuck = (): boolean => replication.lacksReplicas || this.#founding.wait !== undefined;
    const isKnown = (): boolean =>
      replication.isReconciled && (isStuck() || (consensus.hasLedIn(round) && !replication.awaitsFounding));
    await changes.until(isKnown, holdMs);
    if (changes.isEnded) return refusal;
    if (!isKnown() || copy.journal?.error !== undefined) return this.#unready;
    if (this.#last?.call !== call) {
      if (!isStuck() && !this.#voters.needsRecovery) return { ok: true };
      this.#last = { call, missing: this.#voters.status?.voters.filter(({ isPresent }) => !isPresent) ?? [] };
      this.#voters.recover(copies);
    }
    const { missing } = this.#last;
    const isWritten = copy.flush();
    await changes.until(() => isWritten() && (consensus.isSettled || replication.lacksReplicas));
    // The reply should name the voters that the queue settles on, unless filling them takes long.
    await changes.until(() => this.#voters.isAtRest, holdMs);
    if (changes.isEnded || copy.journal?.error !== undefined) return this.#unready;
    await settings.deployment?.recovered(group.queue, consensus.list.voters, copies);
    const voters = this.#voters.status?.voters ?? [];
    const missingReplicas = Math.max(0, consensus.copies - replication.reachable.length);
    return { ok: true, result: { missing, voters, copies: consensus.copies, missingReplicas } };
  }

  get #unready(): Reply<"recover"> {
    return { ok: false, reason: this.#replication.whyUnready };
  }
}
