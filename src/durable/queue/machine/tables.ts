/**
 * The tables of all queues, and every statement that touches them.
 *
 * Specification: docs/internals/protocol/formats.md, "Jobs".
 */
import type { StatementSync } from "node:sqlite";
import { checksumOf, DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";

/**
 * In `jobs`, `list` combines the queue with the job's list, and one index orders all lists. The columns besides `data`
 * only serve the indexes. `job_names` needs no checksum either, since the job that it leads to has the name too.
 */
export const schema = `
  create table if not exists job_queues (queue integer primary key, value text, checksum int);
  create table if not exists jobs (id integer primary key, list int, major int, minor int, turn int, expires int, data blob);
  create index if not exists jobs_in_order on jobs (list, major, minor, turn);
  create index if not exists jobs_by_expiry on jobs (list, expires, turn) where expires is not null;
  create table if not exists job_blocks (
    id integer primary key, queue int, producer text, number int, jobs int, idle_at int, used blob, checksum int);
  create unique index if not exists job_blocks_by_producer on job_blocks (queue, producer, number);
  create index if not exists job_blocks_by_idleness on job_blocks (queue, idle_at) where idle_at is not null;
  create table if not exists job_names (queue int, name text, job int, primary key (queue, name, job)) without rowid;
  create table if not exists job_parts (job int, line int, name text, checksum int, value blob, primary key (job, line, name));
  create table if not exists job_children (
    job int, name text, state int, turn int, checksum int, value blob, primary key (job, name));
  create index if not exists job_children_in_order on job_children (job, state, turn);
  create table if not exists job_entries (
    queue int, name blob, expires int, next_at int, checksum int, value text, primary key (queue, name));
  create index if not exists job_entries_by_expiry on job_entries (queue, expires, name) where expires is not null;
  create index if not exists job_entries_by_time on job_entries (queue, next_at, name) where next_at is not null;
  create table if not exists job_events (
    queue int, last int, events int, bytes int, checksum int, page blob, primary key (queue, last));
  create table if not exists job_bulks (queue int, bulk int, name text, checksum int, value blob, primary key (queue, bulk, name))`;

const placed = `select major, minor, turn, id from jobs
  where list = ? and (major, minor, turn) >= (?, ?, ?) and (major, minor, turn) <= (?, ?, ?)`;
const lines = `select line, name, checksum, value from job_parts
  where job = ? and (line, name) >= (?, ?) and (line, name) <= (?, ?)`;
const children = "select name, state, turn, checksum, value from job_children where job = ?";
const entries = "select name, expires, next_at, checksum, value from job_entries where queue = ?";
const timed = `${entries} and next_at is not null and (next_at, name) >= (?, ?) and (next_at, name) <= (?, ?)`;
const blocks = "select id, queue, producer, number, jobs, idle_at, used, checksum from job_blocks";

/** A bare `limit ?` would make SQLite compile the statement again at each call. */
export const statementTexts = {
  queue: "select queue, value, checksum from job_queues where queue = ?",
  queueBefore: "select queue, value, checksum from job_queues where queue < ? order by queue desc limit 1",
  queueAfter: "select queue, value, checksum from job_queues where queue > ? order by queue limit 1",
  putQueue: "insert or replace into job_queues values (?, ?, ?)",
  dropQueue: "delete from job_queues where queue = ?",

  job: "select data from jobs where id = ?",
  putJob: "insert or replace into jobs values (?, ?, ?, ?, ?, ?, ?)",
  dropJob: "delete from jobs where id = ?",
  firstJobs: "select id, data from jobs where list = ? order by major, minor, turn limit +?",
  jobsUpTo: "select id, data from jobs where list = ? and major = 0 and minor <= ? order by minor, turn limit +?",
  expiredJobs: "select id, data from jobs where list = ? and expires <= ? order by expires, turn limit +?",
  firstExpiry: "select expires as at from jobs where list = ? and expires is not null order by expires limit 1",
  minorAfter: "select minor as at from jobs where list = ? and major = ? and minor > ? order by minor limit 1",
  minorBelow: "select minor as at from jobs where list = ? and major = ? and minor < 0 order by minor desc limit 1",
  majorAfter: "select major as at from jobs where list = ? and major > ? order by major limit 1",
  placed: `${placed} union all ${placed} union all ${placed} order by 1, 2, 3 limit +? offset +?`,
  placedBack: `${placed} union all ${placed} union all ${placed} order by 1 desc, 2 desc, 3 desc limit +? offset +?`,
  countPlaced: `select count(*) as count from jobs
    where list = ? and (major, minor) >= (?, ?) and (major, minor) <= (?, ?)`,
  jobsById: "select id, data from jobs where id between ? and ? order by id limit +?",
  dueJobsById: "select id, data from jobs where id between ? and ? and +list in (?, ?) order by id limit +?",

  block: `${blocks} where id = ?`,
  blockOf: `${blocks} where queue = ? and producer = ? and number = ?`,
  blocksFrom: `${blocks} where queue = ? and (producer, number) >= (?, ?) order by producer, number limit +?`,
  idleBlocks: `${blocks} where queue = ? and idle_at is not null order by idle_at, id limit +?`,
  lastBlock: "select max(id) as id from job_blocks",
  putBlock: "insert or replace into job_blocks values (?, ?, ?, ?, ?, ?, ?, ?)",
  dropBlock: "delete from job_blocks where id = ?",
  dropBlocks: "delete from job_blocks where queue = ?",

  named: "select job from job_names where queue = ? and name = ? order by job",
  namesBetween: "select name, job from job_names where queue = ? and name > ? and name < ? order by name limit +?",
  putName: "insert into job_names values (?, ?, ?)",
  dropName: "delete from job_names where queue = ? and name = ? and job = ?",

  part: "select checksum, value from job_parts where job = ? and line = ? and name = ?",
  lines: `${lines} order by line, name limit +? offset +?`,
  linesBack: `${lines} order by line desc, name desc limit +? offset +?`,
  putPart: "insert or replace into job_parts values (?, ?, ?, ?, ?)",
  dropPart: "delete from job_parts where job = ? and line = ? and name = ?",
  dropParts: "delete from job_parts where job = ?",

  child: `${children} and name = ?`,
  childAfter: `${children} and name > ? order by name limit 1`,
  childInState: `${children} and state = ? and turn > ? order by turn limit 1 offset +?`,
  putChild: "insert or replace into job_children values (?, ?, ?, ?, ?, ?)",
  dropChild: "delete from job_children where job = ? and name = ?",
  dropChildren: "delete from job_children where job = ?",

  entry: `${entries} and name = ?`,
  entriesBetween: `${entries} and name > ? and name < ? order by name limit +?`,
  expiringEntries: `${entries} and expires is not null and expires <= ? order by expires, name limit +?`,
  timedEntries: `${timed} order by next_at, name limit +? offset +?`,
  timedEntriesBack: `${timed} order by next_at desc, name desc limit +? offset +?`,
  putEntry: "insert or replace into job_entries values (?, ?, ?, ?, ?, ?)",
  dropEntry: "delete from job_entries where queue = ? and name = ?",
  dropEntries: "delete from job_entries where queue = ?",

  eventsAfter: "select last, events, bytes, checksum, page from job_events where queue = ? and last > ? order by last",
  putEvents: "insert or replace into job_events values (?, ?, ?, ?, ?, ?)",
  dropEvents: "delete from job_events where queue = ? and last <= ?",

  bulkPart: "select checksum, value from job_bulks where queue = ? and bulk = ? and name = ?",
  bulkParts: "select name, length(value) as bytes from job_bulks where queue = ? and bulk = ? order by name limit +?",
  putBulkPart: "insert or replace into job_bulks values (?, ?, ?, ?, ?)",
  dropBulkPart: "delete from job_bulks where queue = ? and bulk = ? and name = ?",
} as const;

/** The compiled statements of one connection. */
export type Statements = { readonly [Name in keyof typeof statementTexts]: StatementSync };

/** Compiles all statements. The tables must exist. */
export function prepareStatements(sql: Sql): Statements {
  const all = Object.entries(statementTexts).map(([name, text]) => [name, sql.prepare(text)]);
  return Object.fromEntries(all);
}

/** Stands for no bound, because SQLite's integers and JSON have no infinity. */
export const unbounded: number = Number.MAX_SAFE_INTEGER;

/** @param what - names the row in the message. @throws DamageError unless the columns have this checksum */
export function mustMatch(
  what: string,
  checksum: unknown,
  ...columns: readonly (string | number | Uint8Array | null)[]
): void {
  if (checksumOf(...columns) !== checksum) throw new DamageError(`${what} is damaged`);
}
