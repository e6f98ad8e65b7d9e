/** The routes for durable queues. A queue's name may be any string, such as `..`, so it is never part of a path. */
import { HearsayError, type HearsayErrorCode } from "../api/errors.js";
import type { Peer } from "../api/peer.js";
import { logTail } from "../observe/queue-pages.js";
import { withQueue } from "../observe/queue-survey.js";
import type { Queue } from "../queue/index.js";
import { failedJobOf, jobAnswerOf, jobPage, shortened } from "./queue-jobs.js";
import { type FailureStatus, RequestFailure } from "./request-failure.js";
import { get, post, type Route, type RouteServices } from "./route.js";
import * as schemas from "./schemas.js";
import type { PeerPages } from "./subject.js";

const kinds = ["peer", "network"] as const;
/** Long enough for a failover, and shorter than the dashboard waits for a response. */
const waitMs = 8_000;

/** All other errors of a queue are temporary. */
const statuses: Readonly<Partial<Record<HearsayErrorCode, FailureStatus>>> = {
  "bad-option": 400,
  "bad-payload": 400,
  "bad-topic": 400,
  "no-responder": 404,
  "too-large": 413,
};

const summaries = {
  retry: "Gives failed jobs all their attempts again.",
  remove: "Deletes jobs in any state.",
  pause: "Stops giving the jobs of a queue to workers.",
  resume: "Resumes a paused queue.",
} as const;

/** They work on any peer of the network, whether or not it has opened the queue. */
export const queueRoutes: readonly Route[] = [
  get("/api/v1/queues", {
    kinds,
    summary: "The durable queues of the whole network: depth, oldest job, throughput and replicas.",
    answer: schemas.queuesSchema,
    run: ({ services }) => onPeer(services, (pages) => services.queues.read(pages)),
  }),
  get("/api/v1/queues/failed", {
    kinds,
    summary: "The failed jobs of a queue; in pages.",
    query: schemas.failedJobsQuerySchema,
    answer: schemas.failedJobsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, (queue) => jobPage(queue.failed({ waitMs }), query, failedJobOf)),
  }),
  get("/api/v1/queues/jobs", {
    kinds,
    summary: "The jobs of a queue in one state, and their number; in pages.",
    query: schemas.jobsQuerySchema,
    answer: schemas.jobsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, async (queue) => ({
        total: await queue.count(query.state, { waitMs }),
        ...(await jobPage(queue.list(query.state, { waitMs }), query, jobAnswerOf)),
      })),
  }),
  get("/api/v1/queues/job", {
    kinds,
    summary: "One job by its key or id, with its progress, result and the end of its log.",
    query: schemas.jobQuerySchema,
    answer: schemas.jobDetailsSchema,
    run: ({ services, query }) =>
      onQueue(services, query.queue, async (queue, peer) => {
        const job = await queue.get(query.job, { waitMs });
        if (job === undefined)
          throw new RequestFailure(404, "no-job", `there is no job with the key or id ${JSON.stringify(query.job)}`);
        const { lines, total } = await logTail(peer, queue, job.id, { count: schemas.logLinesMax, waitMs });
        return { ...jobAnswerOf(job), log: lines.map(shortened), logLines: total };
      }),
  }),
  get("/api/v1/queues/schedules", {
    kinds,
    summary: "The schedules of a queue, with their next runs; in pages.",
    query: schemas.schedulesQuerySchema,
    answer: schemas.schedulesSchema,
    async run({ services, query }) {
      const all = await onQueue(services, query.queue, (queue) => queue.schedules({ waitMs }));
      const schedules = all
        .slice(query.offset, query.offset + query.limit)
        .map(({ everyMs = null, cron = null, timeZone = null, ...rest }) => ({ ...rest, everyMs, cron, timeZone }));
      return { total: all.length, schedules };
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
  post("/api/v1/queues/add", {
    kinds,
    summary: "Adds a job. Answers when enough replicas have it.",
    body: schemas.addJobRequestSchema,
    answer: schemas.addedJobSchema,
    async run({ services, body: { queue: name, text, base64, ...options } }) {
      const payload = text ?? Buffer.from(base64 ?? "", "base64");
      return { id: await change(services, name, (queue) => queue.add(payload, { ...options, waitMs })) };
    },
  }),
  ...(["retry", "remove"] as const).map((action) =>
    post(`/api/v1/queues/${action}`, {
      kinds,
      summary: summaries[action],
      body: schemas.jobsRequestSchema,
      answer: schemas.changedJobsSchema,
      run: ({ services, body }) =>
        change(services, body.queue, async (queue): Promise<schemas.ChangedJobsAnswer> => {
          const ids = [...new Set(body.ids)];
          const found = await Promise.all(ids.map((id) => queue[action](id, { waitMs })));
          const missing = ids.filter((_id, index) => !found[index]);
          return { changed: ids.length - missing.length, missing };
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

async function onPeer<Result>({ subject }: RouteServices, use: (pages: PeerPages) => Promise<Result>): Promise<Result> {
  const [pages] = subject.peers();
  if (pages === undefined) throw new RequestFailure(404, "nobody", "no native peer is running here");
  try {
    return await use(pages);
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    throw new RequestFailure(statuses[error.code] ?? 503, error.code, error.message);
  }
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
  use: (queue: Queue) => Promise<Result>,
): Promise<Result> {
  return onQueue(services, name, use).finally(() => services.queues.invalidate());
}
