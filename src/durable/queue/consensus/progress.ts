/** What a leader knows of each replica, including its own. */
import { broken } from "../../../protocol/core/invariant.ts";
import type { Grant } from "./leases.ts";

/** The states of a session, and those that may follow each. Any state can lead to `voting` or `unfit`. */
const successors = {
  /** The leader asks for the replica's vote. */
  voting: ["merging"],
  /** The leader reads the replica's copy, and sends it nothing. */
  merging: ["copying", "standby"],
  /** The replica gets a snapshot, and the changes that were made meanwhile. It keeps its old history until it has both. */
  copying: ["following", "standby"],
  /** The replica has a complete copy. Only in this state does it confirm changes. */
  following: ["standby"],
  /** Enough other replicas have a copy. */
  standby: ["copying"],
  /** The replica can't store the state, because a record is too large or its release too old. */
  unfit: [],
} as const;

/** How far the leader's current session with a replica has come. */
export type LinkState = keyof typeof successors;

/** The leader's view of one replica. */
export interface Progress {
  readonly name: string;
  readonly state: LinkState;
  /** The ID of its copy. Undefined until it has voted. */
  readonly copyId: string | undefined;
  /**
   * False while the replica can't write its file. A restart would then make it forget its votes and acknowledgements.
   */
  readonly isDurable: boolean;
  /** Whether the leader has merged its copy in this session. */
  readonly isMerged: boolean;
  /** The position up to which it has the leader's log. -1 unless it is `following`. */
  readonly position: number;
  readonly grant: Grant;
}

/** The view of a replica that has yet to answer. */
export function newProgress(name: string): Progress {
  const grant = { sentAt: Number.NEGATIVE_INFINITY, round: 0 };
  return { name, state: "voting", copyId: undefined, isDurable: true, isMerged: false, position: -1, grant };
}

/** Checks a change of state. @returns the new state @throws Error if it can't follow the old one, which is a bug */
export function nextState(from: LinkState, to: LinkState): LinkState {
  const allowed: readonly LinkState[] = successors[from];
  if (to === "voting" || to === "unfit" || allowed.includes(to)) return to;
  return broken(`a link that is ${from} can become ${to}`);
}
