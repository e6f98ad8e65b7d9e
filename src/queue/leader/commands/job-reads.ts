/** The commands that read jobs. */

import { compareFailures, priorityOf } from "../../model/job-index.js";
import { sourceOf, takePage } from "../../model/pages.js";
import { idOf, type JobRecord, nameOf, type QueueRecord, recordBytes, type StateRecord } from "../../model/records.js";
import { currentRecordOf, viewRecordsOf } from "../../model/views.js";
import { itemBytes } from "../../protocol/batch.js";
import type { Handlers } from "../../protocol/commands.js";
import type { LeaderParts } from "../leader-parts.js";
import { countOf, nameBytes, sliceOf, visit } from "./selections.js";

/** Their handlers for one term. */
export function jobReads({
  term,
  writer,
  ranges,
  startOf,
}: LeaderParts): Handlers<"failed" | "get" | "list" | "names" | "count" | "logs"> {
  const { group } = term;
  const { store } = term.copy;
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

    list({ state, cursor: from }) {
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

    names({ selection, range, areIds }) {
      const shownName: (job: JobRecord) => string = areIds ? idOf : nameOf;
      const { items, ...page } = ranges.page(
        {
          total: countOf(term, selection),
          slice: (from, to) => sliceOf(term, selection, from, to),
          bytesOf: ({ record }) => nameBytes(shownName(record)),
        },
        range,
      );
      return { value: { ...page, names: items.map(({ record }) => shownName(record)) } };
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
