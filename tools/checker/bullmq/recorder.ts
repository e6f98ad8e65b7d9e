/**
 * Records the calls between BullMQ and `hearsay/bullmq`. The application would not see claims, renewals or tokens, and
 * BullMQ swallows the errors of its own calls.
 */
import type { IQueueBackend, JobJson } from "bullmq";
import { type Host, rejectionOf } from "../common/host.ts";
import type { Entry } from "../common/lines.ts";
import type { Answer, JobView, Request, Run } from "./operations.ts";

/** The codes with which BullMQ says that a job is missing, unlocked, in another state, or locked by another token. */
const refusalCodes: readonly unknown[] = [-1, -2, -3, -6];
const missingCode = -1;

function viewOf({ id, data, attemptsMade }: JobJson): JobView {
  return { id, label: JSON.parse(data).label, attemptsMade };
}

/** A job keeps the `finishedOn` of an earlier failure when it is retried, but not the reason. */
function outcomeOf({ finishedOn, returnvalue, failedReason }: JobJson): Pick<JobView, "finished" | "result"> {
  if (returnvalue !== undefined) return { finished: "completed", result: JSON.parse(returnvalue) };
  return finishedOn !== undefined && failedReason !== undefined ? { finished: "failed" } : {};
}

/** The recorder of one process. */
export class Recorder {
  readonly #host: Host;
  readonly #originMs: number;
  #count = 0;

  /** @param originMs - what the clocks showed at the start of the history */
  constructor(host: Host, originMs: number) {
    this.#host = host;
    this.#originMs = originMs;
  }

  /** Makes a backend record its calls. */
  watch(backend: IQueueBackend): IQueueBackend {
    const real = { ...backend };
    return Object.assign(backend, this.#changes(real), this.#work(real), this.#schedulers(real));
  }

  #changes(real: IQueueBackend): Partial<IQueueBackend> {
    return {
      addJob: (job, key, parent) =>
        this.#record(
          { kind: "add", key, label: viewOf(job).label, delayMs: job.opts.delay },
          real.addJob(job, key, parent),
        ),
      getJobData: (key) =>
        this.#record({ kind: "get", key }, real.getJobData(key), (job) => ({
          view: job && { ...viewOf(job), ...outcomeOf(job) },
        })),
      changeDelay: (key, delayMs) =>
        this.#record({ kind: "changeDelay", key, delayMs }, real.changeDelay(key, delayMs)),
      promote: (key) => this.#record({ kind: "promote", key }, real.promote(key)),
      retryFinishedJob: (job, ...rest) =>
        this.#record({ kind: "retry", key: job.id! }, real.retryFinishedJob(job, ...rest)),
      remove: (key, ...rest) =>
        this.#record({ kind: "remove", key }, real.remove(key, ...rest), (count) => ({ isRefused: count === 0 })),
    };
  }

  #work(real: IQueueBackend): Partial<IQueueBackend> {
    return {
      moveToActive: (token, name) =>
        this.#record({ kind: "claim", token }, real.moveToActive(token, name), (next) => this.#grantOf(next)),
      moveToCompleted: (job, result, removal, token, fetchesNext) =>
        this.#finish(
          { key: job.id!, token, destination: removal ? "removed" : "completed", result: String(result) },
          real.moveToCompleted(job, result, removal, token, fetchesNext),
          fetchesNext && ((moved) => moved.result),
        ),
      moveToFailed: (job, reason, removal, token, fetchesNext, fields) =>
        this.#finish(
          { key: job.id!, token, destination: "failed" },
          real.moveToFailed(job, reason, removal, token, fetchesNext, fields),
          fetchesNext && ((moved) => moved.result),
        ),
      moveToDelayed: (key, now, delayMs, token, options) =>
        this.#finish(
          { key, token, destination: "delayed", delayMs },
          real.moveToDelayed(key, now, delayMs, token, options),
          options?.fetchNext && ((next) => next),
        ),
      retryJob: (key, lifo, token, options) =>
        this.#finish({ key, token, destination: "waiting" }, real.retryJob(key, lifo, token, options)),
      extendLocks: (keys, tokens, duration) => {
        const call = real.extendLocks(keys, tokens, duration);
        for (const [index, key] of keys.entries())
          this.#record({ kind: "renew", key, token: tokens[index] }, call, (lost) => ({
            isRefused: lost.includes(key),
          }));
        return call;
      },
      moveStalledJobsToWait: () => this.#record({ kind: "reclaim" }, real.moveStalledJobsToWait()),
    };
  }

  #schedulers(real: IQueueBackend): Partial<IQueueBackend> {
    return {
      addJobScheduler: (key, nextAt, data, ...rest) =>
        this.#record(
          { kind: "schedule", key, everyMs: JSON.parse(data).everyMs },
          real.addJobScheduler(key, nextAt, data, ...rest),
          ([id]) => ({ run: this.#runOf(id) }),
        ),
      updateJobSchedulerNextMillis: (key, ...rest) =>
        this.#record({ kind: "advance", key }, real.updateJobSchedulerNextMillis(key, ...rest), (id) => ({
          run: this.#runOf(id ?? ""),
        })),
      removeJobScheduler: (key) =>
        this.#record({ kind: "unschedule", key }, real.removeJobScheduler(key), (code) => ({ isRefused: code !== 0 })),
      getJobScheduler: (key) =>
        this.#record({ kind: "scheduler", key }, real.getJobScheduler(key), ([fields]) => ({ isRefused: !fields })),
    };
  }

  /** @param nextOf - set if the call also claims the next job, with the same token */
  #finish<Value>(
    request: Omit<Request, "kind">,
    call: Promise<Value>,
    nextOf?: false | ((value: Value) => unknown),
  ): Promise<Value> {
    this.#record({ kind: "finish", ...request }, call);
    if (nextOf) this.#record({ kind: "claim", token: request.token }, call, (value) => this.#grantOf(nextOf(value)));
    return call;
  }

  #grantOf(next: unknown): Answer {
    const [job] = next as [JobJson | null | undefined];
    return job ? { view: viewOf(job), run: this.#runOf(job.id) } : {};
  }

  #runOf(jobId: string): Run | undefined {
    const [prefix, scheduler, at] = jobId.split(":");
    return prefix === "repeat" ? { scheduler: scheduler!, dueAtMs: Number(at) - this.#originMs } : undefined;
  }

  /** The call has only just been made, and can't take effect before the current code awaits. */
  #record<Value>(request: Request, call: Promise<Value>, answerOf = (_value: Value): Answer => ({})): Promise<Value> {
    const id = `${this.#host.number}.${++this.#count}`;
    const settle = (outcome: object): void => this.#host.record({ event: "settled", call: id, ...outcome } as Entry);
    this.#host.record({ event: "called", call: id, plan: request } as Entry);
    call.then(
      (value) => settle({ code: "resolved", answer: answerOf(value) }),
      (error) =>
        settle(
          refusalCodes.includes(error.code)
            ? { code: "resolved", answer: { isRefused: true, isMissing: error.code === missingCode } }
            : rejectionOf(error),
        ),
    );
    return call;
  }
}
