/**
 * A job as the state machine sees it: the bytes of its row, and the records that clients get of it.
 *
 * Specification: docs/internals/protocol/formats.md, "Jobs".
 */
import { crc32 } from "node:zlib";
import { DamageError } from "../../storage/damage.ts";
import { type AttributeName, attributeOverheadBytes } from "../model/attributes.ts";
import { childrenDetail } from "../model/flows.ts";
import {
  idOf,
  type JobRecord,
  type JobSettings,
  overdueDetail,
  runKeyPrefix,
  type StateExtension,
  type StateRecord,
} from "../model/records.ts";
import { asBuffer } from "../protocol/codec.ts";
import type { JobListState } from "../types.ts";

/** Each job is in one list. The codes are stored. */
export const lists = {
  /** Due, and waiting for a worker. */
  ready: 0,
  /** Like `ready`, for a job that may be what crashes its workers. */
  suspect: 1,
  delayed: 2,
  /** Delayed, and once it is due *overdue*: as on Redis, a job of BullMQ counts as delayed until a worker asks. */
  held: 3,
  /** It waits until the job that holds its `dedupeKey` has finished, and is neither listed nor counted. */
  parked: 4,
  running: 5,
  /** Completed, and subject to the queue's retention. */
  completed: 6,
  /** Completed, and kept for its own `keepResultMs`. */
  kept: 7,
  failed: 8,
  /** A failed run of a schedule. Runs are added even to a full queue, so these may be evicted. */
  failedRun: 9,
  doubtful: 10,
  /** Due, and waiting for another job of its group. See `groups.ts`. */
  blocked: 11,
  /** It waits for its children, and counts as delayed. See `flows.ts`. */
  parent: 12,
  /** No job is stored in this list. It is that of a deleted one. */
  gone: 15,
} as const;

/** The code of a list. */
export type List = (typeof lists)[keyof typeof lists];

/** The state in which applications see the jobs of each list. */
export const listStates: readonly JobListState[] = [
  "waiting",
  "waiting",
  "delayed",
  "delayed",
  "delayed",
  "running",
  "completed",
  "completed",
  "failed",
  "failed",
  "doubtful",
  "waiting",
  "delayed",
];

/** A value that is in the job's row, or the size of one that has a row of its own. */
export type Part = string | number;

/** The attributes besides the payload. */
export type ValueName = Exclude<AttributeName, "payload">;

/** What a claim, or the times of a finished attempt, count toward `maxBytes`. */
const claimBytes = 64;
/** The CRC-32 of any bytes that end with their own CRC-32. */
const crcResidue = 0x2144df1c;
/** JSON has no line feed, so one ends the head of a row. */
const lineFeed = 10;

const utf8Bytes = (text: string): number => (text === "" ? 0 : Buffer.byteLength(text));

/** The size of an attribute's value. */
export function bytesOfPart(part: Part | undefined): number {
  return typeof part === "string" ? utf8Bytes(part) : (part ?? 0);
}

/** A stored job. Change it only between `Queue.leave` and `Queue.enter`. Times are on the deployment's clock. */
export class Job {
  /** The key of its row. */
  id = 0;
  readonly producer: string;
  readonly seq: number;
  list: List = lists.gone;
  addedAt = 0;
  /** When it was due as it was added. */
  firstDueAt = 0;
  /** When it is due, or when it has finished. */
  at = 0;
  /** Breaks ties, and is unique in the queue. Negative if the job was moved ahead of the waiting ones. */
  turn = 0;
  priority = 0;
  /** As in a {@link JobRecord}, and so are the next three. */
  key: string | undefined = undefined;
  dedupeKey = "";
  settings = "";
  payload: Part = "";
  /** Names the last attempt, and rises with each. 0 before the first. */
  version = 0;
  /** What a worker reports of this attempt, or an earlier one, no longer counts. */
  endedVersion = 0;
  attempts = 0;
  crashes = 0;
  /** The worker of a running job, the error of a failed one, or the due time of a doubtful one. */
  detail = "";
  /** When the running attempt was assigned. 0 if that is unknown. */
  startedAt = 0;
  /** Whether a call has given it another due time. */
  isMoved = false;
  /** Whether it has given up its `dedupeKey`, or passed it to a window. */
  hasFreedKey = false;
  /** From here on as in a {@link StateExtension}. */
  delayMs = 0;
  claims = 0;
  claimedAt = -1;
  finishedAt = -1;
  token = "";
  claimer = "";
  leaseMs = 0;
  isStalled = false;
  values: { [Name in ValueName]?: Part } | undefined = undefined;
  logLines = 0;
  logBytes = 0;
  lastLine = 0;
  /** Its place in its group. 0 if it has no group. */
  place = 0;
  /** The number of its children in each of the `childStates`. Undefined if it has never had any. */
  children: number[] | undefined = undefined;
  childBytes = 0;
  /**
   * Set while its children are added, imported or removed in several entries, so that it must keep waiting. `lacking` is
   * `adding` after one of them was refused.
   */
  hold: "" | "adding" | "lacking" | "importing" | "removing" = "";
  /** Not stored apart from the settings. */
  group: string | undefined = undefined;
  /** Not stored: the list that its row is in. A running job's row is written late, so it may have none. */
  rowList: List = lists.gone;
  /** Not stored: the kinds of name under which it can be found, as bits. */
  nameKinds = 0;

  constructor(producer: string, seq: number) {
    this.producer = producer;
    this.seq = seq;
  }

  /** What the application calls it: its key, or else its ID. */
  get name(): string {
    return this.key || idOf(this);
  }

  get state(): JobListState {
    return listStates[this.list]!;
  }

  /** Whether it waits only for a worker. */
  get isWaiting(): boolean {
    return this.list <= lists.suspect;
  }

  get isBlocked(): boolean {
    return this.list === lists.blocked;
  }

  get awaitsChildren(): boolean {
    return this.list === lists.parent;
  }

  /** Whether it waits for a time. */
  get isDelayed(): boolean {
    return this.list === lists.delayed || this.list === lists.held;
  }

  /** Whether it is waiting, blocked or delayed. */
  get isPending(): boolean {
    return this.list <= lists.held || this.isBlocked;
  }

  get isRunning(): boolean {
    return this.list === lists.running;
  }

  /** Whether it has finished, or has been deleted. */
  get hasEnded(): boolean {
    return this.list > lists.running && !this.isBlocked && !this.awaitsChildren;
  }

  /** Whether its last attempt was claimed by its worker, instead of being assigned. */
  get isClaimed(): boolean {
    return this.leaseMs > 0;
  }

  /** A single lost worker is usually not the job's fault, and a worker that claims its jobs judges them itself. */
  get isSuspect(): boolean {
    return this.crashes >= 2 && !this.isClaimed;
  }

  /** Header values are strings, so a header named `adapter` can't match. */
  get isOfBullmq(): boolean {
    return this.settings.includes('"adapter":{');
  }

  /** Each call parses the settings again. */
  get options(): JobSettings {
    return this.settings === "" ? {} : JSON.parse(this.settings);
  }

  get keepResultMs(): number | undefined {
    return this.settings.includes('"keepResultMs":') ? this.options.keepResultMs : undefined;
  }

  /** The name of the schedule whose run it is. */
  get schedule(): string | undefined {
    return this.key?.startsWith(runKeyPrefix) ? (this.options.schedule ?? undefined) : undefined;
  }

  /** The sort key within one priority. Jobs that were moved ahead come first, the latest of them leading. */
  get rank(): number {
    return this.turn < 0 ? -this.at : this.at;
  }

  /** The `contentBytes` of its record. */
  get contentBytes(): number {
    const { payload, settings, dedupeKey, key = "" } = this;
    const payloadBytes = typeof payload === "string" ? payload.length : payload;
    return payloadBytes + utf8Bytes(settings) + utf8Bytes(dedupeKey) + utf8Bytes(key);
  }

  /** What counts toward `maxBytes`. */
  get bytes(): number {
    let bytes = this.contentBytes + this.logBytes + this.childBytes;
    if (this.list === lists.failed || this.list === lists.failedRun) bytes += utf8Bytes(this.detail);
    if (this.claimedAt >= 0) bytes += claimBytes + utf8Bytes(this.token) + utf8Bytes(this.claimer);
    for (const name in this.values)
      bytes += attributeOverheadBytes + name.length + bytesOfPart(this.values[name as ValueName]);
    return bytes;
  }
}

/** The order in which due jobs start. */
export function compareStarts(one: Job, other: Job): number {
  return one.priority - other.priority || one.rank - other.rank || one.turn - other.turn;
}

/** A job that is in no list yet. @param record - with its real times */
export function jobOf(record: JobRecord, addedAt: number, dueAt: number): Job {
  const job = new Job(record.producer, record.seq);
  job.addedAt = addedAt;
  job.firstDueAt = job.at = dueAt;
  job.delayMs = dueAt - addedAt;
  job.priority = record.priority;
  job.key = record.key;
  job.dedupeKey = record.dedupeKey;
  job.settings = record.settings;
  job.payload = record.payload;
  if (job.settings.includes('"group":')) job.group = job.options.group;
  return job;
}

/** The record of a job. */
export function recordOf(job: Job, payload: string): JobRecord {
  const { producer, seq, addedAt, firstDueAt: dueAt, priority, dedupeKey, settings, key } = job;
  return key === undefined
    ? { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload }
    : { type: "job", producer, seq, addedAt, dueAt, priority, dedupeKey, settings, payload, key };
}

function extensionOf(job: Job): StateExtension | undefined {
  const { priority, delayMs, claims, claimedAt, finishedAt, token, claimer, leaseMs, isStalled } = job;
  const placement = job.turn < 0 ? "first" : job.isMoved ? "last" : "kept";
  const dedupeRole = job.list === lists.parked ? "parked" : job.hasFreedKey ? "none" : "holder";
  const isAsAdded = placement === "kept" && dedupeRole === "holder" && delayMs === job.firstDueAt - job.addedAt;
  // The delay of a parent is yet to begin, so its due time does not tell it.
  if (isAsAdded && !job.awaitsChildren && claims + leaseMs === 0 && claimedAt < 0 && finishedAt < 0 && !isStalled)
    return undefined;
  const times = { claimedAt, finishedAt };
  return {
    priority,
    placement,
    dedupeRole,
    delayMs,
    claims,
    ...times,
    token,
    claimer,
    leaseMs,
    endedVersion: 0,
    isStalled,
  };
}

/** The state of a job. Undefined if its record says all. */
export function stateOf(job: Job): StateRecord | undefined {
  const { producer, seq, version, attempts, crashes, at, state } = job;
  const phase = state === "delayed" ? "waiting" : state;
  const isOverdue = job.list === lists.held && job.delayMs === 0;
  const detail = isOverdue ? overdueDetail : job.awaitsChildren ? childrenDetail : job.detail;
  const extension = extensionOf(job);
  const plain: StateRecord = { type: "state", producer, seq, version, phase, attempts, crashes, at, detail };
  if (extension !== undefined) return { ...plain, extension };
  const isAsAdded = phase === "waiting" && attempts + crashes === 0 && at === job.firstDueAt && detail === "";
  return isAsAdded ? undefined : plain;
}

/**
 * A row is a JSON array, a line feed, the payload unless it has a row of its own, and a CRC-32 that begins with the
 * row's key. Each field's usual value is 0 or empty, and those at the end are left out.
 */
export function encodeJob(job: Job): Uint8Array {
  const { addedAt, payload } = job;
  const firstDelayMs = job.firstDueAt - addedAt;
  const fields = [
    job.list,
    addedAt,
    job.turn,
    job.settings,
    job.key ?? 0,
    job.priority,
    firstDelayMs,
    job.at - job.firstDueAt,
    job.dedupeKey,
    typeof payload === "number" ? payload : 0,
    job.version,
    job.endedVersion,
    job.attempts,
    job.crashes,
    job.detail,
    job.startedAt,
    Number(job.isMoved) + 2 * Number(job.hasFreedKey) + 4 * Number(job.isStalled),
    job.delayMs - firstDelayMs,
    job.values ?? 0,
    job.claims,
    job.claimedAt + 1,
    job.finishedAt + 1,
    job.leaseMs,
    job.claimer,
    job.token,
    job.logLines,
    job.logBytes,
    job.lastLine,
    job.place,
    job.children ?? 0,
    job.childBytes,
    job.hold,
  ];
  // An empty key differs from none, so the fields up to the key always stay.
  while (fields.length > 5 && !fields.at(-1)) fields.pop();
  const head = JSON.stringify(fields);
  const inline = typeof payload === "string" ? payload : "";
  const headBytes = Buffer.byteLength(head);
  const end = headBytes + 1 + inline.length;
  const row = Buffer.allocUnsafe(end + 4);
  row.write(head);
  row[headBytes] = lineFeed;
  row.write(inline, headBytes + 1, "latin1");
  row.writeUInt32LE(crc32(row.subarray(0, end), job.id >>> 0), end);
  return row;
}

/** The reverse of {@link encodeJob}. @throws DamageError */
export function decodeJob(id: number, producer: string, seq: number, data: unknown): Job {
  if (!(data instanceof Uint8Array) || data.length < 4 || crc32(data, id >>> 0) !== crcResidue)
    throw new DamageError(`the row of the job ${idOf({ producer, seq })} is damaged`);
  const row = asBuffer(data);
  const headBytes = row.indexOf(lineFeed);
  const fields = JSON.parse(row.toString("utf8", 0, headBytes));
  const job = new Job(producer, seq);
  job.id = id;
  job.list = job.rowList = fields[0];
  job.addedAt = fields[1];
  job.turn = fields[2];
  job.settings = fields[3];
  job.key = fields[4] === 0 ? undefined : fields[4];
  job.priority = fields[5] ?? 0;
  job.delayMs = fields[6] ?? 0;
  job.firstDueAt = job.addedAt + job.delayMs;
  job.at = job.firstDueAt + (fields[7] ?? 0);
  job.dedupeKey = fields[8] ?? "";
  job.payload = fields[9] || row.toString("latin1", headBytes + 1, row.length - 4);
  if (fields.length <= 10) return job;
  const flags = fields[16] ?? 0;
  job.version = fields[10];
  job.endedVersion = fields[11] ?? 0;
  job.attempts = fields[12] ?? 0;
  job.crashes = fields[13] ?? 0;
  job.detail = fields[14] ?? "";
  job.startedAt = fields[15] ?? 0;
  job.isMoved = (flags & 1) !== 0;
  job.hasFreedKey = (flags & 2) !== 0;
  job.isStalled = (flags & 4) !== 0;
  job.delayMs += fields[17] ?? 0;
  job.values = fields[18] || undefined;
  job.claims = fields[19] ?? 0;
  job.claimedAt = (fields[20] ?? 0) - 1;
  job.finishedAt = (fields[21] ?? 0) - 1;
  job.leaseMs = fields[22] ?? 0;
  job.claimer = fields[23] ?? "";
  job.token = fields[24] ?? "";
  job.logLines = fields[25] ?? 0;
  job.logBytes = fields[26] ?? 0;
  job.lastLine = fields[27] ?? 0;
  job.place = fields[28] ?? 0;
  job.children = fields[29] || undefined;
  job.childBytes = fields[30] ?? 0;
  job.hold = fields[31] ?? "";
  if (job.place > 0) job.group = job.options.group;
  return job;
}
