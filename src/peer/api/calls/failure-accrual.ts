/**
 * A responder that fails fast always looks the least busy, and would attract the most requests. So, as with Finagle's
 * failure accrual and Envoy's outlier detection, it is ejected for a time, and then gets one probe request.
 */

import { lruSet } from "../../../protocol/core/collections/lru.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import { isWantedTopic } from "../topics/topic.ts";

/** Consecutive failures that eject a responder, as in Finagle and Envoy. */
const failuresMax = 5;
/** A success cancels only part of a failure, so a responder that fails more than one request in five is ejected too. */
const forgivenBySuccess = 0.25;
/** Bounds for the duration of an ejection. It can be short, because probing too early fails only one request. */
const ejectionMinMs = 1_000;
const ejectionMaxMs = 8_000;
/** Failures are remembered for at most this many responders of each peer. */
const respondersMax = 64;

interface Failures {
  count: number;
  /** Probes since the ejection. */
  probes: number;
  /** When the responder gets its next probe. Undefined unless it is ejected. */
  probeAt: number | undefined;
}

/**
 * The recent failures of one remote peer's responders. Each is healthy (no entry), failing, or ejected. An ejected one
 * gets single probe requests with exponential backoff, until one succeeds.
 */
export class FailureAccrual {
  /** The failures, keyed by the responder's topic or pattern. */
  readonly #failures = new Map<string, Failures>();

  get isEmpty(): boolean {
    return this.#failures.size === 0;
  }

  isEjected(topic: string, now: number): boolean {
    return now < (this.#failures.get(this.#responderOf(topic))?.probeAt ?? 0);
  }

  /** Records that a request is being sent. If it probes an ejected responder, the next probe is postponed. */
  chosen(topic: string, now: number): void {
    const failures = this.#failures.get(this.#responderOf(topic));
    if (failures?.probeAt === undefined || now < failures.probeAt) return;
    failures.probeAt = now + backoffMs(++failures.probes, ejectionMinMs, ejectionMaxMs);
  }

  failed(responder: string, now: number): void {
    const failures = this.#failures.get(responder) ?? { count: 0, probes: 0, probeAt: undefined };
    lruSet(this.#failures, responder, failures, respondersMax);
    failures.count = Math.min(failuresMax, failures.count + 1);
    if (failures.count === failuresMax) failures.probeAt ??= now + ejectionMinMs;
  }

  succeeded(topic: string): void {
    const responder = this.#responderOf(topic);
    const failures = this.#failures.get(responder);
    if (failures === undefined) return;
    failures.count -= forgivenBySuccess;
    // A success ends an ejection only once a probe has been sent. An earlier success answers a request that was sent
    // before the ejection, and does not show that the responder has recovered.
    if (failures.count <= 0 || failures.probes > 0) this.#failures.delete(responder);
  }

  #responderOf(topic: string): string {
    if (this.#failures.has(topic)) return topic;
    for (const name of this.#failures.keys()) if (isWantedTopic(name, topic)) return name;
    return topic;
  }
}
