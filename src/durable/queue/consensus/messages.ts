/** What goes into `Consensus.step`, and what comes out. `from` and `replica` name another replica. */
import type { Grant, OpenLease } from "./leases.ts";
import type { LinkState } from "./progress.ts";
import type { KnownList, Membership, Voter, VoterList } from "./voter-list.ts";

/** What a replica says of itself with each answer. */
interface Answer {
  readonly from: string;
  readonly isDurable: boolean;
  /** Set in a vote, and when the ID has changed. */
  readonly copyId?: string | undefined;
}

/** Something that has happened to a leader. */
export type Input =
  /** The set of reachable replicas has changed. */
  | { readonly type: "replicas"; readonly names: readonly string[] }
  /** Sets how many replicas are a quorum while the list is not binding. */
  | { readonly type: "copies"; readonly copies: number }
  /** A replica has stored its vote for this term. */
  | ({ readonly type: "vote"; readonly known: KnownList; readonly leases: readonly OpenLease[] } & Answer)
  /** The leader's state now contains the replica's. */
  | { readonly type: "merged"; readonly replica: string }
  /** A session has entered a new state. `voting` means that the session has ended. */
  | { readonly type: "link"; readonly replica: string; readonly state: LinkState }
  /**
   * The candidate has stopped waiting for votes, so they can be counted. `leases` are those that its own replica has
   * granted. If the queue has no voters yet, `firstList` is asked for a binding list when the term begins.
   */
  | {
      readonly type: "count";
      readonly leases: readonly OpenLease[];
      hasLeft(holder: string): boolean;
      readonly firstList?: (() => Membership | undefined) | undefined;
    }
  /** The answer to the effect `wait`. */
  | { readonly type: "waited" }
  /** The answer to the effect `vote`. The vote is on disk, unless `written` has reported a failure. */
  | { readonly type: "voted" }
  /** The answer to the effects `begin` and `store`: the list's position in the log. */
  | { readonly type: "stored"; readonly position: number }
  /** A replica has accepted a request. */
  | ({ readonly type: "reply"; readonly grant: Grant } & Answer)
  /** A follower has the log up to a position. */
  | { readonly type: "copied"; readonly replica: string; readonly position: number }
  /** The leader's own file has the log up to a position, or has failed. */
  | { readonly type: "written"; readonly position: number; readonly isDurable: boolean }
  /** The leader must learn whether it still leads. This begins a new round. */
  | { readonly type: "ask" }
  /** Changes the voters. It is ignored unless `Consensus.allows` it. */
  | { readonly type: "change"; readonly to: Membership }
  /** Replaces the voters without a majority, which may lose what only the absent ones have. */
  | { readonly type: "recover"; readonly to: Partial<Membership> & { readonly voters: readonly Voter[] } };

/** Something that the leader must do. */
export type Effect =
  /** Store the leader's vote for itself. */
  | { readonly type: "vote" }
  | { readonly type: "wait"; readonly forMs: number }
  /** The leader is elected. Begin the term's log with this list. */
  | { readonly type: "begin"; readonly list: VoterList }
  /** Append this list to the log. */
  | { readonly type: "store"; readonly list: VoterList }
  /** The votes were counted against an outdated list. Start a new election in a higher term. */
  | { readonly type: "resign" };
