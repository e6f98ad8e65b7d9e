/** Real workers, and the loss of one. */
import { setTimeout as sleep } from "node:timers/promises";
import { DelayedError, type Job, RateLimitError, UnrecoverableError, type WorkerOptions } from "bullmq";
import { hourMs } from "../clock.ts";
import { type Data, type JobView, type Side, viewOf } from "../side.ts";

/** The token of the jobs that a program fetches by hand. */
export const token = "token";

/** A processor. It calls `stop` if the worker won't find out by itself that no further job can start. */
type Behavior = (side: Side, job: Job<Data, unknown>, stop: () => void) => Promise<unknown>;

/** An error with a fixed stack, which BullMQ stores. */
export function failure(message: string, isFinal: boolean): Error {
  return Object.assign(new (isFinal ? UnrecoverableError : Error)(message), { stack: `stack of ${message}` });
}

/** Does what the job's data says. That depends only on the job, and on how often this side has started it. */
export const followData: Behavior = async (side, job, stop) => {
  const { does, n } = job.data;
  const starts = (side.starts.get(n) ?? 0) + 1;
  side.starts.set(n, starts);
  // Redis orders the jobs that finish in one millisecond by their IDs.
  await sleep(2);
  if (does === "throw" || (does === "throwOnce" && starts === 1)) throw failure(`down ${starts}`, false);
  if (does === "giveUp") throw failure("bad", true);
  if (does === "postpone" && starts === 1) {
    await job.moveToDelayed(Date.now() + 4 * hourMs, job.token);
    throw new DelayedError();
  }
  if (does === "limit" && starts === 1) {
    await side.queue.rateLimit(3 * hourMs);
    stop();
    throw new RateLimitError();
  }
  if (does === "report") {
    await job.updateProgress({ starts });
    await job.log("ran");
    await job.updateData({ ...job.data, starts });
  }
  return (n ?? 0) % 3 === 0 ? undefined : { n };
};

/** Runs a worker until it finds no job. @returns the jobs as its processor has got them */
export async function workOff(side: Side, options: Partial<WorkerOptions>, behave: Behavior): Promise<JobView[]> {
  const seen: JobView[] = [];
  let stop = (): void => {};
  const stopped = new Promise<void>((resolve) => {
    stop = resolve;
  });
  const processor = (job: Job<Data, unknown>): Promise<unknown> => {
    seen.push(viewOf(job));
    return behave(side, job, stop);
  };
  const worker = side.worker(processor, { ...options, autorun: false, maximumRateLimitDelay: 5 }).on("drained", stop);
  await worker.waitUntilReady();
  worker.run().catch(side.onError);
  await stopped;
  await worker.close();
  return seen;
}

/** Starts the next job, if there is one. */
export async function fetchByHand({ hand }: Side): Promise<Job<Data, unknown> | undefined> {
  const job = await hand.getNextJob(token, { block: false });
  // A worker remembers a rate limit, and would not ask the backend again.
  Object.assign(hand, { limitUntil: 0 });
  return job;
}

/** Lets the lock of a job that was fetched by hand expire, as if its worker had been killed. */
export async function expireLock(job: Job<Data, unknown>): Promise<void> {
  await job.extendLock(token, 1);
  await sleep(5);
}

/** Takes away the active jobs whose locks have expired. Redis marks such a job in one check, and moves it in the next. */
export async function checkStalled({ hand }: Side): Promise<void> {
  for (let checks = 0; checks < 2; checks++) {
    await sleep(5);
    await hand.getBackend().moveStalledJobsToWait();
  }
}
