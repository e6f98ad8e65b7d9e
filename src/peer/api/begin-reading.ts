/** Registers the topics of a subscription or listener with the core. See docs/internals/protocol/topics.md. */

import type { Batch } from "../../protocol/core/model/batch.ts";
import { abortError, HearsayError } from "./errors.ts";
import { withCheckedNames } from "./options/option-names.ts";
import { reassembled } from "./outbound/multipart.ts";
import type { PeerServices } from "./peer-services.ts";
import type { PeerRunner } from "./runner.ts";
import type { ReaderInterest, SubscriptionRequest } from "./subscribe/subscription.ts";

/** What a new reader needs from its peer. */
export interface ReadingSources {
  readonly runner: PeerRunner;
  readonly services: Pick<PeerServices, "schedule" | "announceSoon" | "earlyEvictions">;
  /** Waits for a condition, which is checked now and at each `caught-up` event. */
  until(isDone: () => boolean): Promise<void>;
}

/** Where a new reader starts. */
export interface ReadingStart extends Pick<SubscriptionRequest, "interest" | "since"> {
  /** The retained messages to replay first. */
  readonly replay: readonly Batch[];
}

/**
 * Subscribes and reads the retained messages in one core input, so that no message is missed or repeated in between.
 */
export function beginReading(
  { runner, services, until }: ReadingSources,
  reader: "subscription" | "listener",
  { filter, order, signal }: Pick<SubscriptionRequest, "filter" | "order" | "signal">,
  history: "retained" | "none",
): ReadingStart {
  const { interests } = filter;
  return runner.call((core, now) => {
    const { fanout } = core;
    let { isExact } = filter;
    let isEnded = false;
    let ready: PromiseWithResolvers<void> | undefined;
    const failReady = (): void =>
      ready?.reject(signal?.aborted ? abortError(signal) : new HearsayError("closed", `the ${reader} has ended`));
    const unsubscribe = (): void => {
      for (const topic of interests) fanout.unsubscribed(topic, isExact);
      services.announceSoon();
    };
    for (const topic of interests) fanout.subscribed(now, topic, isExact);
    const interest: ReaderInterest = {
      end() {
        isEnded = true;
        unsubscribe();
        failReady();
      },
      markApproximate() {
        unsubscribe();
        isExact = false;
        for (const topic of interests) fanout.subscribed(now, topic, isExact);
      },
      ready: (options) =>
        withCheckedNames(options, {}, () => {
          if (ready !== undefined) return ready.promise;
          ready = Promise.withResolvers<void>();
          const onKnown = services.schedule.resuming(() => {
            if (!core.isSkippingHistory) ready!.resolve();
            else until(() => !core.isSkippingHistory).then(ready!.resolve, failReady);
          });
          if (isEnded) failReady();
          else runner.call((_core, later) => fanout.propagateInterest(later, onKnown));
          return ready.promise;
        }),
    };
    if (history === "none") return { interest, since: now, replay: [] };
    // An evicted batch that waits for an earlier one still reaches an ordered reader.
    services.earlyEvictions.report((epoch) => (order === "any" ? Number.POSITIVE_INFINITY : core.releasedUpTo(epoch)));
    const kept = core.retained(order, interests.length === 1 && interests[0] !== "*" ? interests[0] : undefined);
    const replay = reassembled(kept.filter(({ topics }) => topics.some((topic) => filter.matches(topic))));
    return { interest, since: Number.NEGATIVE_INFINITY, replay };
  });
}
