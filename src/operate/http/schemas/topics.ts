/** The topics of the whole network, collected by one peer. */
import * as z from "zod";
import { count, peerRefSchema, time } from "./parts.ts";

const perS = z.number().min(0).nullable();

/** The peers that have one role for a topic, such as its publishers. */
export const topicPeersSchema = z
  .object({ count, peers: z.array(peerRefSchema).describe("the first 10 of them") })
  .meta({ id: "TopicPeers" });

/** A subscriber that falls behind. */
export const slowSubscriberSchema = z
  .object({
    peer: peerRefSchema,
    buffered: count.describe("messages that wait in its subscriptions"),
    dropped: count.describe("messages that its open subscriptions have lost because they were full"),
  })
  .meta({ id: "SlowSubscriber" });

/** One topic or pattern. Totals are sums over the peers that answer, each since its start. */
export const topicSchema = z
  .object({
    topic: z.string().describe("a topic, or the pattern of a subscription or responder"),
    publishers: topicPeersSchema,
    subscribers: topicPeersSchema.describe("also those whose pattern matches the topic"),
    callers: topicPeersSchema.describe("peers that have called ask, request or dispatch"),
    responders: topicPeersSchema,
    workers: topicPeersSchema,
    published: count,
    publishedBytes: count,
    requested: count.describe("calls of ask, request and dispatch"),
    handled: count.describe("requests and jobs that handlers have finished"),
    failed: count.describe("those of them that ended in an error"),
    publishedPerS: perS.describe("since the previous poll; null if there was none in the last minute"),
    publishedBytesPerS: perS,
    requestedPerS: perS,
    failedPerS: perS,
    completedJobs: count.describe("dispatched jobs that succeeded"),
    completedJobsPerS: perS,
    failedJobs: count.describe("dispatched jobs that failed permanently, timed out or expired"),
    running: count.describe("requests and jobs that handlers work on now"),
    waitingJobs: count.describe("jobs that wait for a worker"),
    slow: z.array(slowSubscriberSchema).describe("the 10 worst of those with 100 waiting messages, or with losses"),
  })
  .meta({ id: "Topic" });

/** `GET /api/v1/topics`. */
export const topicsSchema = z
  .object({
    at: time,
    observer: peerRefSchema.describe("the peer that asked the others"),
    asked: count.describe("number of peers that were asked"),
    answering: count.describe("number of peers that answered in this round"),
    isCut: z.boolean().describe("true: topics may be missing, since a peer reports 100 at most, and this list has 500"),
    topics: z.array(topicSchema).describe("sorted by name"),
  })
  .meta({ id: "Topics" });

/** See {@link topicPeersSchema}. */
export type TopicPeers = z.infer<typeof topicPeersSchema>;
/** See {@link topicSchema}. */
export type TopicAnswer = z.infer<typeof topicSchema>;
/** See {@link topicsSchema}. */
export type TopicsAnswer = z.infer<typeof topicsSchema>;
