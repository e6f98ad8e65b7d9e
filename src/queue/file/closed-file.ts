/** Reads a queue's file that no replica has open. */
import type { Schedule } from "../../api/scheduling/schedule.js";
import { erasedAtOf, markedAtOf } from "../model/deletion.js";
import type { History } from "../model/history.js";
import type { JobKey, QueueRecord } from "../model/records.js";
import { Store } from "../model/store.js";
import { asFileBytes, type FileBytes } from "./file-bytes.js";
import { blockOf } from "./format.js";
import { load, recordsInPage } from "./load.js";
import type { OwnStorage } from "./locked-storage.js";
import type { StoredFile } from "./queue-folder.js";
import { readHead } from "./read-head.js";
import { readPages } from "./read-pages.js";

/** What decides whether one copy of a queue can replace another. */
export interface CopySummary {
  readonly history: History;
  readonly horizon: number;
  /** See {@link isNeeded}. */
  readonly isNeeded: boolean;
  /** When the copy was last obliterated. */
  readonly erasedAt?: number | undefined;
}

/** A file's summary, and what is needed to copy it. */
export interface FileSummary extends CopySummary {
  /** See {@link hasContent}. */
  readonly hasContent: boolean;
  /** The number of jobs that are not completed. */
  readonly uncompleted: number;
  /** When the earliest job in the file was added, even if it has ended since. Infinite if there is none. */
  readonly firstAddedAt: number;
  /** See {@link markedAtOf}. */
  readonly markedAt: number | undefined;
  /**
   * The trailer that a copy of the file must end with. It gives up the file's ID, because a copy is not the voter that
   * the original is. Undefined if the file is torn or damaged, so that nothing can be appended.
   */
  readonly trailer: Uint8Array | undefined;
}

/** Whether the queue has anything that its application would miss: a job that is not completed, a pause or a setting. */
export function isNeeded(store: Store): boolean {
  return store.uncompleted > 0 || store.pause.isPaused || store.entries.values("setting").length > 0;
}

/** Whether a copy has any information about its queue. Even one without jobs may record that jobs have finished. */
export function hasContent(store: Store, hasHadJobs = !store.isBlank): boolean {
  return !store.isCleared && (hasHadJobs || isNeeded(store));
}

/**
 * Locks a file as a spare one, and closes it after `use`.
 *
 * @throws Error with `inUseMessage` if another process has it open; the errors of the disk
 */
export async function withClosedFile<Result>(
  file: StoredFile & OwnStorage,
  use: (content: FileBytes) => Promise<Result>,
): Promise<Result> {
  file.setSpare?.(true);
  const content = asFileBytes(await (file.openInPieces?.() ?? file.open()));
  try {
    return await use(content);
  } finally {
    await content.close();
    await file.close();
  }
}

/**
 * Tracks which jobs of a file are not completed, without keeping the jobs. It reads the file's records in order, and
 * stores only sequence numbers.
 */
class UncompletedJobs {
  readonly #byProducer = new Map<string, Set<number>>();

  get size(): number {
    return [...this.#byProducer.values()].reduce((sum, { size }) => sum + size, 0);
  }

  take(record: QueueRecord): void {
    if (record.type === "clear") this.#byProducer.clear();
    else if (record.type === "done") this.#delete(record, record.last);
    else if (record.type === "removal" || (record.type === "state" && record.phase === "completed"))
      this.#delete(record, record.seq);
    else if (record.type === "job" || record.type === "state" || record.type === "reset")
      this.#byProducer.set(
        record.producer,
        (this.#byProducer.get(record.producer) ?? new Set<number>()).add(record.seq),
      );
  }

  #delete({ producer, seq: first }: JobKey, last: number): void {
    const jobs = this.#byProducer.get(producer);
    if (jobs === undefined) return;
    if (last - first < jobs.size) for (let seq = first; seq <= last; seq++) jobs.delete(seq);
    else for (const seq of jobs) if (first <= seq && seq <= last) jobs.delete(seq);
    if (jobs.size === 0) this.#byProducer.delete(producer);
  }
}

/** Reads a file without keeping its jobs. It may come from another service, whose heap is much larger. */
export async function summaryOf(content: FileBytes, schedule: Schedule): Promise<FileSummary> {
  const store = new Store();
  let hasHadJobs = false;
  let firstAddedAt = Number.POSITIVE_INFINITY;
  const uncompleted = new UncompletedJobs();
  const take = (record: QueueRecord): void => {
    uncompleted.take(record);
    if (record.type === "job") firstAddedAt = Math.min(firstAddedAt, record.addedAt);
    if ("producer" in record) hasHadJobs = true;
    else store.apply(record);
  };
  const head = await readHead(content);
  const condition = await readPages(pausing(content, schedule), head.marker, (page) =>
    recordsInPage(page, head).forEach(take),
  );
  if (condition === "damaged") store.markIncomplete();
  const isIntact = condition === "intact" && head.marker !== undefined;
  return {
    history: store.history,
    horizon: store.horizon,
    isNeeded: !isIntact || uncompleted.size > 0 || isNeeded(store),
    erasedAt: erasedAtOf(store),
    uncompleted: uncompleted.size,
    firstAddedAt,
    markedAt: markedAtOf(store),
    hasContent: condition === "damaged" || hasContent(store, hasHadJobs),
    trailer: isIntact ? blockOf([{ ...store.vote, copyId: "" }], head.marker!) : undefined,
  };
}

/** Reads a file with its jobs. */
export async function storeOf(content: FileBytes, schedule: Schedule): Promise<Store> {
  const store = new Store();
  await load(pausing(content, schedule), await readHead(content), store, () => schedule.slices.turnIfOver());
  return store;
}

function pausing(content: FileBytes, { slices }: Schedule): FileBytes {
  return {
    size: content.size,
    async read(start, minBytes) {
      await slices.turnIfOver();
      return content.read(start, minBytes);
    },
    chunks: () => content.chunks(),
    close: () => content.close(),
  };
}
