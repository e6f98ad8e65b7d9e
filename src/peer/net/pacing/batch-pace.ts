/**
 * Decides when the open batch of a publisher closes. Without load, it closes at once. A batch of one message costs
 * nearly as much as one of hundreds, so batches grow when a publisher outruns its rate limit or its receivers.
 */

import { TokenBucket } from "../../../protocol/core/timing/rate-limits.ts";
import type { PeerRunner } from "../../api/runner.ts";
import type { PublishLoop } from "./publish-loop.ts";

/** Rate limit for batches that close without delay. Signing this many takes a tenth of a slow CPU core. */
const perSecondMax = 1_000;
const burstMax = 32;
/** The pause between two batches above the rate limit. */
const pauseMinMs = 1;
/** Each unacknowledged batch beyond this many lengthens the pause by `stepMs`. */
const unackedWithoutPause = 4;
const stepMs = 0.5;
const pauseMaxMs = 50;

/** See {@link PeerRunner.soon}. */
export function batchPace(loop: Readonly<PublishLoop>): PeerRunner["soon"] {
  const rateLimit = new TokenBucket(perSecondMax, burstMax);
  let closedAt = Number.NEGATIVE_INFINITY;
  return (callback, unacked = 0) => {
    loop.batchOpened();
    const close = (): void => {
      callback();
      closedAt = performance.now();
    };
    const at = performance.now();
    const isWithinRate = rateLimit.take(at, 1);
    // With nothing unacknowledged, the caller probably awaits each message, so a pause would not grow the batch.
    const rateLimitMs = isWithinRate || unacked === 0 ? 0 : pauseMinMs;
    const leftMs =
      closedAt + Math.min(pauseMaxMs, Math.max(rateLimitMs, (unacked - unackedWithoutPause) * stepMs)) - at;
    if (leftMs > 0) setTimeout(close, Math.ceil(leftMs)).unref();
    else if (!isWithinRate) setImmediate(close);
    else if (unacked > 0) void Promise.resolve().then(close);
    else {
      // Without load no pause depends on the exact closing time, so save the second clock read.
      closedAt = at;
      void Promise.resolve().then(callback);
    }
  };
}
