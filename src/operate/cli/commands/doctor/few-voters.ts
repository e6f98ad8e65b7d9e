/** Finds the replicated queues that have too few voters to survive the loss of one. */
import type { QueueStatus } from "../../../../durable/queue/index.ts";
import { titleOf } from "../../../../durable/queue/internal.ts";
import type { Findings } from "./findings.ts";

/** Such queues work, and lose nothing, so this is only a warning, and one for all queues. */
export function reportFewVoters(statuses: readonly QueueStatus[], findings: Findings): void {
  // A queue that lacks its majority has its own finding.
  const [first, ...others] = statuses.filter(
    ({ voting }) => voting?.needsMajority && voting.hasMajority && voting.voters.length < 3,
  );
  if (first === undefined) return;
  const which = `${titleOf(first.name)} ${others.length === 0 ? "has" : `and ${others.length} more have`}`;
  findings.warning("queues", {
    cause: "few-voters",
    text: `${which} fewer than three voters, so the crash of one stops ${others.length === 0 ? "it" : "them"} until that machine is back with its disk`,
    remedy: "run three data directories of its own service. See docs/operate/queues.md#which-machines-vote",
  });
}
