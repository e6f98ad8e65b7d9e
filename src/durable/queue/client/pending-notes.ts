/**
 * Bounds the *notes* that wait for the leader: the progress and the log lines of jobs. Handlers seldom await them, and can
 * make them much faster than any queue stores them. Only the latest progress matters, and a log keeps only its latest
 * lines. So a new note supersedes the oldest ones of its job, whose calls resolve.
 */

import { HearsayError } from "../../../peer/api/errors.ts";
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { attributeOverheadBytes, logMaxBytes } from "../model/attributes.ts";
import { recordOverheadBytes } from "../model/records.ts";
import { heapBudget } from "./heap-budget.ts";

/** The limit for the pending progress calls of one job. A burst from 0 to 100 percent still reaches listeners whole. */
const progressCallsMax = 128;
/**
 * The limit for the number of jobs with pending notes, which applies once the heap budget is used up. A job of
 * `hearsay/queue` finishes without waiting for its notes, so they can pile up.
 */
const jobsMax = 10_000;

interface Note {
  readonly bytes: number;
  /** Resolves the note's call, which also ends the note. */
  supersede(): void;
}

interface Backlog {
  /** The notes, oldest first. The first is always pending, but later ones may have ended already. */
  readonly order: Queue<Note>;
  readonly notes: Set<Note>;
  bytes: number;
}

/** The pending notes of one process for one queue, by job and kind. */
export class PendingNotes {
  readonly #backlogs = new Map<string, Backlog>();

  /** @returns a function that ends the note. @throws HearsayError `busy` */
  add(kind: "annotate" | "log", job: string, note: Note): () => void {
    const key = `${kind} ${job}`;
    if (!this.#backlogs.has(key)) {
      if (this.#backlogs.size >= jobsMax && !heapBudget.fits(note.bytes))
        throw new HearsayError("busy", "the progress and log lines of too many jobs are waiting to be stored");
      this.#backlogs.set(key, { order: new Queue(), notes: new Set(), bytes: 0 });
    }
    const backlog = this.#backlogs.get(key)!;
    const { notes, order } = backlog;
    order.push(note);
    notes.add(note);
    backlog.bytes += note.bytes;
    heapBudget.take(note.bytes);
    // The lines that remain must exceed the limit of a log by themselves, so that the leader marks it as cut.
    const laterLinesBytes = (): number =>
      backlog.bytes - order.first!.bytes - (notes.size - 1) * (recordOverheadBytes - attributeOverheadBytes);
    const isOver = (): boolean =>
      (kind === "log"
        ? laterLinesBytes() > logMaxBytes
        : backlog.bytes > logMaxBytes || notes.size > progressCallsMax) || !heapBudget.fits(0);
    while (notes.size > 1 && isOver()) order.shift()!.supersede();
    return () => {
      notes.delete(note);
      while (order.size > 0 && !notes.has(order.first!)) order.shift();
      backlog.bytes -= note.bytes;
      heapBudget.release(note.bytes);
      if (notes.size === 0) this.#backlogs.delete(key);
    };
  }
}
