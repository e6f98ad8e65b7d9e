/** The label of a replica's files, which says whose they are. It is stored as JSON. */
import type { ReplicaId } from "../raft/types.ts";
import type { SkewDoubt } from "./clock.ts";
import type { History } from "./history.ts";
import type { Voter } from "./survey.ts";

/** What belongs to one copy, and is stored with its log. */
export interface Label {
  readonly id: ReplicaId;
  readonly network: string;
  readonly history?: History | undefined;
  /** How far the deployment's clock was ahead of the machine's. */
  readonly skewMs: number;
  /** See `skewAtStart`. */
  readonly doubt?: SkewDoubt | undefined;
  /** What a replica that gets no entries remembers of the voters, so that it can say whom it waits for. */
  readonly voters?: readonly Voter[] | undefined;
}
