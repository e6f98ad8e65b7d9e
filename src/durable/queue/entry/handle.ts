/** What `openQueue` returns. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import { checkedCount, limit } from "../../../peer/api/options/limits.ts";
import { checkNarrowing } from "../../../peer/api/options/narrowing.ts";
import { checkNames, choice } from "../../../peer/api/options/option-names.ts";
import type { PayloadOf } from "../../../peer/api/topics/topic-types.ts";
import type { CommandOptions } from "../client/client.ts";
import { DeclaredSchedules } from "../client/declared-schedules.ts";
import { queueClosedError } from "../client/errors.ts";
import { extraRunOf } from "../client/extra-run.ts";
import { readLog, readSchedules, type Send, sweep } from "../client/paging.ts";
import { deliverTo } from "../client/queue-events.ts";
import type { Endpoint } from "../endpoint/endpoint.ts";
import type { HeldReplica } from "../endpoint/hosted-name.ts";
import { describeOpenWork } from "../endpoint/open-work.ts";
import { attributeRecords } from "../model/attributes.ts";
import { durationMaxMs, type EntryRecord, type JobRecord, processOf, type StateRecord } from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import { titleOf } from "../model/store-name.ts";
import { viewsOf } from "../model/views.ts";
import {
  badOption,
  checkedPriority,
  delayOf,
  integer,
  jobListStates,
  jobOf,
  optionsOf,
  payloadOfData,
  waitMsOf,
  withDefaults,
} from "../options.ts";
import type { Cursor, FailedCursor, OfJob } from "../protocol/commands.ts";
import type {
  AddDefaults,
  AddOptions,
  FailedJob,
  FailedOptions,
  JobChanges,
  JobHandler,
  JobInfo,
  JobListState,
  JobName,
  PurgeOptions,
  Queue,
  QueueCallOptions,
  QueueCounts,
  QueueEvent,
  QueueSettings,
  QueueSettingsChanges,
  QueueStatus,
  RecoveryOptions,
  RecoveryResult,
  ScheduleDefinition,
  ScheduleInfo,
  ScheduleOptions,
} from "../types.ts";
import { DeadLetter, JobSnapshot } from "../worker/jobs.ts";
import { recoverKey } from "./recover-queue.ts";
import { StagedJob, stageKey } from "./staged-job.ts";
import { checkedScheduleName, checkedSettings, timingOf } from "./stored-options.ts";

/**
 * Job names are truncated to this length, so that they fit into a request. It is longer than any key or ID, so a
 * truncated name matches no job.
 */
const jobNameMax = 1_025;

const scheduleOptions = { everyMs: true, cron: true, timeZone: true, ...optionsOf.job, ...optionsOf.call } as const;

/** The arguments that name a job in a command. @throws HearsayError `bad-option` */
export function checkedJob(job: JobName): OfJob {
  if (typeof job === "string") return { job: job.slice(0, jobNameMax) };
  const [by, name] = Object.entries(Object(job)).length === 1 ? Object.entries(job)[0]! : [];
  if ((by === "id" || by === "key") && typeof name === "string") return { job: name.slice(0, jobNameMax), by };
  throw new HearsayError(
    "bad-option",
    `the id of a job must be a string, not ${typeof job}. Or pass { id } or { key }`,
  );
}

/** The replica of a handle with `store: true`, which ends with it. */
export type OwnedReplica = Pick<HeldReplica, "isStranded" | "handOver" | "end">;

/** Validates the calls of a {@link Queue}, and turns them into commands for the leader. */
export class QueueHandle<Value, Result = unknown> implements Queue<Value, Result> {
  readonly name: string;
  readonly #endpoint: Endpoint;
  readonly #replica: OwnedReplica | undefined;
  readonly #defaults: AddDefaults | undefined;
  readonly #onClose: () => void;
  readonly #stopListeners = new Set<() => void>();
  readonly #declared: DeclaredSchedules;
  #stopWorker: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(
    endpoint: Endpoint,
    replica: OwnedReplica | undefined,
    defaults: AddDefaults | undefined,
    onClose: () => void,
  ) {
    this.#onClose = onClose;
    this.#defaults = defaults;
    this.name = endpoint.group.queue;
    this.#endpoint = endpoint;
    this.#replica = replica;
    this.#declared = new DeclaredSchedules(endpoint.group, endpoint.client);
  }

  add(payload: PayloadOf<Value>, options: AddOptions = {}): Promise<string> {
    const { group, client, openAdds } = this.#endpoint;
    return openAdds.track((onSent) => {
      const added = group.hooks.interceptors.sending("dispatch", this.name, payload, options, (checked) => {
        checkNames(checked, optionsOf.add);
        this.#mustBeOpen();
        const job = jobOf(group.self, payload, withDefaults(checked, this.#defaults), group.jobMaxBytes);
        return client.add(this, job, checked, "id", onSent);
      });
      return group.schedule.pacing.paceUnordered(this.#endpoint.track(added));
    });
  }

  addJson(data: Value, options?: AddOptions): Promise<string> {
    try {
      return this.add(payloadOfData(data) as PayloadOf<Value>, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async waitFor(job: JobName, options: QueueCallOptions = {}): Promise<Result> {
    checkNames(options, optionsOf.call);
    this.#mustBeOpen();
    return (await this.#endpoint.waits.wait(this, checkedJob(job), options)) as Result;
  }

  work(handler: JobHandler<Value, Result>, options: { readonly concurrency?: number | undefined } = {}): () => void {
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
    let cursor: FailedCursor | undefined;
    do {
      const { value, records = [] } = await this.#sender(options)("failed", { cursor, doubtful });
      const skewMs = value!.now - this.#endpoint.group.schedule.clockMs();
      for (let i = 0; i < records.length; i += 2)
        yield new DeadLetter<Value>(records[i] as JobRecord, records[i + 1] as StateRecord, skewMs);
      cursor = value!.cursor;
    } while (cursor !== undefined);
  }

  async get(job: JobName, options: QueueCallOptions = {}): Promise<JobInfo<Value, Result> | undefined> {
    const { value, records } = await this.#sender(options)("get", checkedJob(job));
    return value && new JobSnapshot<Value, Result>(viewsOf(records)[0]!, value.state, value.skewMs, value.startedAt);
  }

  async update(job: JobName, changes: JobChanges<Value>, options: QueueCallOptions = {}): Promise<boolean> {
    checkNames(changes, { payload: true, delayMs: true, priority: true });
    const payload =
      changes.payload === undefined
        ? undefined
        : jobOf("", changes.payload, {}, this.#endpoint.group.jobMaxBytes).payload;
    const delayMs = changes.delayMs === undefined ? undefined : delayOf(changes);
    const args = { ...checkedJob(job), delayMs, priority: checkedPriority(changes.priority) };
    return (await this.#sender(options)("update", args, attributeRecords({ payload }))).refusal === undefined;
  }

  async promote(job: JobName, options: QueueCallOptions = {}): Promise<boolean> {
    const send = this.#sender(options, { callName: "promote" });
    // The end of a delay puts a job behind the backlog, so a second command moves it to the front.
    const results = await Promise.all([
      send("update", { ...checkedJob(job), from: "delayed", delayMs: 0 }),
      send("update", { ...checkedJob(job), from: "waiting", place: "first" }),
    ]);
    return results.some(({ refusal }) => refusal === undefined);
  }

  async logs(job: JobName, options: QueueCallOptions = {}): Promise<string[]> {
    return (await readLog(this.#sender(options), checkedJob(job), { start: 0, end: -1, isReversed: false })).lines;
  }

  async *list(state: JobListState, options: QueueCallOptions = {}): AsyncGenerator<JobInfo<Value, Result>, void, void> {
    choice("state", state, jobListStates);
    let cursor: Cursor | undefined;
    do {
      const { value, records } = await this.#sender(options)("list", { state, cursor });
      for (const [index, view] of viewsOf(records).entries()) {
        // Without this, a test network would consider the peer idle during a long loop, and advance its virtual time.
        this.#endpoint.group.schedule.slices.markActive();
        yield new JobSnapshot<Value, Result>(view, state, value!.skewMs, value!.starts?.[index] ?? undefined);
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
    checkNarrowing(purgeOptions, { olderThanMs: "jobs of any age", limit: "all jobs" });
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
    if (options === undefined && Object.getPrototypeOf(payload ?? "") === Object.prototype)
      throw new HearsayError("bad-option", "schedule needs a payload and options. Without a payload, call setSchedule");
    checkNames(options, scheduleOptions);
    const { jobMaxBytes, schedule } = this.#endpoint.group;
    const { waitMs, signal } = options;
    const job = jobOf("", payload, withDefaults(options, this.#defaults), jobMaxBytes, {
      schedule: checkedScheduleName(name),
    });
    const timing = timingOf(options, schedule.clockMs());
    this.#mustBeOpen();
    await this.#endpoint.track(this.#declared.declare(this, { name, timing }, job, { waitMs, signal }));
  }

  async setSchedule(name: string, definition: ScheduleDefinition<Value>): Promise<void> {
    checkNames(definition, { data: true, ...scheduleOptions });
    const { data, ...options } = { ...definition };
    await this.schedule(name, payloadOfData(data) as PayloadOf<Value>, options);
  }

  async unschedule(name: string, options: QueueCallOptions = {}): Promise<boolean> {
    const send = this.#sender(options);
    this.#declared.cancel(checkedScheduleName(name));
    return (await send("removeSchedule", { name })).value!;
  }

  async runSchedule(name: string, options: QueueCallOptions = {}): Promise<string | undefined> {
    const send = this.#sender(options, { callName: "runSchedule" });
    const [entry] = (await send("schedule", { name: checkedScheduleName(name) })).records ?? [];
    if (entry === undefined) return undefined;
    this.#mustBeOpen();
    const { group, client, openAdds } = this.#endpoint;
    const { template }: ScheduleEntry = JSON.parse((entry as EntryRecord).value);
    const job = extraRunOf(template, group, Math.floor(group.schedule.clockMs()));
    return openAdds.track((onSent) => this.#endpoint.track(client.add(this, job, options, "id", onSent)));
  }

  async schedules(options: QueueCallOptions = {}): Promise<ScheduleInfo[]> {
    return (await readSchedules(this.#sender(options))).map(({ name, timing, nextAt }) => ({
      name,
      ...timing,
      nextAt,
    }));
  }

  async listen(listener: (event: QueueEvent<Result>) => void, options: QueueCallOptions = {}): Promise<() => void> {
    if (typeof listener !== "function") throw badOption("the listener", "a function", listener);
    const { value: after } = await this.#sender(options)("subscribe", {});
    this.#mustBeOpen();
    const { listeners, group, openAdds } = this.#endpoint;
    const remove = listeners.add(
      after!,
      deliverTo(group, openAdds, (event) => this.#stopListeners.has(remove) && listener(event as QueueEvent<Result>)),
    );
    this.#stopListeners.add(remove);
    return () => {
      this.#stopListeners.delete(remove);
      remove();
    };
  }

  async retry(job: JobName, options: QueueCallOptions = {}): Promise<boolean> {
    return (await this.#sender(options)("retry", checkedJob(job))).value!;
  }

  async remove(job: JobName, options: QueueCallOptions = {}): Promise<boolean> {
    return (await this.#sender(options)("remove", checkedJob(job))).value!;
  }

  async pause(options: QueueCallOptions = {}): Promise<void> {
    await this.#sender(options)("pause", {});
  }

  async resume(options: QueueCallOptions = {}): Promise<void> {
    await this.#sender(options)("resume", {});
  }

  async counts(options: QueueCallOptions = {}): Promise<QueueCounts> {
    return (await this.#sender(options, { lane: "read", callName: "counts" })("status", {})).value!.status.counts;
  }

  async status(options: QueueCallOptions = {}): Promise<QueueStatus> {
    return (await this.#sender(options)("status", {})).value!.status;
  }

  [stageKey](hooks: ExtensionHooks, payload: PayloadOf<Value>, options: AddOptions): StagedJob {
    const { group } = this.#endpoint;
    const refusal = (cause: string): HearsayError =>
      new HearsayError("bad-option", `${titleOf(this.name)} ${cause}, so a transaction can't add to it`);
    checkNames(options, optionsOf.step);
    this.#mustBeOpen();
    if (this.#replica !== undefined || group.leader?.replica.hasFile === false) throw refusal("is kept in memory");
    if (hooks !== group.hooks && hooks.peer(processOf(group.self).id) === undefined)
      throw refusal("was opened in another network");
    return new StagedJob(this.#endpoint, payload, options, (checked) =>
      jobOf(group.self, payload, withDefaults(checked, this.#defaults), group.jobMaxBytes),
    );
  }

  [recoverKey](options: RecoveryOptions): Promise<RecoveryResult> {
    checkNames(options, { ...optionsOf.call, copies: true });
    if (options.copies !== undefined) checkedCount("copies", options.copies);
    this.#mustBeOpen();
    return this.#endpoint.track(this.#endpoint.client.recover(this, options));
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
    const replica = this.#replica;
    void endpoint.finish({ owner: this, replica, works, deadline: schedule.now + waitMs }).then(() => {
      isFinished = true;
      changes.notify();
    });
    const isLate = !(await changes.until(() => isFinished, waitMs)) && !changes.isEnded;
    const openWork = isLate ? describeOpenWork(endpoint) : "";
    this.#isClosed = true;
    this.#declared.end();
    this.#stopWorker?.();
    for (const stop of this.#stopListeners) stop();
    this.#stopListeners.clear();
    endpoint.client.abort(this);
    endpoint.waits.abort(this);
    // If the worker is active, another handle has started it meanwhile, and it must keep running.
    if (isLate && works && !endpoint.worker.isActive) await endpoint.worker.leave();
    try {
      if (replica !== undefined) await replica.end();
    } finally {
      this.#onClose();
      await endpoint.release();
    }
    if (isLate)
      throw new HearsayError(
        "timeout",
        `${titleOf(this.name)} was closed after ${waitMs} ms, with work unfinished${openWork && ` (${openWork})`}`,
      );
  }

  #sender(options: QueueCallOptions, how?: Pick<CommandOptions, "lane" | "callName">): Send {
    checkNames(options, optionsOf.call);
    return (name, args, records) => {
      this.#mustBeOpen();
      return this.#endpoint.track(this.#endpoint.client.command(this, name, args, { ...options, ...how, records }));
    };
  }

  #mustBeOpen(): void {
    if (this.#isClosed || this.#endpoint.group.changes.isEnded) throw queueClosedError(this.name);
  }
}
