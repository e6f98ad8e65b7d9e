/**
 * Decodes the records in the queue files of releases 0.5 to 2.0. Those files never change again, so neither does this.
 *
 * Specification: docs/internals/protocol/formats.md, "Records".
 */
import { ByteReader } from "../../protocol/wire/native/byte-reader.ts";

/** The last format of queue files. Release 0.5 has format 1, and 0.6 has format 2. */
export const lastFormat = 3;

const phases = ["waiting", "running", "failed", "completed", "doubtful", "detached"] as const;
const placements = ["kept", "last", "first"] as const;
const dedupeRoles = ["holder", "none", "parked"] as const;

/** Formats 1 and 2 mark a doubtful job by its error, a detached one by its worker's name, and a retry by its version. */
const doubtfulError = "restored from an outdated replica, and may already have run: retry or remove it";
const detachedSuffix = " detached";
const retryVersions = 2 ** 24;

interface JobKey {
  readonly producer: string;
  readonly seq: number;
}

/** The part of a job that never changes. Its payload has one character for each byte. */
export interface OldJob extends JobKey {
  readonly type: "job";
  readonly addedAt: number;
  readonly dueAt: number;
  readonly priority: number;
  readonly dedupeKey: string;
  readonly settings: string;
  readonly payload: string;
  readonly key?: string;
}

/** The fields of a state that ordinary jobs don't need. */
export interface OldExtension {
  readonly priority: number;
  readonly placement: (typeof placements)[number];
  readonly dedupeRole: (typeof dedupeRoles)[number];
  readonly delayMs: number;
  readonly claims: number;
  readonly claimedAt: number;
  readonly finishedAt: number;
  readonly token: string;
  readonly claimer: string;
  readonly leaseMs: number;
  readonly endedVersion: number;
  readonly isStalled: boolean;
}

/** The part of a job that changes. */
export interface OldState extends JobKey {
  readonly type: "state";
  readonly version: number;
  readonly phase: (typeof phases)[number];
  readonly attempts: number;
  readonly crashes: number;
  readonly at: number;
  readonly detail: string;
  readonly retriedVersion: number;
  readonly payloadVersion: number;
  readonly extension?: OldExtension;
}

/** A named value of a job, or a line of its log. An empty value is a deletion. */
export interface OldAttribute extends JobKey {
  readonly type: "attribute";
  readonly name: string;
  readonly version: number;
  readonly value: string;
}

/** A setting, label, schedule or window of a queue. An empty value is a deletion. */
export interface OldEntry {
  readonly type: "entry";
  readonly name: string;
  readonly at: number;
  readonly step: number;
  readonly term?: number;
  readonly expiresAt: number;
  readonly value: string;
}

/** A key of a store: a write, a key of a snapshot, or one that a transfer has staged. An empty value is a deletion. */
export interface OldValue {
  readonly type: "value" | "storedValue" | "stagedValue";
  readonly key: string;
  readonly version: number;
  readonly expiresAt: number;
  readonly value: string;
}

/** How much of one leader's log a copy has, and how much of that it knows to be confirmed. */
export interface Span {
  readonly term: number;
  readonly leader: string;
  readonly position: number;
  readonly confirmed: number;
}

/** A copy with a vote. A `lent` one is in a directory of another service, and a `temporary` one was in memory. */
export interface OldVoter {
  readonly id: string;
  readonly kind: "directory" | "file" | "temporary" | "lent";
  readonly address: string;
  /** Set in a list that needs no majority, for a voter that has drained or was given up. */
  readonly isExcused?: boolean | undefined;
  readonly services?: readonly string[] | undefined;
}

/** The voters of one queue. Lists are ordered by `since`, which a recovery raises, and then by `term` and `index`. */
export interface VoterList {
  /** Drawn when the queue was founded. Empty before release 0.8. */
  readonly lineage: string;
  readonly since: number;
  readonly term: number;
  readonly index: number;
  readonly voters: readonly OldVoter[];
  readonly copies: number;
  /** Who has chosen `copies`, unless it is a default. */
  readonly chosenBy?: "application" | "operator" | undefined;
  /** The services that have opened the queue, the earliest first. */
  readonly services?: readonly string[] | undefined;
  /** Makes a list of fewer than three directories need its majority, if it names the list's `since`. */
  readonly mark?: { readonly since?: number | undefined; readonly provisionalSince?: number | undefined } | undefined;
}

/** A version of a store, and the term that wrote it. */
export interface KeyPosition {
  readonly writer: string;
  readonly version: number;
}

/** A record about a store as a whole. */
export type KeysStep = { readonly type: "keys" } & (
  | ({ readonly step: "writer" } & KeyPosition)
  | { readonly step: "floor"; readonly version: number }
  | { readonly step: "snapshot" | "end"; readonly lineage: { readonly positions: readonly KeyPosition[] } }
  | { readonly step: "begin"; readonly base?: KeyPosition | undefined }
);

/** The records that say what a copy contains. The decoder skips all others. */
export type OldRecord =
  | OldJob
  | OldState
  | OldAttribute
  | OldEntry
  | OldValue
  | KeysStep
  | (JobKey & { readonly type: "done"; readonly last: number })
  | (JobKey & { readonly type: "removal" | "reset" })
  | { readonly type: "forget"; readonly producer: string }
  | { readonly type: "pause"; readonly version: number; readonly isPaused: boolean }
  | { readonly type: "horizon"; readonly at: number }
  | { readonly type: "clock"; readonly skewMs: number }
  | { readonly type: "clear" | "resetValues" }
  | { readonly type: "history"; readonly spans: readonly Span[] }
  | ({ readonly type: "mark" } & Omit<Span, "leader">)
  /** A vote of release 0.7 has no `copyId`. */
  | { readonly type: "vote"; readonly term: number; readonly copyId: string | undefined }
  | { readonly type: "voters"; readonly list: VoterList }
  | { readonly type: "replicaCount"; readonly count: number };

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

  /** Skips fields: `n` stands for a number, and `s` for a string. */
  pass(fields: string): undefined {
    for (const field of fields)
      if (field === "n") this.varint();
      else this.skip(this.varint());
  }
}

/** Decodes a page. The records share no memory with it. @throws Error if the page is malformed */
export function decodeRecords(page: Buffer, format: number | undefined): OldRecord[] {
  const from = new PageReader(page);
  const records: OldRecord[] = [];
  let producer = "";
  while (from.left > 0) {
    const code = from.u8();
    // `text` shares one string among the jobs of a producer.
    if (code === 0) producer = from.text();
    const record = code === 0 ? undefined : readRecord(from, code, producer);
    if (record !== undefined)
      records.push(record.type === "state" && format !== lastFormat ? fromOlder(record) : record);
  }
  return records;
}

function fromOlder(record: OldState): OldState {
  const { version, phase, detail } = record;
  if (phase === "failed" && detail === doubtfulError) return { ...record, phase: "doubtful", detail: "" };
  const state = { ...record, retriedVersion: version - (version % retryVersions) };
  if (phase !== "running" || !detail.endsWith(detachedSuffix)) return state;
  return { ...state, phase: "detached", detail: detail.slice(0, -detachedSuffix.length) };
}

function readRecord(from: PageReader, code: number, producer: string): OldRecord | undefined {
  switch (code) {
    case 1:
    case 13:
      return readJob(from, producer, code === 13);
    case 2:
    case 14:
      return readState(from, producer, code === 14);
    case 3: {
      const done = { type: "done", producer, seq: from.varint(), last: from.varint() } as const;
      return from.pass("n") ?? done;
    }
    case 4:
      return { type: "pause", version: from.varint(), isPaused: from.varint(1) === 1 };
    case 5:
      return { type: "forget", producer };
    case 6:
      return { type: "horizon", at: from.int() };
    case 7:
      return { type: "clock", skewMs: from.int() };
    case 8:
      return { type: "clear" };
    case 9:
    case 10:
      return from.pass("n");
    case 11:
      return from.pass("nn");
    case 12:
      return readResult(from);
    case 15: {
      const [seq, name] = [from.varint(), from.string()];
      const version = from.varint();
      return {
        type: "attribute",
        producer,
        seq,
        name,
        version,
        value: from.string(name === "payload" ? "latin1" : "utf8"),
      };
    }
    case 16:
      return {
        type: "entry",
        name: from.string(),
        at: from.int(),
        step: from.varint(),
        expiresAt: from.int(),
        value: from.string(),
      };
    case 17:
      return from.pass("nnss");
    case 18: {
      const seq = from.varint();
      return from.pass("nn") ?? { type: "removal", producer, seq };
    }
    case 19:
      return { type: "reset", producer, seq: from.varint() };
    case 20:
      return { type: "resetValues" };
    case 21:
      return from.pass("sns");
    case 22: {
      const readSpan = (): Span => ({
        term: from.varint(),
        leader: from.string(),
        position: from.varint(),
        confirmed: from.varint(),
      });
      return { type: "history", spans: Array.from({ length: from.varint(from.left) }, readSpan) };
    }
    case 23:
      return { type: "mark", term: from.varint(), position: from.varint(), confirmed: from.varint() };
    case 24:
      // The copy's ID follows the name of the leader.
      return { type: "vote", term: from.varint(), copyId: from.string().split(" ")[1] };
    // The next two codes, and 28, extend the record that follows them.
    case 25: {
      const versions = { retriedVersion: from.varint(), payloadVersion: from.varint() };
      return Object.assign(readRecord(from, from.u8(), producer) as OldState, versions);
    }
    case 26: {
      const term = from.varint();
      return Object.assign(readRecord(from, from.u8(), producer) as OldEntry, { term });
    }
    case 27:
      return { type: "replicaCount", count: from.varint() };
    case 28:
      return from.pass("s");
    case 29:
    case 30:
    case 31: {
      const type = code === 29 ? "value" : code === 30 ? "storedValue" : "stagedValue";
      return { type, key: from.string(), version: from.varint(), expiresAt: from.int(), value: from.string() };
    }
    case 32:
      return JSON.parse(from.string());
    default:
      throw new RangeError(`it has a record of the unknown type ${code}`);
  }
}

/** Format 3 has no code for a list of voters, which is therefore the JSON in the result of job 0. */
function readResult(from: PageReader): OldRecord | undefined {
  const [completed, postponed] = [1, 5];
  const seq = from.varint();
  from.pass("nn");
  const outcome = from.varint();
  if (seq !== 0 || outcome !== completed) return from.pass(outcome === postponed ? "n" : "s");
  const record = JSON.parse(from.string());
  return record.type === "voters" ? record : undefined;
}

/** A property that is added to an object later takes more memory, so each shape has its own literal. */
function readJob(from: PageReader, producer: string, hasKey: boolean): OldJob {
  const [seq, addedAt] = [from.varint(), from.int()];
  const [dueAt, priority] = [addedAt + from.varint(), from.int()];
  const [dedupeKey, settings, payload] = [from.string(), from.string(), from.string("latin1")];
  return hasKey
    ? { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload, key: from.string() }
    : { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload };
}

function readState(from: PageReader, producer: string, isExtended: boolean): OldState {
  const state: OldState = {
    type: "state",
    producer,
    seq: from.varint(),
    version: from.varint(),
    phase: from.oneOf(phases),
    attempts: from.varint(),
    crashes: from.varint(),
    at: from.int(),
    detail: from.string(),
    retriedVersion: 0,
    payloadVersion: 0,
  };
  return isExtended ? { ...state, extension: readExtension(from) } : state;
}

function readExtension(from: PageReader): OldExtension {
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
