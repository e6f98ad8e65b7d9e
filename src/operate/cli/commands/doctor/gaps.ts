/** Finds queues that may lack jobs because their other replicas are out of reach. */

import { type MissingJobs, Transfer, withVisitor } from "../../../../durable/queue/internal.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { gapRemedy, gapText } from "../queue/gap-text.ts";
import type { Findings } from "./findings.ts";

/**
 * Asks a queue's leader whether it may lack jobs. Undefined if not, or if the leader is silent, which is reported
 * separately.
 */
export async function gapAtLeader(peer: Peer, queue: string, timeoutMs: number): Promise<MissingJobs | undefined> {
  try {
    return await withVisitor(peer, queue, async () => (await Transfer.begin(peer, queue, timeoutMs)).gap());
  } catch (error) {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    return undefined;
  }
}

/** A queue that may only be outdated gets a warning, because its other replicas may have been given up on purpose. */
export function reportGap(queue: string, gap: MissingJobs, findings: Findings): void {
  findings.warning("queues", { cause: "outdated", text: gapText(queue, gap), remedy: gapRemedy });
}
