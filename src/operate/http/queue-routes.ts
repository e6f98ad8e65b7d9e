/** The routes for durable queues. A queue's name may be any string, such as `..`, so it is never part of a path. */

import { deleteQueue, type JobInfo, type Queue } from "../../durable/queue/index.ts";
import { createMissingQueue, replacePayload, retryAllFailed } from "../../durable/queue-admin/actions.ts";
import { jobWithOptions, schedulesWithTiming } from "../../durable/queue-admin/details.ts";
import { addJob, listRange, logTail, stateOf } from "../../durable/queue-admin/pages.ts";
import { withQueue } from "../../durable/queue-admin/survey.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { onPeer, waitMs } from "./leader-calls.ts";
import { failedJobOf, jobAnswerOf, jobPage, payloadAnswerOf, peerRefsOf, shortened } from "./queue-jobs.ts";
import { RequestFailure } from "./request-failure.ts";
import { get, post, type Route, type RouteServices } from "./route.ts";
import * as schemas from "./schemas.ts";

const kinds = ["peer", "network"] as const;

const summaries = {
  retry: "Gives failed jobs all their attempts again.",
  promote: "Makes delayed or waiting jobs the next of their priority to start.",
  remove: "Deletes jobs in any state.",
  pause: "Stops giving the jobs of a queue to workers.",
  resume: "Resumes a paused queue.",
} as const;

const tooLate = {
  changed: "the payload has changed since it was read",
  running: "this job is already running, with its old payload",
  completed: "this job has already run",
} as const;

/** The queue routes. They work on any peer of the network, whether or not it has opened the queue. */
export const queueRoutes: readonly Route[] = [
  get("/api/v1/queues", {
    kinds,
    summary: "The durable queues of the whole network: depth, oldest job, throughput and replicas.",
    description:
      "It lists up to 500 queues, and is cached for about 2 s. A trouble is listed once it has lasted 4 to 6 s. A first request takes 4 s longer if it must confirm one itself, such as a missing leader or voter.",
    answer: schemas.queuesSchema,
    run: ({ services }) => onPeer(services, (pages) => services.queues.read(pages)),
  }),
  get("/api/v1/queues/failed", {
    kinds,
    summary: "The failed jobs of a queue; in pages.",
    description: "Later pages cost more, so use `/api/v1/queues/jobs` for long lists.",
    query: schemas.failedJobsQuerySchema,
    answer: schemas.failedJobsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, (queue) => jobPage(queue.failed({ waitMs }), query, failedJobOf)),
  }),
  get("/api/v1/queues/jobs", {
    kinds,
    summary: "The jobs of a queue in one state, and their number; in pages.",
    description: "Payloads are shortened. `/api/v1/queues/payload` has a whole one.",
    query: schemas.jobsQuerySchema,
    answer: schemas.jobsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, async (queue, peer): Promise<schemas.JobsAnswer> => {
        const { state, offset, limit, order } = query;
        const peerRefOf = peerRefsOf(peer);
        const jobs: schemas.JobAnswer[] = [];
        for await (const job of listRange(peer, queue, state, { offset, limit, isReversed: order === "desc", waitMs }))
          jobs.push(jobAnswerOf(job, peerRefOf));
        const total = await queue.count(state, { waitMs });
        return { total, jobs, hasMore: offset + limit < total };
      }),
  }),
  get("/api/v1/queues/job", {
    kinds,
    summary: "One job by its key or id, with its options, headers, error, stack, progress, result and log.",
    query: schemas.jobDetailsQuerySchema,
    answer: schemas.jobDetailsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, async (queue, peer) => {
        const found = await jobWithOptions(peer, queue, query.job, { waitMs });
        if (found === undefined) throw noJob(query.job);
        const { job, options } = found;
        const isWhole = query.log === "whole";
        const count = isWhole ? Number.MAX_SAFE_INTEGER : schemas.logLinesMax;
        const { lines, total } = await logTail(peer, queue, job.id, { count, waitMs });
        const log = isWhole ? lines : lines.map(shortened);
        return {
          ...jobAnswerOf(job, peerRefsOf(peer), (whole) => whole),
          options,
          headers: job.headers,
          stack: job.stack ?? null,
          log,
          isLogCut: log.length < total || log.some((line, at) => line !== lines[at]),
          logLines: total,
        };
      }),
  }),
  get("/api/v1/queues/payload", {
    kinds,
    summary: "The whole payload of one job.",
    query: schemas.jobQuerySchema,
    answer: schemas.jobPayloadSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, async (queue) => payloadAnswerOf(await jobIn(queue, query.job))),
  }),
  get("/api/v1/queues/history", {
    kinds,
    summary: "The recent backlog, throughput and failovers of a queue.",
    query: schemas.queueHistoryQuerySchema,
    answer: schemas.queueHistorySchema,
    run: ({ services, query }) => onPeer(services, (pages) => services.queues.history(pages, query.queue, query.range)),
  }),
  get("/api/v1/queues/schedules", {
    kinds,
    summary: "The schedules of a queue, with their next runs; in pages.",
    query: schemas.schedulesQuerySchema,
    answer: schemas.schedulesSchema,
    async run({ services, query }) {
      const all = await onQueue(services, query.queue, (queue, peer) => schedulesWithTiming(peer, queue, { waitMs }));
      const schedules = all
        .slice(query.offset, query.offset + query.limit)
        .map(({ everyMs = null, cron = null, timeZone = null, ...rest }) => ({ ...rest, everyMs, cron, timeZone }));
      return { total: all.length, schedules };
    },
  }),
  post("/api/v1/queues/schedules/run", {
    kinds,
    summary: "Adds an extra run of a schedule, and leaves its times as they are.",
    body: schemas.scheduleRequestSchema,
    answer: schemas.addedJobSchema,
    async run({ services, body: { queue: name, schedule } }) {
      const id = await change(services, name, (queue) => queue.runSchedule(schedule, { waitMs }));
      if (id === undefined) throw noSchedule(schedule);
      return { id };
    },
  }),
  post("/api/v1/queues/schedules/remove", {
    kinds,
    summary: "Deletes a schedule, and its next run unless that is due.",
    body: schemas.scheduleRequestSchema,
    answer: schemas.doneSchema,
    async run({ services, body: { queue: name, schedule } }) {
      if (!(await change(services, name, (queue) => queue.unschedule(schedule, { waitMs }))))
        throw noSchedule(schedule);
      return { done: true };
    },
  }),
  post("/api/v1/queues/update", {
    kinds,
    summary: "Replaces the payload of a job, for the attempts that start from now on.",
    description: "It answers 409 if the job is running or completed, because it would show a payload that never ran.",
    body: schemas.updateJobRequestSchema,
    answer: schemas.doneSchema,
    async run({ services, body: { queue: name, job, text, base64, ifSha256 } }) {
      const payload = text ?? Buffer.from(base64 ?? "", "base64");
      const outcome = await change(services, name, (queue, peer) =>
        replacePayload(peer, queue, job, payload, ifSha256, { waitMs }),
      );
      if (outcome === "missing") throw noJob(job);
      if (outcome !== "replaced") throw new RequestFailure(409, outcome, tooLate[outcome]);
      return { done: true };
    },
  }),
  post("/api/v1/queues/purge", {
    kinds,
    summary: "Deletes the jobs in one state, apart from the next runs of schedules.",
    body: schemas.purgeRequestSchema,
    answer: schemas.purgedJobsSchema,
    async run({ services, body: { queue: name, state, ...options } }) {
      return { removed: await change(services, name, (queue) => queue.purge(state, { ...options, waitMs })) };
    },
  }),
  post("/api/v1/queues/retry-all", {
    kinds,
    summary: "Gives all failed jobs their attempts again.",
    body: schemas.queueRequestSchema,
    answer: schemas.retriedJobsSchema,
    async run({ services, body }) {
      return { changed: await change(services, body.queue, (queue) => retryAllFailed(queue, waitMs)) };
    },
  }),
  post("/api/v1/queues/delete", {
    kinds,
    summary: "Deletes a queue without workers, with all its jobs, schedules and settings.",
    description: "It answers 503 with the code `busy` if the queue has workers.",
    body: schemas.deleteQueueRequestSchema,
    answer: schemas.deletedQueueSchema,
    run: ({ services, body }) =>
      onPeer(services, ({ peer }) => deleteQueue(peer, body.queue, { waitMs })).finally(() =>
        services.queues.invalidate(),
      ),
  }),
  post("/api/v1/queues/add", {
    kinds,
    summary: "Adds a job. Answers when enough replicas have it.",
    description: "A peer with a data directory creates the queue if no replica stores it yet.",
    body: schemas.addJobRequestSchema,
    answer: schemas.addedJobSchema,
    async run({ services, body: { queue: name, text, base64, ...options } }) {
      const payload = text ?? Buffer.from(base64 ?? "", "base64");
      const add = (queue: Queue, peer: Peer) => addJob(peer, queue, payload, { ...options, waitMs });
      const created = await onPeer(services, ({ peer }) => createMissingQueue(peer, name, waitMs));
      try {
        await onPeer(services, async () => created?.status({ waitMs }));
        const { id, isDuplicate } = await change(services, name, add);
        return isDuplicate ? { id, isDuplicate } : { id };
      } finally {
        await created?.close();
      }
    },
  }),
  ...(["retry", "promote", "remove"] as const).map((action) =>
    post(`/api/v1/queues/${action}`, {
      kinds,
      summary: summaries[action],
      body: schemas.jobsRequestSchema,
      answer: schemas.changedJobsSchema,
      run: ({ services, body }) =>
        change(services, body.queue, async (queue, peer): Promise<schemas.ChangedJobsAnswer> => {
          const ids = [...new Set(body.ids)];
          // The caller may have seen these jobs before they started, and must learn that a removal stops no handler.
          const states =
            action === "remove" ? await Promise.all(ids.map((id) => stateOf(peer, queue, id, { waitMs }))) : [];
          const found = await Promise.all(ids.map((id) => queue[action](id, { waitMs })));
          const missing = ids.filter((_id, index) => !found[index]);
          const running = states.filter((state, index) => state === "running" && found[index]).length;
          return { changed: ids.length - missing.length, missing, ...(running > 0 && { running }) };
        }),
    }),
  ),
  ...(["pause", "resume"] as const).map((action) =>
    post(`/api/v1/queues/${action}`, {
      kinds,
      summary: summaries[action],
      body: schemas.queueRequestSchema,
      answer: schemas.doneSchema,
      async run({ services, body }) {
        await change(services, body.queue, (queue) => queue[action]({ waitMs }));
        return { done: true };
      },
    }),
  ),
];

function noJob(job: string): RequestFailure {
  return new RequestFailure(404, "no-job", `there is no job with the key or id ${JSON.stringify(job)}`);
}

function noSchedule(name: string): RequestFailure {
  return new RequestFailure(404, "no-schedule", `there is no schedule ${JSON.stringify(name)}`);
}

async function jobIn(queue: Queue, keyOrId: string): Promise<JobInfo> {
  const job = await queue.get(keyOrId, { waitMs });
  if (job === undefined) throw noJob(keyOrId);
  return job;
}

function onQueue<Result>(
  services: RouteServices,
  name: string,
  use: (queue: Queue, peer: Peer) => Promise<Result>,
): Promise<Result> {
  return onPeer(services, ({ peer }) => withQueue(peer, name, waitMs, (queue) => use(queue, peer)));
}

function change<Result>(
  services: RouteServices,
  name: string,
  use: (queue: Queue, peer: Peer) => Promise<Result>,
): Promise<Result> {
  return onQueue(services, name, use).finally(() => services.queues.invalidate());
}
