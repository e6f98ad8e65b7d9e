/** The options of `listen` and `subscribe`, with their defaults and checks. */

import { peerDefaults } from "../../../protocol/core/config.ts";
import { type GapOptions, handlesOwnGaps } from "../events/gap-event.ts";
import { limit } from "../options/limits.ts";
import { choice, type Known } from "../options/option-names.ts";
import type { MessageListenOptions } from "./listeners.ts";
import type { SubscribeOptions, SubscriptionRequest } from "./subscription.ts";
import { TopicFilter, topicMatches } from "./topic-filter.ts";

/** The names of the options that each method accepts. */
export const readerOptionsOf = {
  listen: {
    match: true,
    echo: true,
    history: true,
    onError: true,
    signal: true,
    awaitOnDrain: true,
  } satisfies Known<MessageListenOptions>,
  subscribe: {
    order: true,
    history: true,
    bufferMax: true,
    bufferMaxBytes: true,
    overflow: true,
    signal: true,
    match: true,
  } satisfies Known<SubscribeOptions>,
} as const;

/**
 * When a missing message arrives or is reported lost, up to `reorderMax` later messages are released at once. A
 * subscription's buffer holds twice as many, so that such a burst does not overflow it.
 */
const bufferMaxDefault = 2 * peerDefaults.history.reorderMax;
/** Twice `reorderMaxBytes`, so that a burst from the reorder buffer does not overflow the subscription's buffer. */
const bufferMaxBytesDefault = 2 * peerDefaults.history.reorderMaxBytes;

/** Fills in the defaults of a subscription. @throws HearsayError `bad-option` */
export function checkedRequest(
  topic: string | undefined,
  options: SubscribeOptions,
): Omit<SubscriptionRequest, "interest" | "since"> {
  return {
    topic,
    filter: topic === undefined ? new TopicFilter(["*"]) : filterOf([topic], options),
    order: choice("order", options.order ?? "origin", ["origin", "any"]),
    signal: options.signal,
    handlesGaps: (options as GapOptions)[handlesOwnGaps] === true,
    bufferMax: limit("bufferMax", options.bufferMax ?? bufferMaxDefault),
    bufferMaxBytes: limit("bufferMaxBytes", options.bufferMaxBytes ?? bufferMaxBytesDefault),
    overflow: choice("overflow", options.overflow ?? "error", ["error", "drop-oldest", "drop-newest"]),
  };
}

/** @throws HearsayError `bad-topic`, `bad-option` */
export function filterOf(
  topics: readonly string[],
  { match = "prefix" }: Pick<SubscribeOptions, "match">,
): TopicFilter {
  return new TopicFilter(topics, choice("match", match, topicMatches));
}
