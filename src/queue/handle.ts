/** What `openQueue` returns. */

import { HearsayError } from "../api/errors.js";
import { limit } from "../api/options/call-options.js";
import { checkNames, choice } from "../api/options/option-names.js";
import type { PayloadOf } from "../api/topics/topic-types.js";
import type { Endpoint } from "./endpoint.js";
import { queueClosedError } from "./jobs/client.js";
import { DeadLetter } from "./jobs/jobs.js";
import type { FailedCursor, LeaderRequest, Reply } from "./messages.js";
import { jobOf, optionsOf, waitMsOf } from "./options.js";
import { isDoubtful, type JobRecord, keyOf, type StateRecord } from "./records.js";
import type { Replica } from "./replication/replica.js";
import type {
  AddOptions,
  FailedJob,
  FailedOptions,
  JobHandler,
  Queue,
  QueueCallOptions,
  QueueCounts,
  QueueStatus,
} from "./types.js";

/** See {@link Queue}. */
export class QueueHandle<Value> implements Queue<Value> {
  readonly name: string;
  readonly #endpoint: Endpoint;
  readonly #replica: Replica | undefined;
  #stopWorker: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(endpoint: Endpoint, replica: Replica | undefined) {
    this.name = endpoint.group.queue;
    this.#endpoint = endpoint;
    this.#replica = replica;
  }

  add(payload: PayloadOf<Value>, options: AddOptions = {}): Promise<string> {
    const { group, client } = this.#endpoint;
    const added = group.hooks.interceptors.sending("dispatch", this.name, payload, options, (checked) => {
      checkNames(checked, optionsOf.add);
      this.#mustBeOpen();
      return client.add(this, jobOf(group.self, payload, checked, group.jobMaxBytes), checked);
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
    if (typeof id !== "string")
      throw new HearsayError("bad-option", `the id of a job must be a string, not ${typeof id}`);
    return (await this.#call({ op, key: keyOf(id) }, options)).isApplied === true;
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
