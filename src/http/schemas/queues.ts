/** Durable queues: their status, their failed jobs, and the requests that change them. */
import { z } from "zod";
import { boundedName } from "./maps.js";
import { count, milliseconds, someoneSchema, time } from "./parts.js";

/** Longest part of a failed job's payload in a response. */
export const payloadPreviewBytes = 1_024;

const queue = boundedName.describe("name of the queue");
const perS = z.number().min(0).nullable();

/** A queue as its leader sees it. */
export const queueStatusSchema = z
  .object({
    isPaused: z.boolean(),
    counts: z.object({ waiting: count, delayed: count, running: count, failed: count }),
    oldestWaitingMs: milliseconds.describe("how long the oldest waiting job has been due; 0 if none is waiting"),
    addedPerS: perS.describe("since the previous round; null after a minute without one, or a change of leader"),
    completedPerS: perS,
    retriedPerS: perS.describe("failed attempts of jobs that had attempts left"),
    failedPerS: perS.describe("jobs whose last attempt failed"),
    bytes: count,
    usage: z.number().min(0).describe("the used share of maxJobs or maxBytes, whichever is larger"),
    copies: count.describe("replicas that must have a job before it is accepted"),
    missingCopies: count.describe("above 0, the queue accepts no jobs"),
    workers: count.describe("processes that can be given jobs"),
    replicas: z.array(
      z.object({
        peer: someoneSchema,
        role: z.enum(["leader", "follower", "standby"]),
        hasFile: z.boolean(),
        isSynced: z.boolean().describe("it has caught up with the leader, and can write its file"),
        isDraining: z.boolean(),
      }),
    ),
  })
  .meta({ id: "QueueStatus" });

/** One queue. */
export const queueSchema = z
  .object({
    name: z.string(),
    status: queueStatusSchema.nullable(),
    error: z.string().nullable().describe("why the status is null"),
    troubles: z
      .array(
        z.object({
          cause: z.enum(["missing-copies", "no-worker", "nearly-full", "paused", "no-answer"]),
          text: z.string().describe("for people; it continues the words “the queue”"),
          remedy: z.string(),
        }),
      )
      .describe("what has been wrong in all rounds of the last four seconds; empty in the first round"),
  })
  .meta({ id: "Queue" });

/** `GET /api/v1/queues`. */
export const queuesSchema = z
  .object({
    at: time,
    observer: someoneSchema.describe("the peer that asked the leaders"),
    total: count.describe("number of queues with a replica or a worker"),
    queues: z.array(queueSchema).describe("the first 500, sorted by name"),
  })
  .meta({ id: "Queues" });

/** The query of `GET /api/v1/queues/failed`. */
export const failedJobsQuerySchema = z.strictObject({
  queue,
  limit: z.coerce.number().int().min(1).max(1_000).default(100).describe("jobs on a page"),
  offset: z.coerce.number().int().min(0).default(0).describe("jobs to skip"),
});

/** A job whose last attempt has failed. */
export const failedJobSchema = z
  .object({
    id: z.string(),
    attempts: count,
    error: z.string().describe("the message of the last error"),
    addedAt: time,
    failedAt: time,
    bytes: count.describe("size of the whole payload"),
    text: z.string().nullable().describe(`its first ${payloadPreviewBytes} bytes, if they are UTF-8`),
    base64: z.string().nullable().describe("those bytes otherwise"),
    isCut: z.boolean().describe("the payload is longer"),
  })
  .meta({ id: "FailedJob" });

/** `GET /api/v1/queues/failed`. */
export const failedJobsSchema = z
  .object({ jobs: z.array(failedJobSchema).describe("oldest failure first"), hasMore: z.boolean() })
  .meta({ id: "FailedJobs" });

/** `POST /api/v1/queues/pause` and `resume`. */
export const queueRequestSchema = z.strictObject({ queue }).meta({ id: "QueueRequest" });

/** `POST /api/v1/queues/retry` and `remove`. */
export const jobsRequestSchema = z
  .strictObject({ queue, ids: z.array(boundedName).min(1).max(1_000) })
  .meta({ id: "JobsRequest" });

/** The response to {@link jobsRequestSchema}. */
export const changedJobsSchema = z
  .object({ changed: count, missing: z.array(z.string()).describe("ids for which there was nothing to do") })
  .meta({ id: "ChangedJobs" });

/** `POST /api/v1/queues/add`. The options are those of `queue.add`, which checks their ranges. */
export const addJobRequestSchema = z
  .strictObject({
    queue,
    text: z.string().optional(),
    base64: z.base64().optional(),
    delayMs: milliseconds.optional(),
    priority: z.int32().optional().describe("the lowest number starts first"),
    dedupeKey: z.string().optional(),
    attempts: z.int().min(1).optional(),
    backoff: z.strictObject({ initialMs: milliseconds.optional(), maxMs: milliseconds.optional() }).optional(),
    timeoutMs: milliseconds.optional().describe("timeout of each attempt"),
    headers: z.record(z.string(), z.string()).optional(),
  })
  .refine(({ text, base64 }) => (text === undefined) !== (base64 === undefined), "give either text or base64")
  .meta({ id: "AddJobRequest" });

/** The response to {@link addJobRequestSchema}. */
export const addedJobSchema = z.object({ id: z.string() }).meta({ id: "AddedJob" });

/** See {@link queueStatusSchema}. */
export type QueueStatusAnswer = z.infer<typeof queueStatusSchema>;
/** See {@link queueSchema}. */
export type QueueAnswer = z.infer<typeof queueSchema>;
/** See {@link queuesSchema}. */
export type QueuesAnswer = z.infer<typeof queuesSchema>;
/** See {@link failedJobSchema}. */
export type FailedJobAnswer = z.infer<typeof failedJobSchema>;
/** See {@link failedJobsSchema}. */
export type FailedJobsAnswer = z.infer<typeof failedJobsSchema>;
/** See {@link changedJobsSchema}. */
export type ChangedJobsAnswer = z.infer<typeof changedJobsSchema>;
