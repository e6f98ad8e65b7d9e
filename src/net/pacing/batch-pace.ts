/**
 * Decides when the open batch of a publisher closes. Without load that is at once. A batch of one message costs nearly
 * as much as one of hundreds, so batches grow when a publisher outruns its budget or its readers.
 */
import type { PeerRunner } from "../../api/runner.js";
import { TokenBucket } from "../../core/timing/rate-limits.js";
import type { PublishLoop } from "./publish-loop.js";

/** Batches that close at once. Signing this many takes a tenth of a slow core. */
const perSecondMax = 1_000;
const burstMax = 32;
/** The pause between two batches beyond the budget. */
const pauseMinMs = 1;
/** Each unconfirmed batch beyond this many makes the pause longer. */
const unconfirmedFree = 4;
const stepMs = 0.5;
const pauseMaxMs = 50;

/** See {@link PeerRunner.soon}. */
export function batchPace(loop: Readonly<PublishLoop>): PeerRunner["soon"] {
  const budget = new TokenBucket(perSecondMax, burstMax);
  let closedAt = Number.NEGATIVE_INFINITY;
  return (callback, unconfirmed = 0) => {
    loop.batchOpened();
    const close = (): void => {
      callback();
      closedAt = performance.now();
    };
    const at = performance.now();
    const isInBudget = budget.take(at, 1);
    // A caller that awaits each message could add nothing during a pause.
    const budgetMs = isInBudget || unconfirmed === 0 ? 0 : pauseMinMs;
    const leftMs = closedAt + Math.min(pauseMaxMs, Math.max(budgetMs, (unconfirmed - unconfirmedFree) * stepMs)) - at;
    if (leftMs > 0) setTimeout(close, Math.ceil(leftMs)).unref();
    else if (!isInBudget) setImmediate(close);
    else if (unconfirmed > 0) void Promise.resolve().then(close);
    else {
      // Without load the exact end matters to no pause, and is not worth a look at the clock.
      closedAt = at;
      void Promise.resolve().then(callback);
    }
  };
}
