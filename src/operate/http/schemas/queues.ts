/** Durable queues: their status, their jobs, and the requests that change them. */
import * as z from "zod";
import { boundedName } from "./maps.ts";
import { count, milliseconds, peerRefSchema, time } from "./parts.ts";

/** Longest part of a large value that a response has as its preview. */
export const payloadPreviewBytes = 1_024;
/** The lines at the end of a job's log that a response has by default. */
export const logLinesMax = 100;

const jobName = z
  .string()
  .min(1)
  .refine((text) => text.length <= 1_024, "must have at most 1,024 characters")
  .describe("key or id of a job");
const state = z.enum(["waiting", "delayed", "running", "completed", "failed", "doubtful"]);
const queue = boundedName.describe("name of the queue");
const perS = z.number().min(0).nullable();

const servicesSchema = z.array(z.string()).readonly().optional();

const voterSchema = z.object({
  id: z.string().describe("id of the copy, which outlasts restarts and changes of address"),
  address: z.string().describe("where it runs, or was last seen"),
  isPresent: z.boolean(),
  error: z.string().optional().describe("why it can't store the queue, although it runs"),
  services: servicesSchema.describe("the services that it belongs to, if it is present and has any"),
});

const votingSchema = z.object({
  voters: z.array(voterSchema).readonly(),
  needsMajority: z
    .boolean()
    .describe("data directories keep several copies of the queue, so it waits without a majority"),
  hasMajority: z.boolean(),
  failuresTolerated: count.describe("how many more replicas can fail at once without stopping the queue"),
  services: z
    .array(z.string())
    .readonly()
    .optional()
    .describe("while it lacks a majority: the services that have opened it"),
});

/** A queue as its leader sees it. */
export const queueStatusSchema = z
  .object({
    format: count.describe("the newest format that all replicas know"),
    isPaused: z.boolean(),
    counts: z.object({ waiting: count, delayed: count, running: count, failed: count }),
    completedJobs: count.describe("retained completed jobs"),
    groups: count.optional().describe("groups that have an unfinished job"),
    blockedJobs: count.optional().describe("the waiting jobs that wait for another job of their group"),
    doubtfulJobs: count.describe("jobs that may already have run"),
    oldestWaitingMs: milliseconds.describe("how long the oldest waiting job has been due; 0 if none is waiting"),
    addedPerS: perS.describe("since the previous round; null after a minute without one, or a change of leader"),
    completedPerS: perS,
    retriedPerS: perS.describe("failed attempts of jobs that had attempts left"),
    failedPerS: perS.describe("jobs whose last attempt failed"),
    hasRetried: z.boolean().describe("an attempt has failed under this leader, and was to be repeated"),
    bytes: count,
    usage: z.number().min(0).describe("the share of the capacity that no eviction can free"),
    copies: count.describe("replicas that must have a write before it is confirmed"),
    missingCopies: count.describe("above 0, no write is accepted"),
    voting: votingSchema.optional().describe("absent before the first election"),
    workers: count.describe("processes that can be given jobs"),
    replicas: z.array(
      z.object({
        peer: peerRefSchema,
        role: z.enum(["leader", "follower", "standby"]),
        hasFile: z.boolean(),
        isSynced: z.boolean().describe("it has caught up with the leader, and can write its files"),
        isDraining: z.boolean(),
        damagedFiles: z
          .array(z.string())
          .readonly()
          .optional()
          .describe("the folders in which its damaged files were set aside"),
        services: servicesSchema.describe("the services of its data directory, or else that of its peer"),
        awaitsSeat: z.boolean().optional().describe("it is a data directory that is about to count as a voter"),
        isRetiring: z.boolean().optional().describe("it is a data directory that leaves its vote to another machine"),
      }),
    ),
  })
  .meta({ id: "QueueStatus" });

/** What the status of a queue and that of a store have in common. */
export const replicationSchema = queueStatusSchema.pick({
  copies: true,
  missingCopies: true,
  voting: true,
  replicas: true,
});

/** One queue. */
export const queueSchema = z
  .object({
    name: z.string(),
    status: queueStatusSchema.nullable(),
    error: z.string().nullable().describe("why the status is null"),
    troubles: z
      .array(
        z.object({
          cause: z.enum([
            "missing-copies",
            "no-worker",
            "nearly-full",
            "paused",
            "no-answer",
            "damaged-file",
            "missing-voter",
          ]),
          text: z.string().describe("for people; it continues the words “the queue” or “the store”"),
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
    observer: peerRefSchema.describe("the peer that asked the leaders"),
    total: count.describe("number of queues with a replica, a worker, or a data directory here that can't be used"),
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
    group: z
      .string()
      .optional()
      .describe("the jobs of a group run one at a time, in the order in which they were added"),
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

/** The query of `GET /api/v1/queues/jobs`. */
export const jobsQuerySchema = failedJobsQuerySchema.extend({
  state,
  order: z.enum(["asc", "desc"]).default("asc").describe("desc begins with the last job"),
});

const cut = `in a list, cut with an ellipsis after ${payloadPreviewBytes} bytes`;

/** A job in any state. */
export const jobSchema = failedJobSchema
  .omit({ failedAt: true })
  .extend({
    key: z.string().nullable(),
    name: z.string().nullable().optional().describe("of a job that BullMQ has added"),
    state,
    priority: z.int32(),
    maxAttempts: z.number().optional(),
    startedAt: time.nullable().optional().describe("of a running job"),
    worker: peerRefSchema.nullable().optional().describe("of a running job"),
    dueAt: time.nullable().describe("null once it has finished"),
    finishedAt: time.nullable(),
    durationMs: milliseconds.nullable().optional().describe("of the last attempt of a finished job, if it is known"),
    error: z.string().nullable().describe(`of the last failed attempt, or why the job is doubtful; ${cut}`),
    progress: z.string().nullable().describe(`as JSON, ${cut}`),
    result: z.string().nullable().describe(`as JSON, ${cut}`),
  })
  .meta({ id: "Job" });

/** `GET /api/v1/queues/jobs`. */
export const jobsSchema = z
  .object({
    total: count.describe("number of jobs in this state"),
    jobs: z.array(jobSchema).describe("in the order in which they start or have finished"),
    hasMore: z.boolean(),
  })
  .meta({ id: "Jobs" });

/** The query of `GET /api/v1/queues/payload`. */
export const jobQuerySchema = z.strictObject({ queue, job: jobName });

/** The query of `GET /api/v1/queues/job`. */
export const jobDetailsQuerySchema = jobQuerySchema.extend({
  log: z
    .enum(["end", "whole"])
    .default("end")
    .describe(`end: the last ${logLinesMax} lines, each cut with an ellipsis after ${payloadPreviewBytes} bytes`),
});

/** `GET /api/v1/queues/job`. */
export const jobDetailsSchema = jobSchema
  .extend({
    log: z.array(z.string()).describe("oldest first"),
    isLogCut: z.boolean().describe("log=whole has more"),
    logLines: count.describe("number of all lines"),
    options: z.record(z.string(), z.unknown()).optional().describe("of queue.add, or BullMQ's for one of its jobs"),
    headers: z.record(z.string(), z.string()).optional(),
    stack: z.string().nullable().optional().describe("of the error"),
  })
  .meta({ id: "JobDetails" });

/** `GET /api/v1/queues/payload`. */
export const jobPayloadSchema = z
  .object({
    text: z.string().nullable().describe("the whole payload, if it is UTF-8"),
    base64: z.string().nullable().describe("the whole payload otherwise"),
    sha256: z.string().describe("of the payload's bytes, in hexadecimal"),
  })
  .meta({ id: "JobPayload" });

/** The query of `GET /api/v1/queues/history`. */
export const queueHistoryQuerySchema = z.strictObject({
  queue,
  range: z.enum(["5m", "1h"]).default("5m").describe("in steps of 5 seconds, or of a minute"),
});

/** `GET /api/v1/queues/history`. */
export const queueHistorySchema = z
  .object({
    at: time,
    stepMs: milliseconds,
    steps: z
      .array(
        z.object({
          at: time.describe("when the step begins"),
          waiting: count.describe("at its end"),
          delayed: count.describe("at its end"),
          completed: count.describe("jobs that were completed during it"),
          failed: count.describe("jobs whose last attempt failed during it"),
        }),
      )
      .describe("oldest first; steps of which nothing is known are left out"),
    failovers: z.array(z.object({ at: time, leader: peerRefSchema })).describe("each change of the leader"),
  })
  .meta({ id: "QueueHistory" });

/** The query of `GET /api/v1/queues/schedules`. */
export const schedulesQuerySchema = z.strictObject({
  queue,
  limit: failedJobsQuerySchema.shape.limit.describe("schedules on a page"),
  offset: failedJobsQuerySchema.shape.offset.describe("schedules to skip"),
});

/** `GET /api/v1/queues/schedules`. */
export const schedulesSchema = z
  .object({
    total: count,
    schedules: z
      .array(
        z.object({
          name: z.string(),
          everyMs: milliseconds.nullable(),
          cron: z.string().nullable(),
          timeZone: z.string().nullable(),
          nextAt: time,
        }),
      )
      .describe("sorted by name; a pattern of BullMQ without timeZone follows its workers' local time"),
  })
  .meta({ id: "Schedules" });

/** `POST /api/v1/queues/purge`. */
export const purgeRequestSchema = z
  .strictObject({
    queue,
    state,
    olderThanMs: count.exactOptional().describe("only jobs that finished, or else were added, at least this long ago"),
    limit: z.int().min(1).exactOptional().describe("at most this many jobs"),
  })
  .meta({ id: "PurgeRequest" });

/** The response to {@link purgeRequestSchema}. */
export const purgedJobsSchema = z.object({ removed: count }).meta({ id: "PurgedJobs" });

/** `POST /api/v1/queues/delete`. */
export const deleteQueueRequestSchema = z
  .strictObject({ queue, confirm: z.string().describe("the name of the queue again") })
  .refine((body) => body.confirm === body.queue, { path: ["confirm"], error: "must repeat the name of the queue" })
  .meta({ id: "DeleteQueueRequest" });

/** The response to {@link deleteQueueRequestSchema}. */
export const deletedQueueSchema = z
  .object({ isGone: z.boolean().describe("false if it stays, empty, because it is open or a replica is down") })
  .meta({ id: "DeletedQueue" });

/** The response of `POST /api/v1/queues/retry-all`. */
export const retriedJobsSchema = z.object({ changed: count }).meta({ id: "RetriedJobs" });

/** `POST /api/v1/queues/pause`, `resume` and `retry-all`. */
export const queueRequestSchema = z.strictObject({ queue }).meta({ id: "QueueRequest" });

/** `POST /api/v1/queues/schedules/run` and `remove`. */
export const scheduleRequestSchema = z
  .strictObject({ queue, schedule: z.string().min(1).describe("name of the schedule") })
  .meta({ id: "ScheduleRequest" });

/** `POST /api/v1/queues/update`. */
export const updateJobRequestSchema = z
  .strictObject({
    queue,
    job: jobName,
    text: z.string().optional(),
    base64: z.base64().optional(),
    ifSha256: z
      .string()
      .regex(/^[0-9a-f]{64}$/, "must be 64 hexadecimal digits in lower case")
      .optional()
      .describe("replace only a payload with this SHA-256, and otherwise fail with the code `changed`"),
  })
  .refine(({ text, base64 }) => (text === undefined) !== (base64 === undefined), "needs either text or base64")
  .meta({ id: "UpdateJobRequest" });

/** `POST /api/v1/queues/retry`, `promote` and `remove`. */
export const jobsRequestSchema = z
  .strictObject({ queue, ids: z.array(jobName).min(1).max(1_000) })
  .meta({ id: "JobsRequest" });

/** The response to {@link jobsRequestSchema}. */
export const changedJobsSchema = z
  .object({
    changed: count,
    missing: z.array(z.string()).describe("ids for which there was nothing to do"),
    running: count
      .optional()
      .describe("of remove: the jobs that were running. Their signals fire, and their handlers go on"),
  })
  .meta({ id: "ChangedJobs" });

/** `POST /api/v1/queues/add`. The options are those of `queue.add`, which checks their ranges. */
export const addJobRequestSchema = z
  .strictObject({
    queue,
    text: z.string().optional(),
    base64: z.base64().optional(),
    key: z.string().optional(),
    name: z.string().optional().describe("makes it a BullMQ job with this name; the payload must be JSON"),
    delayMs: milliseconds.optional(),
    priority: z.int32().optional().describe("the lowest number starts first"),
    dedupeKey: z.string().optional(),
    group: z.string().optional().describe("it runs only after the earlier jobs of this group have finished"),
    attempts: z.int().min(1).optional(),
    backoff: z.strictObject({ initialMs: milliseconds.optional(), maxMs: milliseconds.optional() }).optional(),
    timeoutMs: milliseconds.optional().describe("timeout of each attempt"),
    headers: z.record(z.string(), z.string()).optional(),
  })
  .refine(({ text, base64 }) => (text === undefined) !== (base64 === undefined), "needs either text or base64")
  .meta({ id: "AddJobRequest" });

/** The response to {@link addJobRequestSchema}. */
export const addedJobSchema = z
  .object({
    id: z.string(),
    isDuplicate: z
      .literal(true)
      .optional()
      .describe("the key or dedupeKey was taken, so nothing was added: the id is that of its holder"),
  })
  .meta({ id: "AddedJob" });

/** See {@link queueStatusSchema}. */
export type QueueStatusAnswer = z.infer<typeof queueStatusSchema>;
/** See {@link replicationSchema}. */
export type ReplicationAnswer = z.infer<typeof replicationSchema>;
/** See {@link queueSchema}. */
export type QueueAnswer = z.infer<typeof queueSchema>;
/** See {@link queuesSchema}. */
export type QueuesAnswer = z.infer<typeof queuesSchema>;
/** See {@link failedJobSchema}. */
export type FailedJobAnswer = z.infer<typeof failedJobSchema>;
/** See {@link changedJobsSchema}. */
export type ChangedJobsAnswer = z.infer<typeof changedJobsSchema>;
/** See {@link jobSchema}. */
export type JobAnswer = z.infer<typeof jobSchema>;
/** See {@link jobDetailsSchema}. */
export type JobDetailsAnswer = z.infer<typeof jobDetailsSchema>;
/** See {@link schedulesSchema}. */
export type SchedulesAnswer = z.infer<typeof schedulesSchema>;
/** See {@link purgedJobsSchema}. */
export type PurgedJobsAnswer = z.infer<typeof purgedJobsSchema>;
/** See {@link jobsSchema}. */
export type JobsAnswer = z.infer<typeof jobsSchema>;
/** See {@link jobPayloadSchema}. */
export type JobPayloadAnswer = z.infer<typeof jobPayloadSchema>;
/** See {@link queueHistorySchema}. */
export type QueueHistoryAnswer = z.infer<typeof queueHistorySchema>;
/** See {@link addJobRequestSchema}. */
export type AddJobRequest = z.infer<typeof addJobRequestSchema>;
/** See {@link addedJobSchema}. */
export type AddedJobAnswer = z.infer<typeof addedJobSchema>;
/** See {@link deletedQueueSchema}. */
export type DeletedQueueAnswer = z.infer<typeof deletedQueueSchema>;
/** See {@link retriedJobsSchema}. */
export type RetriedJobsAnswer = z.infer<typeof retriedJobsSchema>;
