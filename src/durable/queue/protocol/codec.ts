/** Encodes pages of records. The log and backups contain these bytes, so the codes and fields must never change. */
import { ByteReader } from "../../../protocol/wire/native/byte-reader.ts";
import { putVarint } from "../../../protocol/wire/native/byte-writer.ts";
import type { RawValueRecord } from "../model/key-records.ts";
import {
  dedupeRoles,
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
  pause: 4,
  cancel: 10,
  settled: 11,
  result: 12,
  extendedJob: 13,
  extendedState: 14,
  attribute: 15,
  entry: 16,
  event: 17,
  tracedResult: 28,
  value: 29,
  rawValue: 29,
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
    if (record.type === "result") writeTrace(to, record);
    if (record.type === "job" && record.key !== undefined)
      writeFields(to.uint(codes.extendedJob), record).string(record.key);
    else if (record.type === "state" && record.extension !== undefined)
      writeExtension(writeFields(to.uint(codes.extendedState), record), record.extension);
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

function writeFields(to: PageWriter, record: QueueRecord): PageWriter {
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
    case "pause":
      return to.uint(record.version).uint(Number(record.isPaused));
    case "cancel":
      return to.uint(record.seq);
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
      return to.string(record.key).uint(record.version).int(record.expiresAt).string(record.value);
    case "rawValue":
      return to.string(record.key).uint(record.version).int(record.expiresAt).raw(record.value);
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
  if (!isExtended) return { type, producer, seq, version, phase, attempts, crashes, at, detail };
  return { type, producer, seq, version, phase, attempts, crashes, at, detail, extension: readExtension(from) };
}

function readFields(from: PageReader, code: number, producer: string): QueueRecord {
  switch (code) {
    case codes.job:
    case codes.extendedJob:
      return readJob(from, producer, code === codes.extendedJob);
    case codes.state:
    case codes.extendedState:
      return readState(from, producer, code === codes.extendedState);
    case codes.pause:
      return { type: "pause", version: from.varint(), isPaused: from.varint(1) === 1 };
    case codes.cancel:
      return { type: "cancel", producer, seq: from.varint() };
    case codes.settled:
      return { type: "settled", producer, seq: from.varint(), version: from.varint() };
    case codes.result:
      return resultOf(
        { producer, seq: from.varint(), version: from.varint(), attempts: from.varint() },
        readOutcome(from),
      );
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
    case codes.value:
      return { type: "value", key: from.string(), version: from.varint(), expiresAt: from.int(), value: from.string() };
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
