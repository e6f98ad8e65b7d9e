/**
 * The stored jobs of one queue, with their counts and indexes. A job changes in three moves: {@link Queue.leave}, the
 * change to its fields, and {@link Queue.enter} or {@link Queue.delete}.
 *
 * Most attempts end before the database's next commit. So running jobs live on the heap, and get a row only if they
 * still run at that commit. Likewise, while no job waits, new ones get a row only if their change does not start them.
 */
import { checksumOf, DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";
import { type JobKey, keyOf } from "../model/records.ts";
import { Blocks, isUsed, rowIdOf, seqOf, unlessDamaged } from "./blocks.ts";
import { Children } from "./children.ts";
import { Entries } from "./entries.ts";
import { Groups, memberKinds } from "./groups.ts";
import { compareStarts, decodeJob, encodeJob, type Job, type List, lists } from "./job.ts";
import { Parts } from "./parts.ts";
import { emptyState, parseState, type QueueState } from "./queue-state.ts";
import { mustMatch, prepareStatements, type Statements, unbounded } from "./tables.ts";

/** What the queues of one database share. */
export interface Tables {
  readonly statements: Statements;
  readonly blocks: Blocks;
  readonly parts: Parts;
  readonly children: Children;
}

/** The tables of a database that has them. Nothing is written until a queue changes. */
export function tablesOf(sql: Sql): Tables {
  const statements = prepareStatements(sql);
  return {
    statements,
    blocks: new Blocks(statements),
    parts: new Parts(statements),
    children: new Children(statements),
  };
}

/**
 * The ways to find a job, as bits: by its key, or by its `dedupeKey` if it holds that key, is parked behind it, or has
 * given it up although it has begun to run. The next bits are the {@link memberKinds}.
 */
export const nameKinds = { key: 1, holder: 2, parked: 4, former: 8 } as const;

type NameKind = (typeof nameKinds)[keyof typeof nameKinds];

function nameKindsOf(job: Job): number {
  const { list, key, dedupeKey } = job;
  if (list === lists.parked) return nameKinds.parked;
  if (list === lists.gone) return 0;
  const byGroup = job.group === undefined ? 0 : job.hasEnded ? memberKinds.finished : memberKinds.unfinished;
  const kinds = byGroup | (key && list !== lists.doubtful ? nameKinds.key : 0);
  if (dedupeKey === "" || job.hasEnded) return kinds;
  return kinds | (!job.hasFreedKey ? nameKinds.holder : job.claims > 0 ? nameKinds.former : 0);
}

const nameIn = (job: Job, kind: number): string => (kind === nameKinds.key ? job.key! : job.dedupeKey);
const textOf = (kind: number, name: string): string => kind + JSON.stringify(name);

/** The running jobs of one worker. */
export interface Load {
  jobs: number;
  suspects: number;
}

/** One queue at one replica. What it caches on the heap never decides anything. */
export class Queue {
  readonly id: number;
  readonly tables: Tables;
  readonly state: QueueState;
  readonly entries: Entries;
  readonly groups: Groups;
  /** By the keys of their rows, in no particular order. */
  readonly running = new Map<number, Job>();
  /** By the names of the workers that have running jobs. */
  readonly loads = new Map<string, Load>();
  readonly #unsaved = new Set<Job>();
  /** During a change: the ready jobs without a row. Unless it is empty, it has all ready jobs. */
  readonly #unwritten = new Set<Job>();
  /** During a change: the jobs that it has read, so that it never has two objects for one job. */
  #read: Map<number, Job> | undefined;
  /** By list: the result of {@link firstTime}, if it is known. */
  readonly #firstTimes: (number | undefined)[] = [];

  /** @param onDamage - for an export of what can be read. It gets the damage, and the queue then lacks its counts */
  constructor(tables: Tables, id: number, onDamage?: (error: DamageError) => void) {
    const readState = (): QueueState | undefined => {
      const { queue, queueBefore, queueAfter } = tables.statements;
      const row = queue.get(id);
      // A search does not find a row whose ID is damaged, but ends next to it. The queue must not count as empty then.
      for (const one of row === undefined ? [queueBefore.get(id), queueAfter.get(id)] : [row])
        if (one) mustMatch("the state of a queue", one.checksum, one.queue as number, one.value as string);
      return row && parseState(row.value as string);
    };
    this.id = id;
    this.tables = tables;
    this.state = unlessDamaged(readState, onDamage) ?? emptyState();
    this.entries = new Entries(tables.statements, id, this.state);
    this.groups = new Groups(tables.statements, id, this.state, (row) => this.byRow(row));
    for (const job of unlessDamaged(() => this.first(lists.running, unbounded), onDamage) ?? [])
      this.#countRunning(job, 1);
  }

  /** The number of jobs in all lists. */
  get size(): number {
    return this.state.counts.reduce((sum, count) => sum + count);
  }

  /** What counts toward `maxBytes`. */
  get bytes(): number {
    return this.state.bytes.reduce((sum, bytes) => sum + bytes, this.state.entryBytes);
  }

  /** The jobs that wait only for a worker. */
  get waiting(): number {
    return this.count(lists.ready) + this.count(lists.suspect);
  }

  /** The jobs that applications see as waiting. */
  get due(): number {
    return this.waiting + this.count(lists.blocked);
  }

  count(list: List): number {
    return this.state.counts[list] ?? 0;
  }

  /** The value of the column `list`. */
  codeOf(list: List): number {
    return this.id * 16 + list;
  }

  /** The slots of a worker that are occupied. */
  busyAt(worker: string): number {
    const { strays } = this.state;
    const jobs = this.loads.get(worker)?.jobs ?? 0;
    return strays.length === 0 ? jobs : jobs + strays.filter((stray) => stray.worker === worker).length;
  }

  /** The running jobs in the order of their starts. @param worker - default: those of all workers */
  runningAt(worker?: string): Job[] {
    if (worker !== undefined && !this.loads.has(worker)) return [];
    const jobs = [...this.running.values()].filter(({ detail }) => detail === (worker ?? detail));
    return jobs.sort((one, other) => one.version - other.version || one.rank - other.rank || one.turn - other.turn);
  }

  /** Whether the job is stored, or has been not long ago. */
  knows(key: JobKey): boolean {
    const block = this.tables.blocks.find(this.id, key);
    return block !== undefined && isUsed(block, key.seq);
  }

  get(key: JobKey): Job | undefined {
    const block = this.tables.blocks.find(this.id, key);
    return block !== undefined && isUsed(block, key.seq) ? this.byRow(rowIdOf(block, key.seq)) : undefined;
  }

  /** The job that has this ID, or else this key. @param by - says which of the two the name is */
  find(name: string, by?: "id" | "key"): Job | undefined {
    return (
      (by === "key" ? undefined : this.get(keyOf(name))) ??
      (by === "id" ? undefined : this.named(nameKinds.key, name)[0])
    );
  }

  /** The jobs with a name. Retrying a job can give one name several. */
  named(kind: NameKind, name: string): Job[] {
    return this.tables.statements.named.all(this.id, textOf(kind, name)).map((row) => {
      const job = this.byRow(row.job as number);
      if (job !== undefined && (job.nameKinds & kind) !== 0 && nameIn(job, kind) === name) return job;
      throw new DamageError("the index of the jobs' keys is damaged");
    });
  }

  byRow(id: number): Job | undefined {
    const job = this.recall(id);
    return job?.list === lists.gone ? undefined : job;
  }

  /** Like {@link byRow}, but it also returns a job that the present change has deleted. */
  recall(id: number): Job | undefined {
    const known = this.running.get(id) ?? this.#read?.get(id);
    if (known !== undefined) return known;
    const row = this.tables.statements.job.get(id);
    return row && this.decode(id, row.data);
  }

  /** The job in a row that has just been read. */
  decode(id: number, data: unknown): Job {
    const known = this.running.get(id) ?? this.#read?.get(id);
    if (known !== undefined) return known;
    const block = this.tables.blocks.ofRow(id);
    if (block.queue !== this.id) throw new DamageError("the index of the jobs is damaged");
    const job = decodeJob(id, block.producer, seqOf(block, id), data);
    job.nameKinds = nameKindsOf(job);
    this.#read?.set(id, job);
    return job;
  }

  /** The first jobs of a list. */
  first(list: List, limit: number): Job[] {
    if (this.count(list) === 0 || limit <= 0) return [];
    if (list === lists.ready && this.#unwritten.size > 0)
      return [...this.#unwritten].sort(compareStarts).slice(0, limit);
    const rows = this.tables.statements.firstJobs.all(this.codeOf(list), limit);
    // Damage to a page can hide a row from the search, but not from the count.
    if (rows.length === 0 && list !== lists.running) throw new DamageError("the index of the jobs lacks a job");
    return this.#jobsIn(list, rows);
  }

  /** The first jobs of a list whose {@link firstTime} would be no later than this. */
  upTo(list: List, at: number, limit: number): Job[] {
    if (this.firstTime(list) > at || limit <= 0) return [];
    const { expiredJobs, jobsUpTo } = this.tables.statements;
    return this.#jobsIn(list, (list === lists.kept ? expiredJobs : jobsUpTo).all(this.codeOf(list), at, limit));
  }

  /** The earliest due time, end, or for `kept` expiry, in a list of delayed or finished jobs. Infinity if it is empty. */
  firstTime(list: List): number {
    if (this.count(list) === 0) return Number.POSITIVE_INFINITY;
    const { firstExpiry, minorAfter } = this.tables.statements;
    const code = this.codeOf(list);
    this.#firstTimes[list] ??= (list === lists.kept ? firstExpiry.get(code) : minorAfter.get(code, 0, -unbounded))
      ?.at as number;
    const at = this.#firstTimes[list];
    if (at === undefined) throw new DamageError("the index of the jobs is damaged");
    return at;
  }

  /** Begins a change. */
  begin(): void {
    this.#read = new Map();
  }

  /** Ends a change. */
  end(): void {
    this.flush();
    this.#read = undefined;
  }

  /** Gives all waiting jobs their rows, which any search of the index must do first. */
  flush(): void {
    if (this.#unwritten.size === 0) return;
    for (const job of this.#unwritten) this.#write(job);
    this.#unwritten.clear();
  }

  /** A turn behind those of all jobs, or ahead of them. */
  nextTurn(isFirst = false): number {
    return isFirst ? -++this.state.lastNumber : ++this.state.lastNumber;
  }

  /** Gives a job that the queue does not know the key of its row. It must then enter a list. */
  create(job: Job): void {
    job.id = this.tables.blocks.add(this.id, job, this.state, this.state.now);
    if (job.group !== undefined) job.place = this.nextTurn();
    const payload = job.payload as string;
    job.payload = "";
    this.tables.parts.set(job, "payload", payload);
  }

  leave(job: Job): void {
    if (job.rowList === lists.gone) this.#unwritten.delete(job);
    if (job.group !== undefined) this.groups.changed.add(job.group);
    this.#count(job, -1);
    if (this.#firstTimes[job.list] === timeOf(job)) this.#firstTimes[job.list] = undefined;
  }

  enter(job: Job, list: List): void {
    job.list = list;
    this.#read!.set(job.id, job);
    this.#count(job, 1);
    const firstTime = this.#firstTimes[list];
    if (firstTime !== undefined) this.#firstTimes[list] = Math.min(firstTime, timeOf(job));
    if (job.key || job.dedupeKey !== "" || job.group !== undefined) this.#index(job);
    if (list === lists.running) {
      if (job.rowList !== lists.running) this.#dropRow(job);
      this.#unsaved.add(job);
    } else if (list === lists.ready && job.rowList === lists.gone && this.count(list) === this.#unwritten.size + 1)
      this.#unwritten.add(job);
    else {
      if (list === lists.ready) this.flush();
      this.#write(job);
    }
  }

  delete(job: Job): void {
    job.list = lists.gone;
    this.#read!.set(job.id, job);
    if (job.nameKinds !== 0) this.#index(job);
    this.#dropRow(job);
    this.tables.parts.dropAll(job);
    this.tables.children.dropAll(job);
    this.tables.blocks.remove(job.id, this.state, this.state.now);
  }

  save(): void {
    for (const job of this.#unsaved) this.#write(job);
    this.#unsaved.clear();
    const value = JSON.stringify(this.state);
    this.tables.statements.putQueue.run(this.id, value, checksumOf(this.id, value));
  }

  #jobsIn(list: List, rows: readonly Record<string, unknown>[]): Job[] {
    return rows.map(({ id, data }) => {
      const job = this.decode(id as number, data);
      if (job.list !== list) throw new DamageError("the index of the jobs is damaged");
      return job;
    });
  }

  #count(job: Job, sign: 1 | -1): void {
    const { state } = this;
    state.counts[job.list]! += sign;
    state.bytes[job.list]! += sign * job.bytes;
    if (job.isRunning) this.#countRunning(job, sign);
    else if (job.priority > 0 && job.state === "waiting") state.prioritized += sign;
    else if (job.priority < 0 && job.state === "waiting") state.urgent += sign;
  }

  #countRunning(job: Job, sign: 1 | -1): void {
    const load = this.loads.get(job.detail) ?? { jobs: 0, suspects: 0 };
    load.jobs += sign;
    if (job.isSuspect) load.suspects += sign;
    if (load.jobs === 0) this.loads.delete(job.detail);
    else this.loads.set(job.detail, load);
    if (job.group !== undefined) this.groups.running[sign === 1 ? "add" : "delete"](job.group);
    if (sign === 1) this.running.set(job.id, job);
    else {
      this.running.delete(job.id);
      this.#unsaved.delete(job);
    }
  }

  #index(job: Job): void {
    const { putName, dropName } = this.tables.statements;
    const kinds = nameKindsOf(job);
    for (let kind = 1, changed = kinds ^ job.nameKinds; kind <= changed; kind *= 2) {
      if ((changed & kind) === 0) continue;
      const isAdded = (kinds & kind) !== 0;
      if (kind === memberKinds.unfinished || kind === memberKinds.finished) this.groups.index(job, kind, isAdded);
      else (isAdded ? putName : dropName).run(this.id, textOf(kind, nameIn(job, kind)), job.id);
    }
    job.nameKinds = kinds;
  }

  #write(job: Job): void {
    const { list } = job;
    const isWaiting = job.state === "waiting";
    const major = isWaiting ? job.priority : 0;
    const minor = isWaiting ? job.rank : job.at;
    const expires = list === lists.kept ? timeOf(job) : null;
    this.tables.statements.putJob.run(job.id, this.codeOf(list), major, minor, job.turn, expires, encodeJob(job));
    job.rowList = list;
  }

  #dropRow(job: Job): void {
    if (job.rowList !== lists.gone) this.tables.statements.dropJob.run(job.id);
    job.rowList = lists.gone;
  }
}

function timeOf(job: Job): number {
  return job.list === lists.kept ? job.at + Math.ceil(job.keepResultMs!) : job.at;
}
