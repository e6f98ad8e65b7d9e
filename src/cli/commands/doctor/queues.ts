/** Checks the durable queues of the network for `hearsay doctor`. */
import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../../../api/errors.js";
import type { Peer } from "../../../api/peer.js";
import { counted } from "../../../observe/format.js";
import type { QueueListing, VotingStatus } from "../../../queue/index.js";
import { confirmationMs, knownQueues, surveyedTroubles, surveyQueue } from "../../../queue-admin/survey.js";
import { addressesOf, missingVoters, servicesText, toleranceText } from "../../../queue-admin/voters.js";
import { reportFewVoters } from "./few-voters.js";
import type { Findings } from "./findings.js";
import { gapAtLeader, reportGap } from "./gaps.js";
import { reportZoneMajorities } from "./zones.js";

/**
 * Reports the queues that need an operator. A network without queues gets no finding.
 *
 * @param services - the names of the examined service
 */
export async function checkQueues(
  peer: Peer,
  services: readonly string[] | undefined,
  timeoutMs: number,
  findings: Findings,
): Promise<void> {
  const sample = async () => {
    const listings = await knownQueues(peer, timeoutMs);
    const examine = async (listing: QueueListing) => {
      const queue = await surveyQueue(peer, listing, timeoutMs);
      // Skip the gap check for a queue that lacks copies, which is already reported with the same remedy.
      const gap = queue.status?.missingCopies === 0 ? await gapAtLeader(peer, queue.name, timeoutMs) : undefined;
      const leader = queue.status?.replicas.find(({ role }) => role === "leader")?.address;
      return [
        queue.name,
        { troubles: surveyedTroubles(peer, queue, services), gap, leader, status: queue.status },
      ] as const;
    };
    return new Map(await Promise.all(listings.map(examine)));
  };
  try {
    const first = await sample();
    const isHealthy = [...first.values()].every(({ troubles, gap }) => troubles.length === 0 && gap === undefined);
    const second = isHealthy ? first : await sleep(confirmationMs, undefined, { ref: false }).then(sample);
    let healthy = 0;
    /** Hundreds of queues may share one leader's full heap, so that is reported only once for each leader. */
    const reportedHeaps = new Set<string | undefined>();
    for (const [name, { troubles, gap, leader }] of second) {
      const earlier = first.get(name);
      const lasting = troubles.filter(({ cause }) => earlier?.troubles.some((trouble) => trouble.cause === cause));
      if (gap !== undefined && earlier?.gap !== undefined) reportGap(name, gap, findings);
      else if (lasting.length === 0) healthy++;
      for (const { cause, text, remedy, isShared } of lasting) {
        if (isShared && reportedHeaps.has(leader)) continue;
        if (isShared) reportedHeaps.add(leader);
        const status =
          cause === "paused" || cause === "nearly-full" || cause === "missing-voter" ? "warning" : "problem";
        findings[status]("queues", { cause, text: `the queue ${JSON.stringify(name)} ${text}`, remedy });
      }
    }
    if (healthy > 0) findings.ok("queues", `${healthy} of ${counted(second.size, "queue")} can accept and run jobs`);
    const statuses = [...second.values()].flatMap(({ status }) => status ?? []);
    reportVoters(
      statuses.flatMap(({ voting }) => voting ?? []),
      findings,
    );
    reportFewVoters(statuses, findings);
    reportZoneMajorities(peer, statuses, findings);
  } catch (error) {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    findings.skipped("queues", error.message);
  }
}

/** Lists the voters of replicated queues that have all their voters. Queues with the same voters share one finding. */
function reportVoters(votings: readonly VotingStatus[], findings: Findings): void {
  const counts = new Map<string, number>();
  for (const voting of votings) {
    if (voting.voters.length < 2 || missingVoters(voting).length > 0) continue;
    const services = servicesText([...new Set(voting.voters.flatMap((voter) => voter.services ?? []))].sort());
    const owners = services === undefined ? "" : ` (${services})`;
    const text = `can survive ${toleranceText(voting)}, with voters at ${addressesOf(voting.voters)}${owners}`;
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  for (const [text, count] of counts) findings.ok("queues", `${counted(count, "queue")} ${text}`);
}
