/** Finds the queues that would not survive the loss of one zone. */

import type { QueueStatus } from "../../../../durable/queue/index.ts";
import { titleOf } from "../../../../durable/queue/internal.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import type { Findings } from "./findings.ts";

/**
 * Warns once for each zone that has a majority of a replicated queue's voters. A queue spreads its voters as far as it
 * can, so that means that its replicas run in too few zones.
 */
export function reportZoneMajorities(
  peer: Pick<Peer, "peers">,
  statuses: readonly QueueStatus[],
  findings: Pick<Findings, "warning">,
): void {
  const running = peer.peers({ where: { status: ["alive", "suspect"] } });
  const zoneAt = new Map<string, string | undefined>(running.map(({ address, zone }) => [address, zone]));
  const queuesByZone = new Map<string, string[]>();
  for (const { name, voting } of statuses) {
    if (voting === undefined || voting.voters.length < 2) continue;
    const zones = voting.voters.map(({ address, isPresent }) => (isPresent ? zoneAt.get(address) : undefined));
    const hasMajority = (zone: string): boolean => 2 * zones.filter((other) => other === zone).length > zones.length;
    const zone = zones.find((one) => one !== undefined && hasMajority(one));
    if (zone !== undefined) queuesByZone.set(zone, [...(queuesByZone.get(zone) ?? []), name]);
  }
  for (const [zone, [first, ...others]] of queuesByZone) {
    const which = `${titleOf(first!)}${others.length === 0 ? "" : ` and ${others.length} more`}`;
    findings.warning("queues", {
      cause: "zone-majority",
      text: `the zone ${JSON.stringify(zone)} has a majority of the voters of ${which}, so losing that zone can stop ${others.length === 0 ? "it" : "them"}`,
      remedy:
        "run its data directories or dedicated replicas in at least three zones. See docs/guides/membership.md#zones",
    });
  }
}
