/** Compares what a queue has counted with its rows, and its indexes with its jobs. Reading a row checks its checksum. */
import assert from "node:assert/strict";
import type { Resource } from "../../../src/durable/deployment/service.ts";
import { diskBytesOf } from "../../../src/durable/queue/machine/capacity.ts";
import { eventsAfter } from "../../../src/durable/queue/machine/events.ts";
import { type Job, listStates, lists } from "../../../src/durable/queue/machine/job.ts";
import { lineBytes, valueNames } from "../../../src/durable/queue/machine/parts.ts";
import { Queue, tablesOf } from "../../../src/durable/queue/machine/queue.ts";
import { countOf, jobsOf } from "../../../src/durable/queue/machine/selections.ts";

import { idOf, recordBytes } from "../../../src/durable/queue/model/records.ts";
import { isCronSchedule, type ScheduleEntry } from "../../../src/durable/queue/model/schedule-entry.ts";
import type { Sql } from "../../../src/durable/storage/types.ts";

const all = Number.MAX_SAFE_INTEGER;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The jobs of a queue, from a database that has just been saved. */
export function storedJobsOf(sql: Sql, queue: Queue): Job[] {
  const rows = sql
    .prepare("select id, data from jobs where list between ? and ?")
    .all(queue.id * 16, queue.id * 16 + 15);
  return rows.map(({ id, data }) => queue.decode(id as number, data));
}

/** Checks the queues of a database that has just been saved. It reads them afresh, and so uses no cache. */
export function checkQueues(sql: Sql, resources: readonly Resource[]): void {
  const count = (text: string, ...values: number[]): number => sql.prepare(text).get(...values)!.count as number;
  let parts = 0;
  for (const resource of resources) {
    const queue = new Queue(tablesOf(sql), resource.id);
    const jobs = storedJobsOf(sql, queue);
    checkCounts(queue, resource, jobs);
    checkEntries(queue);
    checkGroups(queue, jobs);
    parts += sum(jobs.map((job) => checkParts(queue, job)));
    const names = sum(jobs.map(({ nameKinds }) => nameKinds.toString(2).replaceAll("0", "").length));
    assert.equal(
      count("select count(*) as count from job_names where queue = ?", queue.id),
      names,
      "the index of names is wrong",
    );
    for (const job of jobs)
      if (job.key && job.list !== lists.parked && job.list !== lists.doubtful)
        assert(queue.find(job.key, "key"), "the index of names is wrong");
    const blocks = [...queue.tables.blocks.from(queue.id, { producer: "", seq: 1 })];
    assert.equal(sum(blocks.map((block) => block.jobs)), jobs.length, "the blocks' counts are wrong");
    assert.equal(
      blocks.filter((block) => block.jobs === 0).length,
      queue.state.idleBlocks,
      "the blocks' counts are wrong",
    );
    const events = eventsAfter(queue, 0, all);
    assert.deepEqual(
      [events.length, sum(events.map(recordBytes))],
      [queue.state.events, queue.state.eventBytes],
      "the events' counts are wrong",
    );
    assert(
      events.every((event, at) => at === 0 || event.previousId === events[at - 1]!.id),
      "the events have a gap",
    );
    const bulks = sql.prepare("select distinct bulk from job_bulks where queue = ?").all(queue.id);
    assert(
      bulks.every(({ bulk }) => queue.state.bulks.some(({ id }) => id === bulk)),
      "a page has outlived its bulk",
    );
  }
  assert.equal(count("select count(*) as count from job_parts"), parts, "a part has outlived its job");
}

function checkCounts(queue: Queue, resource: Resource, jobs: readonly Job[]): void {
  const { state } = queue;
  const byList = state.counts.map((_, list) => jobs.filter((job) => job.list === list));
  assert.deepEqual(
    state.counts,
    byList.map(({ length }) => length),
    "the counts are wrong",
  );
  assert.deepEqual(
    state.bytes,
    byList.map((some) => sum(some.map(({ bytes }) => bytes))),
    "the bytes are wrong",
  );
  assert.equal(resource.diskBytes, diskBytesOf(queue), "the bytes are wrong");
  assert.equal(new Set(jobs.map(({ turn }) => Math.abs(turn))).size, jobs.length, "two jobs have one turn");
  const view = { queue, resource, now: state.now };
  for (const name of new Set(listStates)) {
    const expected = jobs.filter((job) => job.state === name && job.list !== lists.parked);
    const listed = jobsOf(view, { state: name })({}, all).map(({ read }) => idOf(read()));
    assert.deepEqual(listed.sort(), expected.map(idOf).sort(), "a listing differs from the rows");
  }
  for (const priorities of [
    [-(2 ** 31), 0],
    [1, 2 ** 31],
    [2, 2],
    [-1, 1],
  ] as const) {
    const expected = jobs.filter(
      (job) => job.state === "waiting" && job.priority >= priorities[0] && job.priority <= priorities[1],
    );
    assert.equal(
      countOf(view, { state: "waiting", priorities }),
      expected.length,
      "the counts of priorities are wrong",
    );
  }
}

function checkGroups({ state }: Queue, jobs: readonly Job[]): void {
  const unfinished = jobs.filter((job) => job.group !== undefined && !job.hasEnded);
  const groups = Map.groupBy(unfinished, ({ group }) => group);
  assert.equal(state.groups, groups.size, "the count of groups is wrong");
  for (const [group, members] of groups) {
    const running = members.filter((job) => job.isRunning).length;
    const first = members.reduce((one, other) => (one.place < other.place ? one : other));
    assert(running <= 1, "two jobs of a group overlap");
    assert(!first.isBlocked || running > 0 || state.strays.some((stray) => stray.group === group), "a group is stuck");
  }
}

function checkEntries(queue: Queue): void {
  const { state, entries } = queue;
  const records = Array.from(entries.rowsBetween("", "\uffff"), (row) => entries.decode(row));
  const schedules = Object.entries(entries.values<ScheduleEntry>("schedule"));
  assert.deepEqual(
    [state.entryBytes, state.expiring, state.schedules, state.crons],
    [
      sum(records.map(recordBytes)),
      records.filter(({ expiresAt }) => expiresAt !== 0).length,
      schedules.length,
      schedules.filter(([, schedule]) => isCronSchedule(schedule)).length,
    ],
    "the entries' counts are wrong",
  );
  for (const [name, { timing, run }] of schedules) {
    const job = queue.get(run);
    const goesOn = job?.isPending || job?.list === lists.doubtful || state.unplanned.includes(name);
    assert(timing === undefined || goesOn, "a schedule has no next run");
  }
}

/** @returns the number of rows that the job has besides its own */
function checkParts({ tables: { parts } }: Queue, job: Job): number {
  const lines = parts.lines(job, {}, all);
  assert.deepEqual([lines.length, sum(lines.map(lineBytes))], [job.logLines, job.logBytes], "a log's counts are wrong");
  for (const name of ["payload", ...valueNames] as const) parts.value(job, name);
  return (
    lines.length + [job.payload, ...Object.values(job.values ?? {})].filter((part) => typeof part === "number").length
  );
}
