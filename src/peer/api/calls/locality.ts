/** Prefers nearby responders, until queueing there would take longer than the round trip to a distant one. */
import type { PeerRequests } from "../runner.ts";
import type { Provider } from "./providers.ts";

/** Round trips within a region differ by less than this. */
const sameRegionMs = 20;
const ownRtt = { minMs: 0, maxMs: 0 };

/**
 * Narrows the responders down to the nearby ones. A responder whose round-trip time is unknown counts as nearby, so
 * that it gets requests and is measured.
 */
export function nearest(
  core: PeerRequests,
  now: number,
  clockMs: number,
  all: readonly Provider[],
): readonly Provider[] {
  const rtts = all.map(({ peer }) => (peer.isSelf ? ownRtt : core.rttTo(now, peer.id, peer.epoch)));
  let leastMs = Number.POSITIVE_INFINITY;
  for (const rtt of rtts) leastMs = Math.min(leastMs, rtt?.maxMs ?? leastMs);
  const nearMaxMs = leastMs + Math.max(sameRegionMs, leastMs / 2);
  let farMs = Number.POSITIVE_INFINITY;
  for (const rtt of rtts) if (rtt !== undefined && rtt.minMs > nearMaxMs) farMs = Math.min(farMs, rtt.maxMs);
  if (farMs === Number.POSITIVE_INFINITY) return all;
  const near = all.filter((one, index) => {
    const rttMs = rtts[index]?.minMs ?? leastMs;
    return rttMs <= nearMaxMs && rttMs + one.load.expectedWaitMs(clockMs, rttMs) < farMs;
  });
  return near.length > 0 ? near : all;
}
