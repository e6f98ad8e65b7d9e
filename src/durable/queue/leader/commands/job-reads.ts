/** The commands that read jobs. */

import { compareFailures, priorityOf, type StoredJob } from "../../model/job-index.ts";
import { sourceOf, takePage } from "../../model/pages.ts";
import { nameOf, type QueueRecord, recordBytes, type StateRecord } from "../../model/records.ts";
import { currentRecordOf, viewRecordsOf } from "../../model/views.ts";
import { itemBytes } from "../../protocol/batch.ts";
import type { Handlers, Range, ResultOf } from "../../protocol/commands.ts";
import type { JobListState } from "../../types.ts";
import type { LeaderParts } from "../leader-parts.ts";
import { countOf, nameBytes, sliceOf, visit } from "./selections.ts";

/** The handlers of the commands that read jobs, bound to one leader's parts. */
export function jobReads({
  term,
  writer,
  ranges,
  startOf,
}: LeaderParts): Handlers<"failed" | "get" | "list" | "names" | "count" | "logs"> {
  const { group } = term;
  const { store } = term.copy;

  function listRange(state: JobListState, range: Range): ResultOf<"list"> {
    const viewOf = (job: StoredJob): QueueRecord[] => viewRecordsOf(job, group.jobMaxBytes);
    const { items, ...page } = ranges.page(
      {
        total: countOf(term, { state }),
        slice: (from, to) => sliceOf(term, { state }, from, to),
        bytesOf: (job) => itemBytes(undefined, viewOf(job)),
      },
      range,
    );
    // The jobs of a later page come from a copy of the range, and may have changed their state since.
    const jobs = items.filter((job) => job.list !== undefined && store.index.listStateOf(job) === state);
    const starts = state === "running" ? jobs.map((job) => startOf(job) ?? null) : undefined;
    return { value: { skewMs: writer.skewMs, starts, page }, records: jobs.flatMap(viewOf) };
  }

  return {
    get({ job: name, by, isBrief }) {
      const job = store.find(name, by);
      if (job === undefined) return { refusal: "missing" };
      const state = store.index.listStateOf(job);
      const value = { state, priority: priorityOf(job), skewMs: writer.skewMs, startedAt: startOf(job) };
      return { value, records: isBrief ? [] : viewRecordsOf(job, group.jobMaxBytes) };
    },

    failed({ cursor, doubtful }) {
      const jobs = doubtful ? store.index.doubtful : store.index.failed;
      const until = cursor?.until ?? jobs.last?.state?.at;
      function* all(): Iterable<QueueRecord> {
        for (const job of jobs.from(({ state }) => cursor === undefined || compareFailures(state!, cursor) > 0)) {
          if (job.state!.at > until!) return;
          yield currentRecordOf(job);
          yield job.state!;
        }
      }
      const source = sourceOf(all());
      const records = takePage(source, group.pageBytes);
      const last = records.at(-1) as StateRecord;
      const next = source.first && { producer: last.producer, seq: last.seq, at: last.at, until: until! };
      return { value: { cursor: next, now: term.copy.now }, records };
    },

    list({ state, cursor: from, range }) {
      if (range !== undefined) return listRange(state, range);
      const records: QueueRecord[] = [];
      const starts: (number | null)[] | undefined = state === "running" ? [] : undefined;
      let bytes = 0;
      const cursor = visit(term, { state }, from, (job) => {
        const view = viewRecordsOf(job, group.jobMaxBytes);
        bytes += itemBytes(undefined, view);
        if (bytes > group.pageBytes && records.length > 0) return false;
        records.push(...view);
        starts?.push(startOf(job) ?? null);
        return true;
      });
      return { value: { cursor, skewMs: writer.skewMs, starts }, records };
    },

    names({ selection, range }) {
      const { items, ...page } = ranges.page(
        {
          total: countOf(term, selection),
          slice: (from, to) => sliceOf(term, selection, from, to),
          bytesOf: ({ record }) => nameBytes(nameOf(record)),
        },
        range,
      );
      return { value: { ...page, names: items.map(({ record }) => nameOf(record)) } };
    },

    count: ({ selections }) => ({ value: selections.map((selection) => countOf(term, selection)) }),

    logs({ job, by, range }) {
      const lines = store.find(job, by)?.attributes?.lines ?? [];
      const { items, ...page } = ranges.page(
        { total: lines.length, slice: (from, to) => lines.slice(from, to), bytesOf: recordBytes },
        range,
      );
      return { value: page, records: items };
    },
  };
}
