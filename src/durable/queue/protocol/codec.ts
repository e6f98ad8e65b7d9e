/**
 * Encodes pages of records. Files contain these bytes, so the codes and fields must never change. A page of an older
 * format uses some of the codes, with the meanings that `file/older-records.ts` translates.
 */
import { ByteReader } from "../../../protocol/wire/native/byte-reader.ts";
import { putVarint } from "../../../protocol/wire/native/byte-writer.ts";
import type { RawValueRecord, ValueRecord } from "../model/key-records.ts";
import {
  dedupeRoles,
  type EntryRecord,
  encodingOf,
  type JobRecord,
  type Outcome,
  outcomes,
  phases,
  placements,
  type QueueRecord,
  type ResultRecord,
  recordBytes,
  resultOf,
  type StateExtension,
  type StateRecord,
  textOf,
} from "../model/records.ts";

/** `producer` names the producer of the records that follow it in the page. */
const codes = {
  producer: 0,
  job: 1,
  state: 2,
  done: 3,
  pause: 4,
  forget: 5,
  horizon: 6,
  clock: 7,
  clear: 8,
  key: 9,
  cancel: 10,
  settled: 11,
  result: 12,
  extendedJob: 13,
  extendedState: 14,
  attribute: 15,
  entry: 16,
  event: 17,
  removal: 18,
  reset: 19,
  resetValues: 20,
  calls: 21,
  history: 22,
  mark: 23,
  vote: 24,
  calledState: 25,
  termEntry: 26,
  replicaCount: 27,
  tracedResult: 28,
  value: 29,
  rawValue: 29,
  storedValue: 30,
  stagedValue: 31,
  keys: 32,
} as const;

class PageWriter {
  readonly bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, start: number) {
    this.bytes = bytes;
    this.at = start;
  }

  uint(value: number): this {
    this.at = putVarint(this.bytes, this.at, value);
    return this;
  }

  int(value: number): this {
    return this.uint(value < 0 ? -2 * value - 1 : 2 * value);
  }

  string(value: string, encoding: "utf8" | "latin1" = "utf8"): this {
    if (value === "") return this.uint(0);
    // Most strings are short and ASCII. For those, two calls into native code cost more than this loop.
    if (value.length < 128) {
      const { bytes, at } = this;
      let count = 0;
      for (let code = value.charCodeAt(0); code < 0x80; code = value.charCodeAt(++count)) {
        bytes[at + 1 + count] = code;
        if (count + 1 < value.length) continue;
        bytes[at] = value.length;
        this.at += 1 + value.length;
        return this;
      }
    }
    const length = Buffer.byteLength(value, encoding);
    this.uint(length);
    this.at += this.bytes.write(value, this.at, length, encoding);
    return this;
  }

  raw(value: Uint8Array): this {
    this.uint(value.length).bytes.set(value, this.at);
    this.at += value.length;
    return this;
  }
}

class PageReader extends ByteReader {
  readonly #page: Buffer;

  constructor(page: Buffer) {
    super(page.length);
    this.#page = page;
    this.begin(page, 0, page.length);
  }

  int(): number {
    const value = this.varint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  string(encoding: "utf8" | "latin1" = "utf8"): string {
    const length = this.varint();
    return length === 0 ? "" : this.#page.toString(encoding, this.skip(length), this.at);
  }

  oneOf<Value>(values: readonly Value[]): Value {
    return values[this.varint(values.length - 1)]!;
  }
}

/** The same memory as a `Buffer`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Encodes records into a new buffer. Its first `headBytes` bytes are uninitialized, and the caller must fill them. */
export function encodePage(records: readonly QueueRecord[], headBytes: number): Buffer {
  const bytes = Buffer.allocUnsafe(records.reduce((sum, record) => sum + recordBytes(record), headBytes));
  return bytes.subarray(0, encodeInto(records, bytes, headBytes));
}

/** Encodes a page at `start`, where there must be space for the `recordBytes` of its records. @returns its end */
export function encodeInto(records: readonly QueueRecord[], bytes: Buffer, start: number): number {
  const to = new PageWriter(bytes, start);
  let producer = "";
  for (const record of records) {
    if ("producer" in record && record.producer !== producer) {
      producer = record.producer;
      to.uint(codes.producer).string(producer);
    }
    // These three codes are prefixes: each precedes the code of the record that it extends.
    if (record.type === "state" && (record.retriedVersion || record.payloadVersion))
      to.uint(codes.calledState)
        .uint(record.retriedVersion ?? 0)
        .uint(record.payloadVersion ?? 0);
    else if (record.type === "entry" && record.term) to.uint(codes.termEntry).uint(record.term);
    else if (record.type === "result") writeTrace(to, record);
    if (record.type === "job" && record.key !== undefined)
      writeFields(to.uint(codes.extendedJob), record).string(record.key);
    else if (record.type === "state" && record.extension !== undefined)
      writeExtension(writeFields(to.uint(codes.extendedState), record), record.extension);
    else if (record.type === "voters" || record.type === "foundings")
      writeFields(to.uint(codes.result), wrapped(record));
    else writeFields(to.uint(codes[record.type]), record);
  }
  return to.at;
}

/**
 * Writes a result's stack and detail. The format has one code for both, so the detail is a second prefix of that kind.
 */
function writeTrace(to: PageWriter, result: ResultRecord): void {
  const stack = "stack" in result ? result.stack : undefined;
  const detail = "detail" in result ? result.detail : undefined;
  if (stack || detail) to.uint(codes.tracedResult).string(stack ?? "");
  if (detail) to.uint(codes.tracedResult).string(detail);
}

/**
 * Format 3 has no code for voters and foundings, and a reader takes an unknown code for damage. So these records are
 * encoded as the result of job 0, which does not exist.
 */
function wrapped(record: QueueRecord): ResultRecord {
  const noAttempt = { producer: "", seq: 0, version: 0, attempts: 0 };
  return resultOf(noAttempt, { outcome: "completed", value: JSON.stringify(record) });
}

function readResult(from: PageReader, producer: string): QueueRecord {
  const attempt = { producer, seq: from.varint(), version: from.varint(), attempts: from.varint() };
  const outcome = readOutcome(from);
  return attempt.seq === 0 && outcome.outcome === "completed" ? JSON.parse(outcome.value) : resultOf(attempt, outcome);
}

/**
 * The copy's ID is appended to the leader's name. A vote of release 0.7 has none.
 */
function readVote(from: PageReader): QueueRecord {
  const term = from.varint();
  const [leader = "", copyId] = from.string().split(" ");
  return { type: "vote", term, leader, copyId };
}

function writeFields(to: PageWriter, record: Exclude<QueueRecord, { type: "voters" | "foundings" }>): PageWriter {
  switch (record.type) {
    case "job":
      to.uint(record.seq)
        .int(record.addedAt)
        .uint(record.dueAt - record.addedAt)
        .int(record.priority);
      return to.string(record.dedupeKey).string(record.settings).string(record.payload, "latin1");
    case "state":
      to.uint(record.seq).uint(record.version).uint(phases.indexOf(record.phase));
      return to.uint(record.attempts).uint(record.crashes).int(record.at).string(record.detail);
    case "done":
      return to.uint(record.seq).uint(record.last).int(record.at);
    case "pause":
      return to.uint(record.version).uint(Number(record.isPaused));
    case "horizon":
      return to.int(record.at);
    case "clock":
      return to.int(record.skewMs);
    case "key":
    case "cancel":
    case "reset":
      return to.uint(record.seq);
    case "removal":
      return to.uint(record.seq).int(record.at).uint(Number(record.isOutcome));
    case "calls":
      return to.string(record.sender).uint(record.last).string(record.results);
    case "history":
      to.uint(record.spans.length);
      for (const span of record.spans) to.uint(span.term).string(span.leader).uint(span.position).uint(span.confirmed);
      return to;
    case "mark":
      return to.uint(record.term).uint(record.position).uint(record.confirmed);
    case "vote":
      return to
        .uint(record.term)
        .string(record.copyId === undefined ? record.leader : `${record.leader} ${record.copyId}`);
    case "replicaCount":
      return to.uint(record.count);
    case "settled":
      return to.uint(record.seq).uint(record.version);
    case "result":
      to.uint(record.seq).uint(record.version).uint(record.attempts);
      to.uint(outcomes.indexOf(record.outcome));
      return record.outcome === "postponed" ? to.uint(record.delayMs) : to.string(textOf(record));
    case "attribute":
      return to.uint(record.seq).string(record.name).uint(record.version).string(record.value, encodingOf(record.name));
    case "entry":
      return to.string(record.name).int(record.at).uint(record.step).int(record.expiresAt).string(record.value);
    case "event":
      return to.uint(record.id).uint(record.previousId).string(record.head).string(record.data);
    case "value":
    case "storedValue":
    case "stagedValue":
      return to.string(record.key).uint(record.version).int(record.expiresAt).string(record.value);
    case "rawValue":
      return to.string(record.key).uint(record.version).int(record.expiresAt).raw(record.value);
    case "keys":
      return to.string(JSON.stringify(record));
    case "forget":
    case "clear":
    case "resetValues":
      return to;
  }
}

function writeExtension(to: PageWriter, extension: StateExtension): void {
  to.int(extension.priority).uint(placements.indexOf(extension.placement));
  to.uint(dedupeRoles.indexOf(extension.dedupeRole)).uint(extension.delayMs);
  to.uint(extension.claims).int(extension.claimedAt).int(extension.finishedAt);
  to.string(extension.token).string(extension.claimer).uint(extension.leaseMs);
  to.uint(extension.endedVersion).uint(Number(extension.isStalled));
}

function readExtension(from: PageReader): StateExtension {
  return {
    priority: from.int(),
    placement: from.oneOf(placements),
    dedupeRole: from.oneOf(dedupeRoles),
    delayMs: from.varint(),
    claims: from.varint(),
    claimedAt: from.int(),
    finishedAt: from.int(),
    token: from.string(),
    claimer: from.string(),
    leaseMs: from.varint(),
    endedVersion: from.varint(),
    isStalled: from.varint(1) === 1,
  };
}

function readOutcome(from: PageReader): Outcome {
  const outcome = from.oneOf(outcomes);
  if (outcome === "postponed") return { outcome, delayMs: from.varint() };
  const text = from.string();
  if (outcome === "completed") return { outcome, value: text };
  if (outcome === "error" || outcome === "fatal") return { outcome, error: text };
  if (outcome === "running" && text !== "") return { outcome, startedAt: Number(text) };
  return { outcome };
}

/** Decodes a page. The records share no memory with it. @throws Error if the page is malformed */
export function decodePage(page: Buffer): QueueRecord[] {
  const from = new PageReader(page);
  const records: QueueRecord[] = [];
  let producer = "";
  while (from.left > 0) {
    const code = from.u8();
    // `text` shares one string among the jobs of a producer. Names are short, so their length is one byte.
    if (code === codes.producer) producer = from.text();
    else records.push(readFields(from, code, producer));
  }
  return records;
}

/** Decodes a page of `value` records. Their values share its memory. @throws Error if the page has anything else */
export function decodeRawValues(page: Buffer): RawValueRecord[] {
  const from = new PageReader(page);
  const records: RawValueRecord[] = [];
  while (from.left > 0) {
    if (from.u8() !== codes.value) throw new RangeError("the page has a record that is not a key");
    const key = from.string();
    const version = from.varint();
    const expiresAt = from.int();
    const value = page.subarray(from.skip(from.varint()), from.at);
    records.push({ type: "rawValue", key, version, expiresAt, value });
  }
  return records;
}

/** A property that is added to an object later needs an allocation of its own, so each shape has its own literal. */
function readJob(from: PageReader, producer: string, hasKey: boolean): JobRecord {
  const seq = from.varint();
  const addedAt = from.int();
  const dueAt = addedAt + from.varint();
  const priority = from.int();
  const dedupeKey = from.string();
  const settings = from.string();
  const payload = from.string("latin1");
  return hasKey
    ? { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload, key: from.string() }
    : { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload };
}

function readState(from: PageReader, producer: string, isExtended: boolean): StateRecord {
  const seq = from.varint();
  const version = from.varint();
  const phase = from.oneOf(phases);
  const attempts = from.varint();
  const crashes = from.varint();
  const at = from.int();
  const detail = from.string();
  const type = "state";
  const retriedVersion = 0;
  const payloadVersion = 0;
  if (!isExtended)
    return { type, producer, seq, version, phase, attempts, crashes, at, detail, retriedVersion, payloadVersion };
  const extension = readExtension(from);
  return {
    type,
    producer,
    seq,
    version,
    phase,
    attempts,
    crashes,
    at,
    detail,
    retriedVersion,
    payloadVersion,
    extension,
  };
}

function readValue(from: PageReader, type: ValueRecord["type"]): ValueRecord {
  return { type, key: from.string(), version: from.varint(), expiresAt: from.int(), value: from.string() };
}

function readFields(from: PageReader, code: number, producer: string): QueueRecord {
  switch (code) {
    case codes.job:
    case codes.extendedJob:
      return readJob(from, producer, code === codes.extendedJob);
    case codes.state:
    case codes.extendedState:
      return readState(from, producer, code === codes.extendedState);
    case codes.done:
      return { type: "done", producer, seq: from.varint(), last: from.varint(), at: from.int() };
    case codes.pause:
      return { type: "pause", version: from.varint(), isPaused: from.varint(1) === 1 };
    case codes.forget:
      return { type: "forget", producer };
    case codes.horizon:
      return { type: "horizon", at: from.int() };
    case codes.clock:
      return { type: "clock", skewMs: from.int() };
    case codes.clear:
      return { type: "clear" };
    case codes.key:
      return { type: "key", producer, seq: from.varint() };
    case codes.cancel:
      return { type: "cancel", producer, seq: from.varint() };
    case codes.settled:
      return { type: "settled", producer, seq: from.varint(), version: from.varint() };
    case codes.result:
      return readResult(from, producer);
    case codes.attribute: {
      const seq = from.varint();
      const name = from.string();
      return { type: "attribute", producer, seq, name, version: from.varint(), value: from.string(encodingOf(name)) };
    }
    case codes.entry:
      return {
        type: "entry",
        name: from.string(),
        at: from.int(),
        step: from.varint(),
        expiresAt: from.int(),
        value: from.string(),
      };
    case codes.event:
      return { type: "event", id: from.varint(), previousId: from.varint(), head: from.string(), data: from.string() };
    case codes.removal:
      return { type: "removal", producer, seq: from.varint(), at: from.int(), isOutcome: from.varint(1) === 1 };
    case codes.reset:
      return { type: "reset", producer, seq: from.varint() };
    case codes.resetValues:
      return { type: "resetValues" };
    case codes.calls:
      return { type: "calls", sender: from.string(), last: from.varint(), results: from.string() };
    case codes.history: {
      const spans = Array.from({ length: from.varint(from.left) }, () => ({
        term: from.varint(),
        leader: from.string(),
        position: from.varint(),
        confirmed: from.varint(),
      }));
      return { type: "history", spans };
    }
    case codes.mark:
      return { type: "mark", term: from.varint(), position: from.varint(), confirmed: from.varint() };
    case codes.vote:
      return readVote(from);
    case codes.replicaCount:
      return { type: "replicaCount", count: from.varint() };
    case codes.value:
      return readValue(from, "value");
    case codes.storedValue:
      return readValue(from, "storedValue");
    case codes.stagedValue:
      return readValue(from, "stagedValue");
    case codes.keys:
      return JSON.parse(from.string());
    case codes.calledState: {
      const versions = { retriedVersion: from.varint(), payloadVersion: from.varint() };
      return Object.assign(readFields(from, from.u8(), producer) as StateRecord, versions);
    }
    case codes.termEntry: {
      const term = from.varint();
      return Object.assign(readFields(from, from.u8(), producer) as EntryRecord, { term });
    }
    case codes.tracedResult: {
      const stack = from.string();
      const next = from.u8();
      if (next !== codes.tracedResult) return Object.assign(readFields(from, next, producer), { stack });
      const detail = from.string();
      return Object.assign(readFields(from, from.u8(), producer), stack === "" ? { detail } : { stack, detail });
    }
    default:
      throw new RangeError(`unknown record type ${code}`);
  }
}
