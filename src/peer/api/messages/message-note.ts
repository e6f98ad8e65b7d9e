/**
 * A *note* is a message's metadata, such as its headers, expiry and call number, as one line of ASCII JSON.
 *
 * Specification: docs/internals/protocol/calls.md, "Notes".
 */
import { type ErrorDetail, HearsayError } from "../errors.ts";

/** String headers that travel with a message. Names are case-sensitive. */
export type MessageHeaders = Readonly<Record<string, string>>;

/** Options for everything that is sent: messages, requests, jobs and replies. */
export interface NoteOptions {
  /**
   * A plain object with case-sensitive names and string values. Undefined values are left out. Convert a `Map` or Fetch
   * `Headers` with `Object.fromEntries`. At most 8 KiB as JSON, where a character outside ASCII takes six bytes.
   * Default: none.
   */
  readonly headers?: Readonly<Record<string, string | undefined>> | undefined;
  /**
   * The time to live, judged by the receiver's clock, so **choose a value well above your clock skew**. It never
   * interrupts a handler that has started. Default: no limit.
   *
   * - An expired message is silently skipped, also in a replay or a buffer. It is retained like any other, and
   *   `publish` and `send` still resolve.
   * - If a request, a job or its reply expires, the call rejects with `expired`. A job gets no further attempt.
   * - For `ask`, the peer is listed in `missing` with the reason `timeout`.
   */
  readonly expiresInMs?: number | undefined;
}

/** The fields of a note. A reader ignores those that it does not know. */
export interface Note {
  readonly headers?: MessageHeaders | undefined;
  /** Milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
  /** In a multipart message: the index of this part, from 0. `partCount` is the total. */
  readonly part?: number | undefined;
  readonly partCount?: number | undefined;
  /** In a request or job: the call number, which is unique within the calling process. */
  readonly call?: number | undefined;
  /** In a job: the number of this attempt, from 1. */
  readonly attempt?: number | undefined;
  /**
   * In a job, the kind of credit that it uses: `credited` or `isolated`. In a reply:
   *
   * - `piece`: a chunk of a stream. `end`: the end of the stream.
   * - `expired`, `busy`: the request was not started, because it had expired or would have waited too long.
   * - `done`: the job has finished without a result, and must not be retried.
   */
  readonly state?: string | undefined;
  /** With `busy`: the responder has a standing queue, which has not emptied for longer than any burst lasts. */
  readonly isStanding?: true | undefined;
  /** In the empty answer to a job: its worker has returned something that is no payload. */
  readonly isDropped?: true | undefined;
  /**
   * In a chunk: the stream offset at which the chunk ends. It includes the overhead per chunk, as stream credits do.
   */
  readonly position?: number | undefined;
  /** In a request: the caller's remaining timeout. */
  readonly timeoutMs?: number | undefined;
  /** In a failure: the topic or pattern of the handler that has thrown, unless there is a `detail`. */
  readonly handler?: string | undefined;
  /** In a failure: the code and data of an `AnswerError`. */
  readonly detail?: ErrorDetail | undefined;
}

/** The headers of a message that has none. */
export const noHeaders: MessageHeaders = Object.freeze({});

/** Headers may use half of the space that a batch has for notes. */
const headersMaxBytes = 8_192;
const beyondAscii = /[\x7f-\uffff]/g;

/**
 * Builds the note of an outgoing message from the application's options. Undefined if the message needs no note.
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

/** Validates the headers, and copies them without undefined values. Returns undefined if no header is left. */
function checkedHeaders(headers: NonNullable<NoteOptions["headers"]>): MessageHeaders | undefined {
  // Reject iterables: a `Map` or the `Headers` of `fetch` has no own properties, and would silently arrive empty.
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

/** Serializes a note for the wire. */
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
    isStanding: fields.isStanding === true || undefined,
    isDropped: fields.isDropped === true || undefined,
    position: numberOf(fields.position),
    timeoutMs: numberOf(fields.timeoutMs),
    handler: typeof handler === "string" ? handler : undefined,
    detail: typeof detail?.code === "string" ? (detail as ErrorDetail) : undefined,
  };
}

function numberOf(value: unknown): number | undefined {
  return typeof value === "number" ? value : undefined;
}

/** Whether a message or note has expired. The clock is read only if it has an expiry. */
export function isExpired(message: Pick<Note, "expiresAt"> | undefined, clockMs: () => number): boolean {
  return message?.expiresAt !== undefined && clockMs() >= message.expiresAt;
}
