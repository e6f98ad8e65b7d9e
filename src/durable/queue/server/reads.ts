/** Answers the commands that only look at a queue's jobs, logs, settings and schedules. */
import { holderOf } from "../machine/admission.ts";
import { finishCountsOf } from "../machine/claims.ts";
import { bytesOfName, shortNameOf } from "../machine/entries.ts";
import { type Job, stateOf } from "../machine/job.ts";
import { attributeOf, type LinePosition, linePositionOf } from "../machine/parts.ts";
import { nameKinds, type Queue } from "../machine/queue.ts";
import { rateWindowOf } from "../machine/rate-limit.ts";
import { pendingRunOf } from "../machine/schedules.ts";
import { countOf, jobsOf, nameBytes, type Ordered, visit } from "../machine/selections.ts";
import { stepRows } from "../machine/step.ts";
import { unbounded } from "../machine/tables.ts";
import { childAttribute, childStates, encodeChild } from "../model/flows.ts";
import { sourceOf, takePage } from "../model/pages.ts";
import { type AttributeRecord, type EntryRecord, type QueueRecord, recordBytes } from "../model/records.ts";
import { itemBytes } from "../protocol/batch.ts";
import type { Handlers, Range, ResultOf } from "../protocol/commands.ts";
import type { JobListState } from "../types.ts";
import type { Host } from "./host.ts";
import { Ranges } from "./ranges.ts";

type Names =
  | "get"
  | "failed"
  | "list"
  | "names"
  | "count"
  | "logs"
  | "children"
  | "settings"
  | "history"
  | "schedule"
  | "schedules"
  | "dedupeHolder";

function linesOf({ tables }: Queue, job: Job | undefined): Ordered<AttributeRecord> {
  return ({ from, to, isReversed = false }, limit, offset) => {
    const span = { from: from as LinePosition | undefined, to: to as LinePosition | undefined, isReversed };
    const lines = job === undefined ? [] : tables.parts.lines(job, span, limit, offset);
    return lines.map((line) => ({ position: linePositionOf(line), read: () => line }));
  };
}

function schedulesByTime({ id, tables, entries }: Queue): Ordered<EntryRecord> {
  return ({ from = [-unbounded, " "], to = [unbounded, "\uffff"], isReversed }, limit, offset = 0) => {
    const { timedEntries, timedEntriesBack } = tables.statements;
    const bounds = [from, to].flatMap(([at, name]) => [at!, bytesOfName(name as string)]);
    return (isReversed ? timedEntriesBack : timedEntries).all(id, ...bounds, limit, offset).map((row) => {
      const entry = entries.decode(row);
      return { position: [row.next_at as number, entry.name], key: shortNameOf(entry), read: () => entry };
    });
  };
}

const startOf = (job: Job): number | undefined => (job.isRunning && job.startedAt > 0 ? job.startedAt : undefined);

/** The handlers, for one server. */
export function jobReads(host: Host): Handlers<Names> {
  const ranges = new Ranges(host);
  const jobAt = (id: string | number): Job | undefined => host.queue.byRow(id as number);
  const viewOf = (job: Job): QueueRecord[] => host.queue.tables.parts.view(job, host.limits.jobMaxBytes);
  const startsOf = (state: JobListState, jobs: readonly Job[]): (number | null)[] | undefined =>
    state === "running" ? jobs.map((job) => startOf(job) ?? null) : undefined;

  function listRange(state: JobListState, range: Range): ResultOf<"list"> {
    const views = new Map<Job, QueueRecord[]>();
    const bytesOf = (job: Job): number => itemBytes(undefined, views.set(job, viewOf(job)).get(job));
    const find = (id: string | number): Job | undefined => [jobAt(id)].find((job) => job?.state === state);
    const list = { total: countOf(host, { state }), ordered: jobsOf(host, { state }), rows: stepRows, bytesOf, find };
    const { items, ...page } = ranges.page(list, range);
    const value = { skewMs: host.skewMs, starts: startsOf(state, items), page };
    return { value, records: items.flatMap((job) => views.get(job)!) };
  }

  /** A visitor that collects the records of jobs until a page is full. */
  function collect(records: QueueRecord[], jobs: Job[], recordsOf: (job: Job) => QueueRecord[]): (job: Job) => boolean {
    let bytes = 0;
    return (job) => {
      const more = recordsOf(job);
      bytes += itemBytes(undefined, more);
      if (bytes > host.limits.pageBytes && jobs.length > 0) return false;
      records.push(...more);
      return jobs.push(job) > 0;
    };
  }

  return {
    get({ job: name, by, isBrief }) {
      const job = host.queue.find(name, by);
      if (job === undefined) return { refusal: "missing" };
      const { state, priority, awaitsChildren } = job;
      const value = { state, priority, awaitsChildren, skewMs: host.skewMs, startedAt: startOf(job) };
      return { value, records: isBrief ? [] : viewOf(job) };
    },

    failed({ cursor: from, doubtful }) {
      const records: QueueRecord[] = [];
      const jobs = jobsOf(host, { state: doubtful ? "doubtful" : "failed" });
      // The two numbers of the cursor's job are the turns of the next job and of the last.
      const after = from && {
        position: [0, from.at, from.seq],
        until: [0, from.until, Number(from.producer)],
      };
      const visitor = collect(records, [], (job) => [host.queue.tables.parts.record(job), stateOf(job)!]);
      const next = visit(jobs, after, visitor) as { position: number[]; until: number[] } | undefined;
      const cursor = next && {
        at: next.position[1]!,
        seq: next.position[2]!,
        until: next.until[1]!,
        producer: String(next.until[2]),
      };
      return { value: { cursor, now: host.now }, records };
    },

    list({ state, cursor: from, range }) {
      if (range !== undefined) return listRange(state, range);
      const records: QueueRecord[] = [];
      const jobs: Job[] = [];
      const cursor = visit(jobsOf(host, { state }), from, collect(records, jobs, viewOf));
      return { value: { cursor, skewMs: host.skewMs, starts: startsOf(state, jobs) }, records };
    },

    names({ selection, range }) {
      const bytesOf = (job: Job): number => nameBytes(job.name);
      const list = {
        total: countOf(host, selection),
        ordered: jobsOf(host, selection),
        rows: stepRows,
        bytesOf,
        find: jobAt,
      };
      const { items, ...page } = ranges.page(list, range);
      return { value: { ...page, names: items.map(({ name }) => name) } };
    },

    count: ({ selections }) => ({ value: selections.map((selection) => countOf(host, selection)) }),

    logs({ job: name, by, range }) {
      const job = host.queue.find(name, by);
      const list = { total: job?.logLines ?? 0, ordered: linesOf(host.queue, job), rows: 256, bytesOf: recordBytes };
      const { items, ...page } = ranges.page(list, range);
      return { value: page, records: items };
    },

    children({ job: name, state, limit = stepRows, after, offset }) {
      const job = host.queue.find(name);
      const counts = job?.children?.slice() ?? childStates.map(() => 0);
      const records: AttributeRecord[] = [];
      let bytes = 0;
      for (const child of job && limit > 0 ? host.queue.tables.children.inState(job, state, after, offset) : []) {
        const record = attributeOf(job!, childAttribute, encodeChild(child), child.turn);
        bytes += recordBytes(record);
        if (records.length === limit || (bytes > host.limits.pageBytes && records.length > 0))
          return { value: { counts, hasMore: true }, records };
        records.push(record);
      }
      return { value: { counts, hasMore: false }, records };
    },

    settings() {
      const { entries, state, running } = host.queue;
      const { settings } = entries;
      const isSaturated = running.size >= (settings.concurrency ?? Number.POSITIVE_INFINITY);
      const labels = entries.values<string>("label");
      return { value: { settings, labels, isPaused: state.isPaused, isSaturated, window: rateWindowOf(host) } };
    },

    history: ({ state }) => ({ value: finishCountsOf(host.queue, state) }),

    schedule({ name }) {
      const { queue } = host;
      const schedule = queue.entries.schedule(name);
      if (schedule === undefined) return { refusal: "missing" };
      const value = { isPending: pendingRunOf(queue, schedule) !== undefined, runKey: queue.get(schedule.run)?.key };
      return { value, records: [queue.entries.record("schedule", name)!] };
    },

    schedules({ after, byTime }) {
      const { queue, skewMs, limits } = host;
      if (byTime !== undefined) {
        const find = (name: string | number): EntryRecord | undefined =>
          queue.entries.record("schedule", name as string);
        const list = {
          total: queue.state.schedules,
          ordered: schedulesByTime(queue),
          rows: 32,
          bytesOf: recordBytes,
          find,
        };
        const { items, ...page } = ranges.page(list, byTime);
        return { value: { hasMore: false, skewMs, page }, records: items };
      }
      const source = sourceOf(queue.entries.ofKind("schedule", after));
      const records = takePage(source, limits.pageBytes);
      return { value: { hasMore: source.first !== undefined, skewMs }, records };
    },

    dedupeHolder({ dedupeKey, isParked }) {
      return { value: (isParked ? host.queue.named(nameKinds.parked, dedupeKey)[0] : holderOf(host, dedupeKey))?.name };
    },
  };
}
