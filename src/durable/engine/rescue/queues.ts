/** Reads the queues of a database that no replica continues. */
import type { Rescuer } from "../../deployment/rescue/rescuer.ts";
import { proposalOf, restoreProposal } from "../../queue/machine/changes.ts";
import { exportPages } from "../../queue/machine/export.ts";
import { Queue, tablesOf } from "../../queue/machine/queue.ts";
import { pageMaxBytes } from "../../queue/model/pages.ts";
import { type QueueRecord, runKeyPrefix } from "../../queue/model/records.ts";
import { encodeCommand } from "./commands.ts";

/** A change that no client has sent needs no reply, so it may have jobs of any size. */
const unlimitedBytes = Number.MAX_SAFE_INTEGER;

/** The {@link Rescuer} of queues. */
export const queueRescuer: Rescuer = {
  /**
   * Of a queue that both histories had before the split, only the jobs are imported, and not the runs of its schedules,
   * which the winner has created too. The mark is a time. Two entries may have the same time, so the jobs of that
   * millisecond are sent again, and the queue recognizes them by their IDs.
   */
  *commandsOf(sql, { id, isNew, since, mark, endedAt, now, pageBytes, onDamage }) {
    const isWhole = isNew && mark === 0;
    const args = { isRestore: true };
    let isWanted = false;
    // A job's state and attributes follow it, perhaps on the next page.
    const wants = (record: QueueRecord): boolean => {
      if (record.type === "entry" || record.type === "pause") return isWhole;
      if (record.type !== "job") return isWanted;
      isWanted = isWhole || (record.addedAt >= Math.max(since, mark) && !record.key?.startsWith(runKeyPrefix));
      return isWanted;
    };
    const pages = since <= endedAt ? exportPages(sql, id, { now, pageBytes, jobMaxBytes: pageBytes, onDamage }) : [];
    for (const page of pages) {
      const records = page.filter(wants);
      yield records.length === 0 ? undefined : encodeCommand({ name: "import", args, records });
    }
    if (isWhole) yield encodeCommand({ name: "import", args, records: [] });
    return endedAt;
  },

  *salvage(sql, id, onDamage) {
    for (const page of exportPages(sql, id, { now: 0, pageBytes: pageMaxBytes, jobMaxBytes: unlimitedBytes, onDamage }))
      yield restoreProposal(page, unlimitedBytes).bytes;
  },

  idsIn(sql) {
    const { blocks } = tablesOf(sql);
    const rows = sql.prepare("select distinct queue from job_blocks where queue between 1 and 4294967295").all();
    const hasJobs = (id: number): boolean =>
      Iterator.from(blocks.from(id, { producer: "", seq: 1 }, () => {})).some(({ jobs }) => jobs > 0);
    return rows.map(({ queue }) => queue as number).filter(hasJobs);
  },

  nameOfOrphan: (id) => `lost+found/${id}`,

  /** The attempts of the old workers don't count, because they have not failed. */
  *releases(sql, id) {
    const { loads, state } = new Queue(tablesOf(sql), id);
    const names = new Set([...loads.keys(), ...state.workers.map(({ name }) => name), ...state.detached]);
    const gone = Array.from(names, (name) => [name, false] as const);
    if (gone.length > 0) yield proposalOf({ op: "upkeep", gone, workers: [], maxPayloadBytes: unlimitedBytes }).bytes;
  },
};
