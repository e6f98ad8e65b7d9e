/** Jobs as applications see them. */
import { type MessageHeaders, noHeaders } from "../../../peer/api/messages/message-note.ts";
import { type Bytes, readJson, WithPayload } from "../../../peer/api/messages/payload.ts";
import { makePrintable } from "../../../peer/api/messages/printing.ts";
import { ReceivedMessage } from "../../../peer/api/messages/received-message.ts";
import type { BatchHead } from "../../../protocol/core/model/batch.ts";
import { lostResultPrefix } from "../model/job-ending.ts";
import {
  defaultAttempts,
  failureOf,
  idOf,
  isFinished,
  isOfBullmq,
  type JobRecord,
  type JobSettings,
  processOf,
  type StateRecord,
  settingsOf,
  workerOf,
} from "../model/records.ts";
import { lastStackIn } from "../model/trace.ts";
import type { JobView } from "../model/views.ts";
import type { FailedJob, Job, JobInfo, JobListState } from "../types.ts";

/** What a running job can ask of its worker. */
export interface JobActions {
  progress(job: RunningJob, value: unknown): Promise<void>;
  log(job: RunningJob, line: string): Promise<void>;
  postpone(job: RunningJob, delayMs: number): void;
}

/** By job, what `data` has parsed. */
const parsed = new WeakMap<object, unknown>();

/**
 * Gives a class's objects `data`, which is parsed when it is first read. A payload need not be JSON, and programs may put
 * their own `data` on a job, also with `??=`. So reading never throws, and assigning creates an ordinary property.
 */
function addData(prototype: WithPayload): void {
  Object.defineProperty(prototype, "data", {
    configurable: true,
    get(this: WithPayload) {
      if (!parsed.has(this)) parsed.set(this, dataOf(this));
      return parsed.get(this);
    },
    set(this: WithPayload, value: unknown) {
      Reflect.defineProperty(this, "data", { value, enumerable: true, writable: true, configurable: true });
    },
  });
}

function dataOf({ payload }: WithPayload): unknown {
  try {
    return readJson(payload);
  } catch {
    return undefined;
  }
}

/** The job that a handler gets. Each attempt has its own. */
export class RunningJob extends ReceivedMessage implements Job {
  declare readonly data: Job["data"];
  declare readonly group?: string;
  readonly attempt: number;
  readonly key: string | undefined;
  readonly #id: string;
  readonly #actions: JobActions;
  #controller: AbortController | undefined;

  static {
    addData(RunningJob.prototype);
  }

  constructor(
    head: BatchHead,
    queue: string,
    record: JobRecord,
    attempt: number,
    { headers, group }: JobSettings,
    actions: JobActions,
  ) {
    super(head, record.seq, queue, Buffer.from(record.payload, "latin1"), false, { headers });
    this.attempt = attempt;
    this.key = record.key || undefined;
    if (group !== undefined) this.group = group;
    this.#id = idOf(record);
    this.#actions = actions;
  }

  override get id(): string {
    return this.#id;
  }

  /** The controller is created on demand, because that takes longer than the rest of a small job. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  progress(value: unknown): Promise<void> {
    return this.#actions.progress(this, value);
  }

  log(line: string): Promise<void> {
    return this.#actions.log(this, line);
  }

  postpone(delayMs: number): void {
    this.#actions.postpone(this, delayMs);
  }

  abort(reason: Error): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }
}

/** A job's label as a string. BullMQ accepts any value as a job's name, such as the number of an enum. */
function nameIn(label: unknown): string | undefined {
  return typeof label === "string" ? label : JSON.stringify(label ?? undefined);
}

/** A failed or doubtful job, as `Queue.failed` yields it. */
export class DeadLetter<Value> extends WithPayload<Value> implements FailedJob<Value> {
  declare readonly data: Job<Value>["data"];
  declare readonly group?: string;
  readonly id: string;
  readonly name: string | undefined;
  readonly payload: Bytes;
  readonly headers: MessageHeaders;
  readonly attempts: number;
  readonly error: string;
  readonly addedAt: number;
  readonly failedAt: number;

  static {
    addData(DeadLetter.prototype);
    makePrintable(DeadLetter.prototype);
  }

  /** @param skewMs - how far the queue's clock is ahead of this machine's */
  constructor(record: JobRecord, state: StateRecord, skewMs: number) {
    super();
    const { label, headers = noHeaders, group } = settingsOf(record);
    this.id = idOf(record);
    if (group !== undefined) this.group = group;
    this.name = nameIn(label);
    this.payload = Buffer.from(record.payload, "latin1");
    this.headers = headers;
    this.attempts = state.attempts;
    this.error = failureOf(state)!;
    this.addedAt = record.addedAt - skewMs;
    this.failedAt = state.at - skewMs;
  }
}

/** A stored job, at the time when it was read. */
export class JobSnapshot<Value, Result = unknown> extends WithPayload<Value> implements JobInfo<Value, Result> {
  declare readonly data: Job<Value>["data"];
  declare readonly group?: string;
  readonly id: string;
  readonly key: string | undefined;
  readonly name: string | undefined;
  readonly state: JobListState;
  readonly payload: Bytes;
  readonly headers: MessageHeaders;
  readonly priority: number;
  readonly attempts: number;
  readonly maxAttempts: number;
  readonly addedAt: number;
  readonly dueAt: number | undefined;
  readonly startedAt: number | undefined;
  readonly worker: string | undefined;
  readonly finishedAt: number | undefined;
  readonly durationMs: number | undefined;
  readonly error: string | undefined;
  readonly stack: string | undefined;
  readonly progress: unknown;
  readonly result: Result | undefined;

  static {
    addData(JobSnapshot.prototype);
    makePrintable(JobSnapshot.prototype);
  }

  /**
   * @param skewMs - how far the queue's clock is ahead of the leader's machine's
   * @param startedAt - the start of an assigned attempt, on the queue's clock
   */
  constructor({ record, state, attributes }: JobView, listState: JobListState, skewMs: number, startedAt?: number) {
    super();
    const { label, headers = noHeaders, attempts = defaultAttempts, adapter, group } = settingsOf(record);
    const worker = workerOf({ state });
    const { claimedAt = -1, finishedAt = -1, leaseMs = 0 } = state?.extension ?? {};
    const at = (state?.at ?? record.dueAt) - skewMs;
    this.id = idOf(record);
    this.key = record.key || undefined;
    this.name = nameIn(label);
    if (group !== undefined) this.group = group;
    this.state = listState;
    this.payload = Buffer.from(record.payload, "latin1");
    this.headers = headers;
    this.priority = (state?.extension ?? record).priority;
    this.attempts = state?.attempts ?? 0;
    this.maxAttempts = isOfBullmq(record) ? Math.max(1, Number((adapter as JobSettings).attempts) || 1) : attempts;
    this.addedAt = record.addedAt - skewMs;
    this.dueAt = isFinished(state) ? undefined : at;
    if (worker !== undefined && leaseMs > 0 && claimedAt >= 0) this.startedAt = claimedAt;
    else this.startedAt = startedAt === undefined ? undefined : startedAt - skewMs;
    this.worker = worker && processOf(worker).id;
    this.finishedAt = isFinished(state) ? at : undefined;
    const isTimed = isFinished(state) && claimedAt >= 0 && finishedAt >= claimedAt;
    this.durationMs = isTimed ? finishedAt - claimedAt : undefined;
    const isResultLost = attributes.result === undefined && attributes.error?.startsWith(lostResultPrefix);
    this.error = failureOf(state) ?? (listState !== "completed" || isResultLost ? attributes.error : undefined);
    const hasStack = this.error !== undefined && listState !== "doubtful" && listState !== "completed";
    this.stack = hasStack ? lastStackIn(attributes.trace) : undefined;
    this.progress = attributes.progress && JSON.parse(attributes.progress);
    this.result = attributes.result && JSON.parse(attributes.result);
  }
}
