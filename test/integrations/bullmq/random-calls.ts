/**
 * Runs the same seeded calls on Redis and on Hearsay, and compares each result, the whole queue after each call, and
 * the events. Jobs are fetched by hand, and delays last for hours or have passed, so nothing depends on timing.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Job, QueueEventsProducer, UnrecoverableError } from "bullmq";
import { expect, test } from "vitest";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { hasRedisServer, startRedisServer } from "../redis/redis-server.ts";
import { bullOn, bullPeers } from "./world.ts";

const hourMs = 3_600_000;
const states = ["waiting", "prioritized", "delayed", "active", "completed", "failed"] as const;
const callsPerSeed = 120;
const timeFields = new Set(["timestamp", "processedOn", "finishedOn"]);

/** Makes the calls of one random seed, and returns all that an application could see. */
async function transcript(bull: ReturnType<typeof bullOn>, randomSeed: number) {
  const name = "mail";
  const random = seededRandom(randomSeed);
  const pick = <Item>(...items: Item[]) => items[random.below(items.length)]!;
  const maybe = (value: object) => (random.below(4) === 0 ? value : {});
  const queue = bull.queue(name);
  const listener = bull.events(name);
  const worker = bull.worker(null, { name: "hand", lockDuration: hourMs }, name);
  const producer = new QueueEventsProducer(name, queue.opts, () => queue.getBackend());
  const events: [string, Record<string, unknown>][] = [];
  const marks = new Set<string>();
  listener.on("mark", ({ text }) => marks.add(text));
  const flushEvents = (text: string) =>
    expect.poll(() => producer.publishEvent({ eventName: "mark", text }).then(() => marks.has(text))).toBe(true);
  await flushEvents("start");
  for (const type of "added waiting delayed active progress completed failed retries-exhausted removed duplicated deduplicated paused resumed cleaned drained".split(
    " ",
  ))
    listener.on(type, (fields) => events.push([type, type === "drained" ? {} : fields]));

  /** Generated IDs differ, so they are numbered in the order in which they appear. */
  const ids: string[] = [];
  const alias = (id: string) =>
    /^(own|repeat)/.test(id) ? id : `job${ids.includes(id) ? ids.indexOf(id) : ids.push(id) - 1}`;
  const jobs: Job[] = [];
  const held: Job[] = [];
  let step = 0;

  function plain(value: unknown): unknown {
    const text = JSON.stringify(value ?? null, (field, one) => {
      if (one === null || field === "token") return undefined;
      if (timeFields.has(field)) return typeof one;
      return field === "delay" ? Math.round(one / hourMs) : one;
    });
    return text && JSON.parse(text);
  }
  const view = (job?: Job) => job && plain({ ...job.toJSON(), id: alias(job.id!) });
  const newJob = () => ({
    name: pick("a", "b"),
    data: pick({ step, text: 'é "\u{1f600}"' }, step, [null]),
    opts: {
      ...maybe({ jobId: pick("own-a", "own-b") }),
      ...maybe({ delay: pick(1, 2, 3) * hourMs }),
      ...pick({}, {}, { priority: pick(1, 2, 3) }, { lifo: true }),
      ...maybe({ attempts: 2, ...pick({}, { backoff: 4 * hourMs }) }),
      ...maybe({ removeOnComplete: pick(true, 1, { count: 2, age: 3_600 }), removeOnFail: pick(true, 1, false) }),
      ...maybe({ keepLogs: 2 }),
      ...maybe({
        deduplication: pick(
          { id: "plain" },
          { id: "ttl", ttl: hourMs },
          { id: "last", keepLastIfActive: true },
          { id: "debounce", ttl: hourMs, extend: true, replace: true },
        ),
      }),
    },
  });
  const failure = () =>
    Object.assign(pick(new Error("down"), new UnrecoverableError("bad")), { stack: `stack ${step}` });
  /** Picks a recently added job, and reads it again. A removed job is returned as it was added. */
  const some = async () => {
    const job = pick(...jobs.slice(-8));
    return (await queue.getJob(job.id!)) ?? job;
  };
  const add = async () => {
    const { name, data, opts } = newJob();
    jobs.push(await queue.add(name, data, opts));
    return view(jobs.at(-1));
  };
  const fetch = async () => {
    const job = await worker.getNextJob(`token${step}`, { block: false });
    if (job) held.push(job);
    return view(job);
  };
  const end = (how: (job: Job) => Promise<unknown>) => async () =>
    held.length === 0 ? fetch() : void (await how(held.splice(random.below(held.length), 1)[0]!));
  const complete = end((job) => job.moveToCompleted(pick(undefined, 0, { ok: step }), job.token!, false));
  const fail = end((job) => job.moveToFailed(failure(), job.token!, false));
  const common = { add, fetch, complete, fail };
  const rare = {
    bulk: async () => (await queue.addBulk([newJob(), newJob()])).map(view),
    async overdue() {
      const deduplication = { id: `due${step}`, replace: true, keepLastIfActive: true };
      const older = await queue.add("older", step, { delay: 5, deduplication });
      await sleep(20);
      const seen: unknown[] = [await older.getState(), await queue.getDelayedCount()];
      jobs.push(await queue.add("newer", step, { delay: 5, deduplication }));
      await sleep(20);
      if (pick(true, false)) await jobs.at(-1)!.changeDelay(8 * hourMs);
      return [...seen, await older.getState(), pick(true, false) && (await fetch()), await jobs.at(-1)!.getState()];
    },
    async largeBulk() {
      const data = "x".repeat(100_000);
      const added = await queue.addBulk(Array.from({ length: 6 }, () => ({ ...newJob(), data })));
      const result = [added.map(({ id }) => alias(id!)), await queue.getJobCounts()];
      for (const job of added) if ((await queue.getJob(job.id!))?.data === data) await queue.remove(job.id!);
      return result;
    },
    postpone: end((job) => job.moveToDelayed(Date.now() + 5 * hourMs, job.token)),
    wrongToken: async () => (await some()).moveToCompleted(1, "wrong", false),
    extend: async () => held[0]?.extendLock(pick(held[0].token!, "wrong"), hourMs),
    remove: async () => queue.remove((await some()).id!),
    promote: async () => (await some()).promote(),
    changeDelay: async () => (await some()).changeDelay(pick(6, 7) * hourMs),
    changePriority: async () => {
      const job = await some();
      return job.changePriority(job.opts.lifo ? { lifo: true } : { priority: pick(0, 1, 2) });
    },
    retry: async () =>
      (await some()).retry(pick("failed", "completed"), maybe({ resetAttemptsMade: true, resetAttemptsStarted: true })),
    updateData: async () => (await some()).updateData({ changed: `ü${step}` }),
    progress: async () => (await some()).updateProgress(pick(step, { step }, "half")),
    async log() {
      const job = await some();
      const counts = [await job.log(`line ${step}`), await job.log("")];
      if (pick(true, false)) await job.clearLogs(pick(0, 1, 3));
      return [counts, await queue.getJobLogs(job.id!, pick(0, 1), pick(-1, 1), pick(true, false))];
    },
    state: async () => (await some()).getState(),
    range: async () =>
      (await queue.getRanges([pick(...states)], pick(0, 1), pick(-1, 0, 2), pick(true, false))).map(alias),
    counts: async () => [
      await queue.getJobCounts(),
      await queue.getCountsPerPriority([0, 1, 2]),
      await queue.isMaxed(),
      await queue.getMeta(),
    ],
    clean: async () => (await queue.clean(pick(0, 0, hourMs), 0, pick(...states))).map(alias),
    drain: () => queue.drain(pick(true, false)),
    pause: async () => {
      await queue.pause();
      return [await queue.isPaused(), await fetch(), await queue.resume()];
    },
    concurrency: () => (pick(true, false) ? queue.setGlobalConcurrency(2) : queue.removeGlobalConcurrency()),
    async dedupeKey() {
      const id = pick("plain", "ttl", "debounce");
      const holder = await queue.getDeduplicationJobId(id);
      return [holder && alias(holder), await queue.removeDeduplicationKey(id)];
    },
    async scheduler() {
      const month = pick(1, 2);
      const repeat = {
        pattern: `0 0 1 ${month} *`,
        tz: "Asia/Tokyo",
        startDate: Date.UTC(new Date().getUTCFullYear() + 2, 5),
      };
      const result = pick(true, true, false)
        ? (await queue.upsertJobScheduler(`s${month}`, repeat, { data: { step }, opts: { attempts: 3 } })).id
        : await queue.removeJobScheduler(`s${month}`);
      const page = await queue.getJobSchedulers(pick(0, 1), pick(-1, 0), pick(true, false));
      return [result, page, await queue.getJobSchedulersCount()];
    },
  };

  const steps = [];
  for (; step < callsPerSeed; step++) {
    const [call, run] = step < 3 ? ["add", add] : pick(...Object.entries(pick(common, rare)));
    const result = await run().then(plain, ({ code, message }) => ({
      code,
      message: message.replace(/(?<=[Jj]ob )\S*[^\s.]/, alias),
    }));
    // Scheduled runs are compared only by ID and data, because their delay depends on when the test runs.
    const all = await Promise.all(states.map((state) => queue.getJobs([state], 0, -1, true)));
    steps.push({
      step,
      call,
      result,
      jobs: all.map((list) => list.map((job) => (job.repeatJobKey ? [job.id, job.data] : view(job)))),
    });
    // Redis orders the jobs that finish in one millisecond by their IDs.
    await sleep(2);
  }
  await flushEvents("end");
  // A dropped duplicate has no job, so there is nothing to compare its ID with.
  const byJob = {};
  for (const [type, { jobId, delay, deduplicatedJobId, ...fields }] of events) {
    const key = jobId === undefined ? "queue" : alias(jobId as string);
    byJob[key] = [...(byJob[key] ?? []), { type, ...fields, has: [typeof delay, typeof deduplicatedJobId] }];
  }
  await Promise.all([worker.close(true), listener.close(), queue.close()]);
  return { steps, events: byJob };
}

/** Declares a test for each random seed from `first` to `last`. */
export function testRandomCalls(first: number, last: number): void {
  const randomSeeds = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  test.runIf(hasRedisServer).each(randomSeeds)(
    "BullMQ gives the same results and events on Hearsay as on Redis (random seed %i)",
    async (randomSeed) => {
      const redis = bullOn(undefined, { host: "127.0.0.1", port: (await startRedisServer()).port });
      const [client, ...replicas] = await bullPeers({}, { store: true }, { store: true });
      for (const replica of replicas) replica.queue();
      const [expected, actual] = await Promise.all([transcript(redis, randomSeed), transcript(client, randomSeed)]);
      for (const [index, step] of actual.steps.entries()) expect(step, step.call).toEqual(expected.steps[index]);
      expect(actual.events).toEqual(expected.events);
      expect(client.errors).toEqual([]);
    },
  );
}
