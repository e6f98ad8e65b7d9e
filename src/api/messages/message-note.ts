/** The note of a message: all that travels beside its payload. It is one line of JSON in ASCII. */
import { type ErrorDetail, HearsayError } from "../errors.js";

/** Texts by name that travel with a message. Names are compared exactly. */
export type MessageHeaders = Readonly<Record<string, string>>;

/** Options for everything that is sent: messages, questions, jobs and answers. */
export interface NoteOptions {
  /** At most 8 KiB as JSON, where a character outside ASCII takes six bytes. Undefined values are left out. */
  readonly headers?: Readonly<Record<string, string | undefined>> | undefined;
  /** After this time no application gets it any more. The receiver compares with its own clock. Default: no limit. */
  readonly expiresInMs?: number | undefined;
}

/** The fields of a note. A reader ignores those that it does not know. */
export interface Note {
  readonly headers?: MessageHeaders | undefined;
  /** Milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
  /** Of a message in parts: the number of this part, from 0, and the number of all. */
  readonly part?: number | undefined;
  readonly partCount?: number | undefined;
  /** Of a request or job: its number at the calling process. */
  readonly call?: number | undefined;
  /** Of a job: the number of this attempt, from 1. */
  readonly attempt?: number | undefined;
  /**
   * Of a reply. `piece`: it begins or continues a stream. `end`: the stream has ended. `full`: the worker has no room
   * for a further job. `expired`: the question was not begun. `done`: the job is done, but has no result.
   * `busy`: the question would have waited too long. Of a job: `credited` or `isolated`, the kind of its credit.
   */
  readonly state?: string | undefined;
  /** Of a piece: the bytes of its stream up to its end, as credits count them. Release 0.3 has none. */
  readonly position?: number | undefined;
  /** Of a question: how long its asker waits from now on. */
  readonly timeoutMs?: number | undefined;
  /** Of a failure: the topic or pattern of the handler that has thrown, unless there is a `detail`. */
  readonly handler?: string | undefined;
  /** Of a failure: the code and data of an `AnswerError`. */
  readonly detail?: ErrorDetail | undefined;
}

/** The headers of a message that has none. */
export const noHeaders: MessageHeaders = Object.freeze({});

/** Half of what a batch has room for. */
const headersMaxBytes = 8_192;
const beyondAscii = /[\x7f-\uffff]/g;

/**
 * The note for what an application sends. Undefined if it needs none.
 *
 * @throws HearsayError `bad-option`; `too-large` for too many headers
 */
export function noteOf({ headers, expiresInMs }: NoteOptions, clockMs: () => number): Note | undefined {
  if (headers === undefined && expiresInMs === undefined) return undefined;
  if (expiresInMs !== undefined && !(typeof expiresInMs === "number" && expiresInMs > 0)) {
    throw new HearsayError("bad-option", `expiresInMs must be a number above 0, not ${expiresInMs}`);
  }
  const expiresAt = Number.isFinite(expiresInMs) ? Math.ceil(clockMs() + expiresInMs!) : undefined;
  const checked = headers === undefined ? undefined : checkedHeaders(headers);
  return checked === undefined && expiresAt === undefined ? undefined : { headers: checked, expiresAt };
}

/** A copy without undefined values. Undefined if it would be empty. */
function checkedHeaders(headers: NonNullable<NoteOptions["headers"]>): MessageHeaders | undefined {
  // A Map or the Headers of fetch would arrive empty.
  if (typeof headers !== "object" || headers === null || Symbol.iterator in headers) {
    throw new HearsayError("bad-option", "headers must be a plain object of strings");
  }
  const entries = Object.entries(headers).filter((entry): entry is [string, string] => entry[1] !== undefined);
  for (const [name, value] of entries) {
    if (typeof value === "string") continue;
    throw new HearsayError("bad-option", `the header ${JSON.stringify(name)} must be a string, not ${typeof value}`);
  }
  if (entries.length === 0) return undefined;
  const checked = Object.fromEntries(entries);
  const { length } = inAscii(checked);
  if (length <= headersMaxBytes) return checked;
  throw new HearsayError("too-large", `the headers have ${length} bytes, and the limit is ${headersMaxBytes}`);
}

/** The text of a note, as it travels. */
export function writeNote(note: Note | undefined): string | undefined {
  if (note === undefined) return undefined;
  return (note.headers ?? note.handler ?? note.detail) === undefined ? JSON.stringify(note) : inAscii(note);
}

function inAscii(value: object): string {
  return JSON.stringify(value).replace(beyondAscii, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Reads a note. Fields of the wrong type are left out, so that a faulty sender can't break the application. */
export function readNote(text: string | undefined): Note | undefined {
  if (!text) return undefined;
  let fields: Record<keyof Note, unknown>;
  try {
    fields = Object(JSON.parse(text));
  } catch {
    return undefined;
  }
  const { headers, state, handler } = fields;
  const detail = fields.detail as Partial<ErrorDetail> | null | undefined;
  const areHeaders = headers instanceof Object && Object.values(headers).every((value) => typeof value === "string");
  return {
    headers: areHeaders ? (headers as MessageHeaders) : undefined,
    expiresAt: numberOf(fields.expiresAt),
    part: numberOf(fields.part),
    partCount: numberOf(fields.partCount),
    call: numberOf(fields.call),
    attempt: numberOf(fields.attempt),
    state: typeof state === "string" ? state : undefined,
    position: numberOf(fields.position),
    timeoutMs: numberOf(fields.timeoutMs),
    handler: typeof handler === "string" ? handler : undefined,
    detail: typeof detail?.code === "string" ? (detail as ErrorDetail) : undefined,
  };
}

function numberOf(value: unknown): number | undefined {
  return typeof value === "number" ? value : undefined;
}

/** Whether the time of a message or note is over. It reads the clock only if there is a limit. */
export function isExpired(message: Pick<Note, "expiresAt"> | undefined, clockMs: () => number): boolean {
  return message?.expiresAt !== undefined && clockMs() >= message.expiresAt;
}
