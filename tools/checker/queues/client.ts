/** The calling side of the queue's application. It records each call and its outcome. */

import { recoverQueue } from "../../../src/durable/queue/entry/recover-queue.ts";
import type { JobInfo, Queue, QueueSettings, ScheduleInfo } from "../../../src/durable/queue/types.ts";
import type { HandlerRun } from "../common/history.ts";
import { type Host, rejectionOf } from "../common/host.ts";
import type { FailedEntry, Result, Sighting } from "../common/lines.ts";
import { encode } from "../common/payloads.ts";
import type { Call, Stages } from "../common/plan.ts";
import { encodeUpdatable, jobLabelOf, payloadOf } from "./labels.ts";
import type { JobWaiter } from "./waits.ts";

/** A delay or interval of at least this length outlasts every run. */
export const farMs = 3_600_000;

/** The options of `add` that decide on retries. The defaults keep runs short. */
export function retriesOf({ attempts = 5, backoffMs = 200 }: Call): {
  attempts: number;
  backoff: { initialMs: number; maxMs: number };
} {
  return { attempts, backoff: { initialMs: backoffMs, maxMs: 4 * backoffMs } };
}

/** Whether the job is listed as failed if this run throws. */
export function isLastAttempt({ call: { plan }, began }: HandlerRun): boolean {
  return began.attempt === retriesOf(plan).attempts || (plan.refuses === true && began.attempt! > (plan.throws ?? 0));
}

/** The `everyMs` of the call that has made a schedule, also if it was given as a cron expression. */
function intervalMsOf({ everyMs, cron }: ScheduleInfo): number {
  return everyMs ?? 1_000 * Number.parseInt(cron!.slice("*/".length), 10);
}

/** What a client needs of its application. */
export interface ClientContext {
  readonly settings: QueueSettings;
  readonly waiter: JobWaiter;
  replaceWorker(): void;
  clockMs(): number;
}

/** Makes the calls of one process. */
export class QueueClient {
  readonly #queue: Queue;
  readonly #host: Host;
  readonly #context: ClientContext;
  readonly #added: string[] = [];
  #count = 0;
  #isStopped = false;

  constructor(queue: Queue, host: Host, context: ClientContext) {
    this.#queue = queue;
    this.#host = host;
    this.#context = context;
  }

  /** Makes no further calls, as an application stops its own sources of work before it shuts down. */
  stop(): void {
    this.#isStopped = true;
  }

  async run(stages: Stages): Promise<void> {
    for (const stage of stages)
      await Promise.all(stage.flatMap((plan) => Array.from({ length: plan.times ?? 1 }, () => this.#address(plan))));
  }

  async #address(plan: Call): Promise<unknown> {
    if (plan.key !== undefined) return this.#call(plan);
    if (plan.kind === "remove") return this.#added.length > 0 && this.#call(plan, this.#added.pop());
    if (plan.kind === "update") {
      const { delayed = [] } = await this.#call({ kind: "delayed" });
      return Promise.all(delayed.map((job) => this.#call(plan, job)));
    }
    if (plan.kind !== "retry") return this.#call(plan);
    const { failed = [] } = await this.#call({ kind: "failed" });
    return Promise.all(failed.filter(({ isDoubtful }) => !isDoubtful).map(({ job }) => this.#call(plan, job)));
  }

  async #call(plan: Call, job?: string): Promise<Result> {
    if (this.#isStopped) return {};
    const call = `${this.#host.number}.${++this.#count}`;
    this.#host.record({ event: "called", call, plan, job });
    try {
      const result = await this.#invoke(call, plan, job);
      this.#host.record({ event: "settled", call, code: "resolved", ...result });
      return result;
    } catch (error) {
      this.#host.record({ event: "settled", call, ...rejectionOf(error) });
      return {};
    }
  }

  async #listFailed(): Promise<FailedEntry[]> {
    const failed: FailedEntry[] = [];
    for (const options of [{}, { doubtful: true }]) {
      for await (const job of this.#queue.failed(options)) {
        const { id, attempts, error } = job;
        const isDoubtful = "doubtful" in options;
        failed.push({
          job: id,
          call: jobLabelOf(this.#host, job).id,
          attempts,
          error,
          ...(isDoubtful && { isDoubtful }),
        });
      }
    }
    return failed;
  }

  async #listCompleted(): Promise<Result> {
    const completed: { job: string; run: unknown }[] = [];
    for await (const { id, result } of this.#queue.list("completed")) completed.push({ job: id, run: result });
    return { completed };
  }

  async #listDelayed(): Promise<Result> {
    const delayed: string[] = [];
    for await (const { id } of this.#queue.list("delayed")) delayed.push(id);
    return { delayed };
  }

  #sightingOf(info: JobInfo): Sighting {
    const { id: job, state, priority, dueAt } = info;
    const { id: call, writer } = jobLabelOf(this.#host, info);
    return { job, call, writer, state, priority, dueInMs: dueAt && Math.round(dueAt - this.#context.clockMs()) };
  }

  async #invoke(id: string, plan: Call, target: string | undefined): Promise<Result> {
    const queue = this.#queue;
    const { kind, bytes, delayMs, priority, dedupeKey, timeoutMs, key, replace, everyMs, isCron, ...rest } = plan;
    const { maxCrashes, state, limit, settings, callTimeoutMs, ...script } = rest;
    const options = { waitMs: callTimeoutMs };
    switch (kind) {
      case "add": {
        const { payload, headers } = (key === undefined ? encode : encodeUpdatable)({ ...script, id }, bytes);
        const keyed = key === undefined ? {} : { key, replace, maxCrashes };
        const job = await queue.add(payload, {
          ...retriesOf(plan),
          ...keyed,
          ...this.#context.waiter.optionsFor(plan),
          ...options,
          headers,
          delayMs,
          priority,
          dedupeKey,
          timeoutMs,
        });
        this.#added.push(job);
        this.#context.waiter.begin(queue, id, job);
        return { job };
      }
      case "retry":
      case "remove":
      case "unschedule":
        return { isFound: await queue[kind](key ?? target!, options) };
      case "update": {
        const payload = bytes === undefined ? undefined : payloadOf(id, bytes);
        return { isFound: await queue.update(key ?? target!, { payload, delayMs, priority }, options) };
      }
      case "get": {
        const info = await queue.get(key!, options);
        return { sighting: info && this.#sightingOf(info) };
      }
      case "purge":
        return { count: await queue.purge(state!, { ...(limit !== undefined && { limit }), ...options }) };
      case "count":
        return { count: await queue.count(state!, options) };
      case "configure":
        await queue.configure({ ...this.#context.settings, ...settings }, options);
        return {};
      case "settings":
        return { settings: await queue.settings(options) };
      case "schedule": {
        const { payload, headers } = encode({ ...script, id }, bytes);
        const timing = isCron ? { cron: `*/${everyMs! / 1_000} * * * * *` } : { everyMs };
        await queue.schedule(key!, payload, { ...retriesOf(plan), ...timing, ...options, headers });
        return {};
      }
      case "schedules": {
        const all = await queue.schedules(options);
        const intervalsMs = Object.fromEntries(all.map((one) => [one.name, intervalMsOf(one)]));
        return { schedules: all.map(({ name }) => name), intervalsMs };
      }
      case "delayed":
        return this.#listDelayed();
      case "completed":
        return this.#listCompleted();
      case "pause":
      case "resume":
        await queue[kind](options);
        return {};
      case "failed":
        return { failed: await this.#listFailed() };
      case "recover":
        await recoverQueue(queue, options);
        return {};
      case "reload":
        this.#context.replaceWorker();
        return {};
      default:
        throw new Error(`a plan with a queue can't call ${kind}`);
    }
  }
}
