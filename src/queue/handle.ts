/** What `openQueue` returns. */

import { HearsayError } from "../api/errors.js";
import { limit } from "../api/options/call-options.js";
import { checkNames, choice } from "../api/options/option-names.js";
import type { PayloadOf } from "../api/topics/topic-types.js";
import { errorOf, queueClosedError } from "./client/client.js";
import { readLog, readSchedules, type Send, sweep } from "./client/paging.js";
import { deliverTo } from "./client/queue-events.js";
import type { Endpoint } from "./endpoint.js";
import { attributeRecords } from "./model/attributes.js";
import { durationMaxMs, isDoubtful, type JobRecord, keyOf, type StateRecord } from "./model/records.js";
import { viewsOf } from "./model/views.js";
import {
  badOption,
  checkedPriority,
  delayOf,
  integer,
  jobListStates,
  jobOf,
  optionsOf,
  waitMsOf,
  withDefaults,
} from "./options.js";
import type { Cursor } from "./protocol/commands.js";
import type { FailedCursor, LeaderRequest, Reply } from "./protocol/messages.js";
import type { Replica } from "./replica.js";
import { checkedScheduleName, checkedSettings, timingOf } from "./stored-options.js";
import type {
  AddOptions,
  FailedJob,
  FailedOptions,
  JobChanges,
  JobDefaults,
  JobHandler,
  JobInfo,
  JobListState,
  PurgeOptions,
  Queue,
  QueueCallOptions,
  QueueCounts,
  QueueEvent,
  QueueSettings,
  QueueSettingsChanges,
  QueueStatus,
  ScheduleInfo,
  ScheduleOptions,
} from "./types.js";
import { DeadLetter, JobSnapshot } from "./worker/jobs.js";

/** A very long name would not fit into a request. Cut to this length, it still matches no key or ID. */
const jobNameMax = 1_025;

function checkedJob(job: string): string {
  if (typeof job === "string") return job.slice(0, jobNameMax);
  throw new HearsayError("bad-option", `the id of a job must be a string, not ${typeof job}`);
}

/** See {@link Queue}. */
export class QueueHandle<Value> implements Queue<Value> {
  readonly name: string;
  readonly #endpoint: Endpoint;
  readonly #replica: Replica | undefined;
  readonly #defaults: JobDefaults | undefined;
  readonly #stopListeners = new Set<() => void>();
  #stopWorker: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(endpoint: Endpoint, replica: Replica | undefined, defaults: JobDefaults | undefined) {
    this.#defaults = defaults;
    this.name = endpoint.group.queue;
    this.#endpoint = endpoint;
    this.#replica = replica;
  }

  add(payload: PayloadOf<Value>, options: AddOptions = {}): Promise<string> {
    const { group, client } = this.#endpoint;
    const added = group.hooks.interceptors.sending("dispatch", this.name, payload, options, (checked) => {
      checkNames(checked, optionsOf.add);
      this.#mustBeOpen();
      return client.add(
        this,
        jobOf(group.self, payload, withDefaults(checked, this.#defaults), group.jobMaxBytes),
        checked,
      );
    });
    return group.schedule.pacing.paceUnordered(this.#endpoint.track(added));
  }

  work(handler: JobHandler<Value>, options: { readonly concurrency?: number | undefined } = {}): () => void {
    checkNames(options, { concurrency: true });
    if (typeof handler !== "function") throw new HearsayError("bad-option", "the handler must be a function");
    // JSON has no Infinity.
    const slots = Math.min(limit("concurrency", options.concurrency ?? 1), Number.MAX_SAFE_INTEGER);
    this.#mustBeOpen();
    if (this.#closing !== undefined) throw queueClosedError(this.name);
    this.#stopWorker = this.#endpoint.startWorker(this, handler as JobHandler, slots);
    return this.#stopWorker;
  }

  async *failed(failedOptions: FailedOptions = {}): AsyncGenerator<FailedJob<Value>, void, void> {
    checkNames(failedOptions, { ...optionsOf.call, doubtful: true });
    const { doubtful = false, ...options } = failedOptions;
    choice("doubtful", doubtful, [true, false]);
    for (let cursor: FailedCursor | undefined; ; ) {
      const { records = [], hasMore, now, until } = await this.#call({ op: "failed", cursor, doubtful }, options);
      const skewMs = now! - this.#endpoint.group.schedule.clockMs();
      // A leader of release 0.5 lists both kinds together.
      for (let i = 0; i < records.length; i += 2)
        if (isDoubtful(records[i + 1] as StateRecord) === doubtful)
          yield new DeadLetter<Value>(records[i] as JobRecord, records[i + 1] as StateRecord, skewMs);
      if (!hasMore) return;
      const { producer, seq, at } = records.at(-1) as StateRecord;
      cursor = { producer, seq, at, until: until! };
    }
  }

  async get(job: string, options: QueueCallOptions = {}): Promise<JobInfo<Value> | undefined> {
    const { value, records } = await this.#sender(options)("get", { job: checkedJob(job) });
    return value && new JobSnapshot<Value>(viewsOf(records)[0]!, value.state, value.skewMs);
  }

  async update(job: string, changes: JobChanges<Value>, options: QueueCallOptions = {}): Promise<boolean> {
    checkNames(changes, { payload: true, delayMs: true, priority: true });
    const payload =
      changes.payload === undefined
        ? undefined
        : jobOf("", changes.payload, {}, this.#endpoint.group.jobMaxBytes).payload;
    const delayMs = changes.delayMs === undefined ? undefined : delayOf(changes);
    const args = { job: checkedJob(job), delayMs, priority: checkedPriority(changes.priority) };
    return (await this.#sender(options)("update", args, attributeRecords({ payload }))).refusal === undefined;
  }

  async logs(job: string, options: QueueCallOptions = {}): Promise<string[]> {
    return (await readLog(this.#sender(options), checkedJob(job), { start: 0, end: -1, isReversed: false })).lines;
  }

  async *list(state: JobListState, options: QueueCallOptions = {}): AsyncGenerator<JobInfo<Value>, void, void> {
    choice("state", state, jobListStates);
    let cursor: Cursor | undefined;
    do {
      const { value, records } = await this.#sender(options)("list", { state, cursor });
      for (const view of viewsOf(records)) {
        // A test network would take a long loop for an idle one, and let its time run out.
        this.#endpoint.group.schedule.slices.markActive();
        yield new JobSnapshot<Value>(view, state, value!.skewMs);
      }
      cursor = value!.cursor;
    } while (cursor !== undefined);
  }

  async count(state: JobListState, options: QueueCallOptions = {}): Promise<number> {
    return (await this.#sender(options)("count", { selections: [{ state: choice("state", state, jobListStates) }] }))
      .value![0]!;
  }

  async purge(state: JobListState, purgeOptions: PurgeOptions = {}): Promise<number> {
    checkNames(purgeOptions, { ...optionsOf.call, olderThanMs: true, limit: true });
    const { olderThanMs, limit, ...options } = purgeOptions;
    const selection = { state: choice("state", state, jobListStates) };
    const before = integer("olderThanMs", olderThanMs, 0, durationMaxMs)
      ? this.#endpoint.group.schedule.clockMs() - olderThanMs!
      : undefined;
    integer("limit", limit, 0, Number.MAX_SAFE_INTEGER);
    let count = 0;
    for await (const names of sweep(this.#sender(options), { selection, action: "remove", before, limit }))
      count += names.length;
    return count;
  }

  async configure(changes: QueueSettingsChanges, options: QueueCallOptions = {}): Promise<void> {
    await this.#sender(options)("configure", { settings: checkedSettings(changes) });
  }

  async settings(options: QueueCallOptions = {}): Promise<QueueSettings> {
    return (await this.#sender(options)("settings", {})).value!.settings;
  }

  async schedule(name: string, payload: PayloadOf<Value>, options: ScheduleOptions): Promise<void> {
    checkNames(options, { everyMs: true, cron: true, timeZone: true, ...optionsOf.job, ...optionsOf.call });
    const { jobMaxBytes, schedule } = this.#endpoint.group;
    const { waitMs, signal } = options;
    const job = jobOf("", payload, withDefaults(options, this.#defaults), jobMaxBytes, {
      schedule: checkedScheduleName(name),
    });
    await this.#sender({ waitMs, signal })("setSchedule", { name, timing: timingOf(options, schedule.clockMs()) }, [
      job,
    ]);
  }

  async unschedule(name: string, options: QueueCallOptions = {}): Promise<boolean> {
    return (await this.#sender(options)("removeSchedule", { name: checkedScheduleName(name) })).value!;
  }

  async schedules(options: QueueCallOptions = {}): Promise<ScheduleInfo[]> {
    return (await readSchedules(this.#sender(options))).map(({ name, timing, nextAt }) => ({
      name,
      ...timing,
      nextAt,
    }));
  }

  async listen(listener: (event: QueueEvent) => void, options: QueueCallOptions = {}): Promise<() => void> {
    if (typeof listener !== "function") throw badOption("the listener", "a function", listener);
    const { value: after } = await this.#sender(options)("subscribe", {});
    this.#mustBeOpen();
    const { listeners, group } = this.#endpoint;
    const remove = listeners.add(
      after!,
      deliverTo(group, (event) => this.#stopListeners.has(remove) && listener(event)),
    );
    this.#stopListeners.add(remove);
    return () => {
      this.#stopListeners.delete(remove);
      remove();
    };
  }

  retry(id: string, options: QueueCallOptions = {}): Promise<boolean> {
    return this.#changeJob("retry", id, options);
  }

  remove(id: string, options: QueueCallOptions = {}): Promise<boolean> {
    return this.#changeJob("remove", id, options);
  }

  async pause(options: QueueCallOptions = {}): Promise<void> {
    await this.#call({ op: "pause" }, options);
  }

  async resume(options: QueueCallOptions = {}): Promise<void> {
    await this.#call({ op: "resume" }, options);
  }

  async counts(options: QueueCallOptions = {}): Promise<QueueCounts> {
    return (await this.status(options)).counts;
  }

  async status(options: QueueCallOptions = {}): Promise<QueueStatus> {
    return (await this.#call({ op: "status" }, options)).status!;
  }

  async close(options: Pick<QueueCallOptions, "waitMs"> = {}): Promise<void> {
    checkNames(options, { waitMs: true });
    this.#closing ??= this.#close(waitMsOf(options));
    await this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(waitMs: number): Promise<void> {
    const endpoint = this.#endpoint;
    const { changes, schedule } = endpoint.group;
    const works = this.#stopWorker !== undefined;
    let isFinished = false;
    void endpoint.finish({ owner: this, replica: this.#replica, works, deadline: schedule.now + waitMs }).then(() => {
      isFinished = true;
      changes.notify();
    });
    const isLate = !(await changes.until(() => isFinished, waitMs)) && !changes.isEnded;
    this.#isClosed = true;
    this.#stopWorker?.();
    for (const stop of this.#stopListeners) stop();
    this.#stopListeners.clear();
    endpoint.client.abort(this);
    // An active worker belongs to another handle by now.
    if (isLate && works && !endpoint.worker.isActive) await endpoint.worker.leave();
    try {
      if (this.#replica !== undefined) await endpoint.endReplica();
    } finally {
      await endpoint.release();
    }
    if (isLate)
      throw new HearsayError(
        "timeout",
        `the queue ${JSON.stringify(this.name)} was closed after ${waitMs} ms, with work unfinished`,
      );
  }

  async #changeJob(op: "retry" | "remove", id: string, options: QueueCallOptions): Promise<boolean> {
    const { isApplied, reason } = await this.#call({ op, name: checkedJob(id), key: keyOf(id) }, options);
    if (reason !== undefined) throw errorOf(this.name, { refusal: "failed", reason });
    return isApplied === true;
  }

  #sender(options: QueueCallOptions): Send {
    checkNames(options, optionsOf.call);
    return (name, args, records) => {
      this.#mustBeOpen();
      return this.#endpoint.track(this.#endpoint.client.command(this, name, args, { ...options, records }));
    };
  }

  #call(request: LeaderRequest, options: QueueCallOptions): Promise<Reply> {
    checkNames(options, optionsOf.call);
    this.#mustBeOpen();
    return this.#endpoint.track(this.#endpoint.client.call(this, request, options));
  }

  #mustBeOpen(): void {
    if (this.#isClosed || this.#endpoint.group.changes.isEnded) throw queueClosedError(this.name);
  }
}
