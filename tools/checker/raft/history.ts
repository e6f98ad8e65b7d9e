/** Raft's safety properties (figure 3.2 of the dissertation), checked against all that a group has done so far. */
import type { Entry, RaftStorage, ReplicaId } from "../../../src/durable/raft/types.ts";
import type { State } from "./disk.ts";

/** What the fuzzer checks. */
export type Property =
  | "election safety"
  | "log matching"
  | "leader completeness"
  | "state machine safety"
  | "linearizable reads"
  | "no false loss"
  | "flow control"
  | "liveness"
  | "silence when idle";

/** Ends a run. */
export class Violation extends Error {
  readonly property: Property;

  constructor(property: Property, what: string) {
    super(`${property}: ${what}`);
    this.property = property;
  }
}

/** Throws a {@link Violation} unless the condition holds. */
export function check(holds: boolean, property: Property, what: string): asserts holds {
  if (!holds) throw new Violation(property, what);
}

/** The state after one more entry. */
export function applied({ appliedIndex, hash }: State, entry: Entry): State {
  return { appliedIndex: appliedIndex + 1, hash: (Math.imul(hash, 31) + hashOf(entry)) | 0 };
}

function hashOf({ term, members, data = new Uint8Array() }: Entry): number {
  const bytes = members === undefined ? data : new TextEncoder().encode(`${members.voters} ${members.learners}`);
  return bytes.reduce((hash, byte) => (Math.imul(hash, 1009) + byte + 1) | 0, term);
}

/** A recovery begins a new one. */
export class History {
  /** The last entry that any replica has applied. A client may have been told of it. */
  lastCommitted = { index: 0, term: 0 };
  readonly #leaders = new Map<number, ReplicaId>();
  readonly #votes = new Map<string, ReplicaId>();
  readonly #entries = new Map<string, string>();
  readonly #hashes = new Map<number, number>();

  /** Two processes of one replica count as two leaders. */
  elected(leader: ReplicaId, term: number): void {
    const first = this.#leaders.get(term);
    check(first === undefined, "election safety", `${first} and ${leader} both win term ${term}`);
    this.#leaders.set(term, leader);
  }

  voted(voter: ReplicaId, term: number, candidate: ReplicaId): void {
    const first = this.#votes.getOrInsert(`${voter} ${term}`, candidate);
    check(first === candidate, "election safety", `${voter} votes for ${first} and ${candidate} in term ${term}`);
  }

  /** If an index and a term decide an entry and the term before it, then they decide the whole log up to there. */
  appended(storage: RaftStorage, after: number, entries: readonly Entry[]): void {
    for (const [offset, entry] of entries.entries()) {
      const name = `entry ${after + offset + 1} of term ${entry.term}`;
      const content = `${storage.termAt(after + offset)} ${hashOf(entry)}`;
      check(this.#entries.getOrInsert(name, content) === content, "log matching", `two logs differ up to ${name}`);
    }
  }

  reached({ appliedIndex: index, hash }: State, term: number): void {
    check(
      this.#hashes.getOrInsert(index, hash) === hash,
      "state machine safety",
      `two states differ at index ${index}`,
    );
    if (index > this.lastCommitted.index) this.lastCommitted = { index, term };
  }

  /**
   * No replica that lacks the last committed entry may be able to win an election on the disks as they are. That finds
   * far more than waiting for such an election.
   */
  checkElectability(disks: ReadonlyMap<ReplicaId, RaftStorage>): void {
    const { index, term } = this.lastCommitted;
    const lastTermOf = (disk: RaftStorage) => disk.termAt(disk.lastIndex)!;
    for (const [id, disk] of disks) {
      if (index <= disk.base.index || disk.termAt(index) === term) continue;
      const { voters } = disk.configurationAt(disk.lastIndex).members;
      const votes = voters.filter((voter) => {
        const other = disks.get(voter);
        return other !== undefined && (lastTermOf(disk) - lastTermOf(other) || disk.lastIndex - other.lastIndex) >= 0;
      });
      check(votes.length * 2 <= voters.length, "leader completeness", `${id} could be elected without entry ${index}`);
    }
  }
}
