/** Checks the queues and stores of the network for `hearsay doctor`. */
import { setTimeout as sleep } from "node:timers/promises";
import type { QueueListing, QueueStatus } from "../../../../durable/queue/index.ts";
import { contentOf, listQueuesAndStoresWithin, olderReleaseAt } from "../../../../durable/queue/internal.ts";
import { countedQueues, mergedTroubles, type NamedTrouble } from "../../../../durable/queue-admin/deployments.ts";
import {
  confirmationMs,
  type SurveyedTrouble,
  surveyedTroubles,
  surveyQueue,
} from "../../../../durable/queue-admin/survey.ts";
import { addressesOf, missingVoters, servicesText, toleranceText } from "../../../../durable/queue-admin/voters.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { reportFewVoters } from "./few-voters.ts";
import type { Findings } from "./findings.ts";
import { gapAtLeader, reportGap } from "./gaps.ts";
import { reportZoneMajorities } from "./zones.ts";

/**
 * Reports the queues and stores that need an operator. A network without any gets no finding.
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
    const listings = await listQueuesAndStoresWithin(peer, { waitMs: timeoutMs });
    const examine = async (listing: QueueListing) => {
      const queue = await surveyQueue(peer, listing, timeoutMs);
      // Skip the gap check for a queue that lacks copies, which is already reported with the same remedy.
      const gap = queue.status?.missingCopies === 0 ? await gapAtLeader(peer, queue.name, timeoutMs) : undefined;
      return [queue.name, { troubles: surveyedTroubles(peer, queue, services), gap, status: queue.status }] as const;
    };
    return new Map(await Promise.all(listings.map(examine)));
  };
  try {
    const older = await olderReleaseAt(peer);
    const remedy = "stop all processes with a data directory or a queue before you start any of this release";
    if (older !== undefined) findings.problem("queues", { cause: "older-release", text: older.reason, remedy });
    const first = await sample();
    const isHealthy = [...first.values()].every(({ troubles, gap }) => troubles.length === 0 && gap === undefined);
    const second = isHealthy ? first : await sleep(confirmationMs, undefined, { ref: false }).then(sample);
    const healthy: string[] = [];
    const found: NamedTrouble<SurveyedTrouble["cause"]>[] = [];
    for (const [name, { troubles, gap, status }] of second) {
      const earlier = first.get(name);
      const lasting = troubles.filter(({ cause }) => earlier?.troubles.some((trouble) => trouble.cause === cause));
      if (gap !== undefined && earlier?.gap !== undefined) reportGap(name, gap, findings);
      else if (lasting.length === 0) healthy.push(name);
      found.push(...lasting.map((trouble) => ({ ...trouble, name, status })));
    }
    for (const fault of mergedTroubles(found)) {
      const isWarning = fault.cause === "paused" || fault.cause === "nearly-full" || fault.cause === "missing-voter";
      findings[isWarning ? "warning" : "problem"]("queues", fault);
    }
    reportHealthy(healthy, [...second.keys()], findings);
    const statuses = [...second.values()].flatMap(({ status }) => status ?? []);
    reportVoters(statuses, findings);
    reportFewVoters(statuses, findings);
    reportZoneMajorities(peer, statuses, findings);
  } catch (error) {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    findings.skipped("queues", error.message);
  }
}

function reportHealthy(healthy: readonly string[], all: readonly string[], findings: Findings): void {
  const [good, total] = [Object.groupBy(healthy, contentOf), Object.groupBy(all, contentOf)];
  if (good.jobs) findings.ok("queues", `${good.jobs.length} of ${countedQueues(total.jobs!)} can accept and run jobs`);
  if (good.keys) findings.ok("queues", `${good.keys.length} of ${countedQueues(total.keys!)} can be read and written`);
}

/** Lists the voters of replicated queues that have all their voters. Queues with the same voters share one finding. */
function reportVoters(statuses: readonly QueueStatus[], findings: Findings): void {
  const names = new Map<string, string[]>();
  for (const { name, voting } of statuses) {
    if (voting === undefined || voting.voters.length < 2 || missingVoters(voting).length > 0) continue;
    const services = servicesText([...new Set(voting.voters.flatMap((voter) => voter.services ?? []))].sort());
    const owners = services === undefined ? "" : ` (${services})`;
    const text = `can survive ${toleranceText(voting)}, with voters at ${addressesOf(voting.voters)}${owners}`;
    names.set(text, [...(names.get(text) ?? []), name]);
  }
  for (const [text, queues] of names) findings.ok("queues", `${countedQueues(queues)} ${text}`);
}
