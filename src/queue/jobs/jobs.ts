/** Jobs as applications see them. */
import { type MessageHeaders, noHeaders } from "../../api/messages/message-note.js";
import { type Bytes, WithPayload } from "../../api/messages/payload.js";
import { ReceivedMessage } from "../../api/messages/received-message.js";
import type { BatchHead } from "../../core/model/batch.js";
import { idOf, type JobRecord, type StateRecord, settingsOf } from "../records.js";
import type { FailedJob, Job } from "../types.js";

/** One attempt at a job. */
export class RunningJob extends ReceivedMessage implements Job {
  readonly attempt: number;
  readonly #id: string;
  #controller: AbortController | undefined;

  constructor(head: BatchHead, queue: string, record: JobRecord, attempt: number, headers: MessageHeaders | undefined) {
    super(head, record.seq, queue, Buffer.from(record.payload, "latin1"), false, { headers });
    this.attempt = attempt;
    this.#id = idOf(record);
  }

  override get id(): string {
    return this.#id;
  }

  /** Made on demand: that takes longer than the rest of a small job. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }
}

/** An entry of the dead-letter list. */
export class DeadLetter<Value> extends WithPayload<Value> implements FailedJob<Value> {
  readonly id: string;
  readonly payload: Bytes;
  readonly headers: MessageHeaders;
  readonly attempts: number;
  readonly error: string;
  readonly addedAt: number;
  readonly failedAt: number;

  /** @param skewMs - how far the queue's clock is ahead of this machine's */
  constructor(record: JobRecord, state: StateRecord, skewMs: number) {
    super();
    this.id = idOf(record);
    this.payload = Buffer.from(record.payload, "latin1");
    this.headers = settingsOf(record).headers ?? noHeaders;
    this.attempts = state.attempts;
    this.error = state.detail;
    this.addedAt = record.addedAt - skewMs;
    this.failedAt = state.at - skewMs;
  }
}
