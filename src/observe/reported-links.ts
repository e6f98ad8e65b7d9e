/** The links of a peer, for its report. */
import type { Peer } from "../api/peer.js";
import { now } from "../net/clock.js";
import { type ReportedLink, shortId } from "./peer-report.js";
import type { PeerWatch } from "./peer-watch.js";

/** Links to native neighbors. Classic ones have no id. */
export function reportedLinks(peer: Peer, watch: PeerWatch): ReportedLink[] {
  const trees = watch.inspection.trees(now()).filter(({ isInUse }) => isInUse);
  return peer.neighbors().flatMap(({ id }) => {
    if (id === undefined) return [];
    const isEager = trees.some(({ eager }) => eager.some((contact) => contact.id === id));
    const proof = watch.proofOf(id);
    // A secret never expires.
    const secured = proof?.expiresAt === Number.POSITIVE_INFINITY ? "secret" : "certificate";
    return [[shortId(id), proof === undefined ? "plain" : secured, isEager, watch.queuedBytes(id) ?? 0] as const];
  });
}
