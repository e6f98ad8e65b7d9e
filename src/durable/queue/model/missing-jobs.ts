/** Tells a reader that a replica may lack changes which its deployment has confirmed. */
import type { ServerContext } from "../../deployment/service.ts";

/** Says that the absent replicas could have continued by themselves. Replies carry it in their field `gap`. */
export interface MissingJobs {
  /** The number of voters that are running. */
  readonly running: number;
  /** The number of all voters. */
  readonly known: number;
}

/** Undefined at a leader with a majority. */
export function gapOf(context: Pick<ServerContext, "replication" | "isLeader">): MissingJobs | undefined {
  const { voting, replicas } = context.replication();
  if (context.isLeader && voting?.hasMajority !== false) return undefined;
  const running = voting?.voters.filter(({ isPresent }) => isPresent) ?? replicas;
  return { running: running.length, known: (voting?.voters ?? replicas).length };
}
