/** A follower's part in an election. */
import type { VoterList } from "./voter-list.ts";

/** A candidate and its term. */
export interface Candidacy {
  readonly term: number;
  readonly leader: string;
}

/** What a replica has stored of earlier elections. */
export interface VotingState {
  readonly vote: Candidacy;
  /** The latest term whose log it has. */
  readonly term: number;
  readonly voters: VoterList;
}

/** The term that a new candidate must exceed. */
export function highestTermOf({ vote, term, voters }: VotingState): number {
  return Math.max(vote.term, term, voters.term);
}

/**
 * Decides on a request for a vote. Unlike in Raft, the candidate's log does not matter, because it reads the voters'
 * copies before it leads. A `granted` vote must be stored before it is sent, and ends the session with any other leader.
 */
export function judge(state: VotingState, { term, leader }: Candidacy): "granted" | "repeated" | "refused" {
  const highest = highestTermOf(state);
  if (term > highest) return "granted";
  return term === highest && term === state.vote.term && leader === state.vote.leader ? "repeated" : "refused";
}
