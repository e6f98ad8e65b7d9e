/**
 * Lists a queue in pages: its entries by name, its jobs without a group by ID, and then each group in order. So an import
 * keeps that order, even while workers run. Any replica can continue after a page, and whatever is stored throughout an
 * export is listed. A job's attributes follow it, and may span pages.
 *
 * A schedule keeps advancing during an export, and is useless without the run that it names. So that run also follows
 * the schedule in the same page, which shows both at the same moment.
 */
import type { DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";
import { logPrefix } from "../model/attributes.ts";
import { scheduleIn } from "../model/export-items.ts";
import { childAttribute, childrenEndAttribute, encodeChild } from "../model/flows.ts";
import {
  contentBytes,
  type EntryRecord,
  type JobKey,
  type QueueRecord,
  recordBytes,
  recordOverheadBytes,
} from "../model/records.ts";
import type { ExportCursor } from "../protocol/commands.ts";
import type { ReplyLimits } from "./batches.ts";
import { blockNumberOf, blockSize, rowIdOf, unlessDamaged } from "./blocks.ts";
import { endOfGroup } from "./groups.ts";
import { type Job, stateOf, type ValueName } from "./job.ts";
import { attributeOf, linePositionOf, valueNames } from "./parts.ts";
import { Queue, tablesOf } from "./queue.ts";
import { unbounded } from "./tables.ts";

/** Jobs and lines are read this many at a time. */
const rowsPerRead = 128;
/** Sorts after the name of any child. */
const endOfChildren = "~";

/** How a queue is exported. */
export interface ExportOptions extends ReplyLimits {
  /** The deployment's clock. Windows that have closed by then are left out. */
  readonly now: number;
  /** If defined, a job, value or entry whose row is damaged is reported to it, and left out. */
  readonly onDamage?: ((error: DamageError) => void) | undefined;
}

/** Records that must share a page, and the position after them. A job that is passed over has no records. */
type Unit = readonly [records: readonly QueueRecord[], cursor: ExportCursor];

/** One page of an export. The first begins with a `pause` record if the queue is paused. */
export function exportPage(
  queue: Queue,
  after: ExportCursor | undefined,
  options: ExportOptions,
): { records: QueueRecord[]; cursor: ExportCursor | undefined } {
  // Later blocks have only jobs that were added during the export, which could otherwise keep it going for ever.
  const lastBlock = after?.lastBlock ?? queue.tables.blocks.lastId;
  // The same holds for later places in a group. A damaged queue may have lost that counter, but no longer changes.
  const lastPlace = after?.lastPlace ?? (options.onDamage ? unbounded : queue.state.lastNumber);
  const records: QueueRecord[] = after || !queue.state.isPaused ? [] : [{ type: "pause", version: 1, isPaused: true }];
  let bytes = 0;
  let cursor: ExportCursor | undefined;
  const units = new Exporter(queue, options).unitsAfter(after ?? { entry: "" }, lastBlock, lastPlace);
  for (const [unit, position] of units) {
    if (unit.length === 0) bytes += recordOverheadBytes;
    for (const record of unit) bytes += recordBytes(record);
    if (bytes > options.pageBytes && cursor !== undefined)
      return { records, cursor: { ...cursor, lastBlock, lastPlace } };
    records.push(...unit);
    cursor = position;
  }
  return { records, cursor: undefined };
}

/** All pages of a queue in a database that no replica uses, such as one that was set aside. It writes nothing. */
export function* exportPages(sql: Sql, resourceId: number, options: ExportOptions): Iterable<QueueRecord[]> {
  const queue = new Queue(tablesOf(sql), resourceId, options.onDamage);
  let after: ExportCursor | undefined;
  do {
    const { records, cursor } = exportPage(queue, after, options);
    yield records;
    after = cursor;
  } while (after !== undefined);
}

class Exporter {
  readonly #queue: Queue;
  readonly #options: ExportOptions;

  constructor(queue: Queue, options: ExportOptions) {
    this.#queue = queue;
    this.#options = options;
  }

  *unitsAfter(after: ExportCursor, lastBlock: number, lastPlace: number): Iterable<Unit> {
    const lastJob = after.job && this.#read(() => this.#queue.get(after.job!));
    if (lastJob !== undefined && (after.member !== undefined || !this.#comesWithGroup(lastJob)))
      yield* this.#attributes(lastJob, after);
    if (after.entry !== undefined) yield* this.#entries(after.entry);
    if (after.member === undefined) {
      const from = after.entry === undefined ? { ...after.job!, seq: after.job!.seq + 1 } : { producer: "", seq: 1 };
      for (const job of this.#jobsFrom(from, lastBlock))
        if (this.#comesWithGroup(job)) yield [[], { job: { producer: job.producer, seq: job.seq } }];
        else yield* this.#job(job);
    }
    yield* this.#groups(after.member ?? "", lastPlace);
  }

  /** Damage to the index of the groups costs a job only its place. */
  #comesWithGroup(job: Job): boolean {
    if (job.group === undefined) return false;
    return this.#options.onDamage === undefined || this.#read(() => this.#queue.groups.has(job)) === true;
  }

  *#groups(after: string, lastPlace: number): Iterable<Unit> {
    for (let name = after; ;) {
      const members = this.#read(() => this.#queue.groups.membersAfter(name, rowsPerRead)) ?? [];
      for (const member of members) {
        // A damaged job has been reported when its ID was due.
        const job = unlessDamaged(() => this.#queue.groups.jobOf(member), this.#options.onDamage && (() => {}));
        const isListed = job !== undefined && job.place <= lastPlace;
        name = isListed || job === undefined ? member.name : endOfGroup(member);
        if (isListed) yield* this.#job(job, undefined, name);
        else yield [[], { member: name }];
      }
      if (members.length < rowsPerRead) return;
    }
  }

  #read<Value>(read: () => Value): Value | undefined {
    return unlessDamaged(read, this.#options.onDamage);
  }

  *#entries(after: string): Iterable<Unit> {
    const { entries } = this.#queue;
    for (const row of entries.rowsBetween(after, "\uffff")) {
      const entry = this.#read(() => entries.decode(row));
      if (entry === undefined || (entry.expiresAt !== 0 && entry.expiresAt <= this.#options.now)) continue;
      const schedule = scheduleIn(entry);
      const run = schedule && this.#read(() => this.#queue.get(schedule.run));
      if (run !== undefined && contentBytes(entry) + run.contentBytes <= this.#options.jobMaxBytes)
        yield* this.#job(run, entry);
      else yield [[entry], { entry: entry.name }];
    }
  }

  *#jobsFrom(first: JobKey, lastBlock: number): Iterable<Job> {
    const queue = this.#queue;
    const { blocks, statements } = queue.tables;
    for (const block of blocks.from(queue.id, first, this.#options.onDamage)) {
      if (block.jobs === 0 || block.id > lastBlock) continue;
      const isFirst = block.producer === first.producer && block.number === blockNumberOf(first.seq);
      const end = (block.id + 1) * blockSize - 1;
      for (let from = isFirst ? rowIdOf(block, first.seq) : block.id * blockSize; from <= end;) {
        const rows = this.#read(() => statements.jobsById.all(from, end, rowsPerRead));
        for (const { id, data } of rows ?? []) {
          const job = this.#read(() => queue.decode(id as number, data));
          if (job !== undefined) yield job;
        }
        if (rows === undefined) from += rowsPerRead;
        else from = rows.length < rowsPerRead ? end + 1 : (rows.at(-1)!.id as number) + 1;
      }
    }
  }

  *#job(job: Job, schedule?: EntryRecord, member?: string): Iterable<Unit> {
    const record = this.#read(() => this.#queue.tables.parts.record(job));
    const cursor = { entry: schedule?.name, member, job: { producer: job.producer, seq: job.seq } };
    const records = [schedule, record, record && stateOf(job)].filter((one) => one !== undefined);
    if (records.length > 0) yield [records, cursor];
    if (record !== undefined) yield* this.#attributes(job, cursor);
  }

  *#attributes(job: Job, after: ExportCursor): Iterable<Unit> {
    if (after.child === undefined) yield* this.#valuesAndLog(job, after);
    if (after.child !== endOfChildren && (job.children !== undefined || job.awaitsChildren))
      yield* this.#children(job, after);
  }

  *#children(job: Job, after: ExportCursor): Iterable<Unit> {
    const { children } = this.#queue.tables;
    const rowAfter = (name: string) => this.#read(() => children.rowAfter(job, name));
    for (let row = rowAfter(after.child ?? ""); row !== undefined; row = rowAfter(row.name)) {
      const child = this.#read(() => children.read(job, row!));
      if (child)
        yield [[attributeOf(job, childAttribute, encodeChild(child), child.turn)], { ...after, child: row.name }];
    }
    yield [[attributeOf(job, childrenEndAttribute, "")], { ...after, child: endOfChildren }];
  }

  *#valuesAndLog(job: Job, after: ExportCursor): Iterable<Unit> {
    const { parts } = this.#queue.tables;
    const last = after.attribute;
    const isInLog = last?.name.startsWith(logPrefix) === true;
    const listed = valueNames.indexOf(last?.name as ValueName) + 1;
    for (const name of isInLog || job.values === undefined ? [] : valueNames.slice(listed)) {
      const value = this.#read(() => parts.value(job, name));
      if (value) yield [[attributeOf(job, name, value)], { ...after, attribute: { name, version: 1 } }];
    }
    for (let previous = isInLog ? last : undefined; job.logLines > 0;) {
      const position = previous && linePositionOf(previous);
      const from = position && ([position[0], `${position[1]} `] as const);
      const lines = this.#read(() => parts.lines(job, { from }, rowsPerRead)) ?? [];
      for (const line of lines) yield [[line], { ...after, attribute: { name: line.name, version: line.version } }];
      if (lines.length < rowsPerRead) return;
      previous = lines.at(-1);
    }
  }
}
