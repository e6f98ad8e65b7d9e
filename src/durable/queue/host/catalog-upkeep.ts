/**
 * Keeps a catalog in line with the queues of a data directory.
 *
 * A queue is entered when it is founded, but not every queue begins that way: it may come from one machine, from an
 * earlier release, from a recovery or from a backup. And the entry of a deleted queue must go, or its name could not be
 * used again once the tombstone has expired.
 */
import { noVoters } from "../consensus/voter-list.ts";
import type { Requests } from "../group/storage-requests.ts";
import { entriesIn, entryIn, entryText, isCatalog, labelOf, parseEntry } from "../model/catalog-entry.ts";
import { type CopyLog, covers, lastDeletion } from "../model/deletion.ts";
import type { QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import type { Catalog } from "./catalog.ts";
import type { StoredQueues } from "./stored-queues.ts";

/** What is entered for a file that can't be read. It may have jobs, so its queue must not be founded again. */
const unknownLog: CopyLog = { voters: noVoters, history: [] };

/** Enters a directory's queues in its catalog, and removes deleted ones. */
export class CatalogUpkeep {
  readonly #queues: StoredQueues;
  readonly #requests: Requests;
  #isBusy = false;

  constructor(queues: StoredQueues, requests: Requests) {
    this.#queues = queues;
    this.#requests = requests;
  }

  /** The open queues that exist in data directories, with their copies. */
  get founded(): [queue: string, store: Store][] {
    return this.#queues.open.flatMap(([queue, { store }]): [string, Store][] => {
      const isOnDisks = store.voters.voters.some(({ kind }) => kind !== "temporary");
      return isOnDisks && !isCatalog(queue) && !store.isErased && !this.isDeleted(queue, store) ? [[queue, store]] : [];
    });
  }

  /** Whether the directory has a tombstone that is later than a copy, or than an entry. */
  isDeleted(queue: string, log: CopyLog): boolean {
    const deletion = lastDeletion(this.#queues.deletionsOf(queue), log.voters.lineage);
    return deletion !== undefined && covers(deletion, log);
  }

  /**
   * The entries with which the directory's first copy of a catalog begins. Each election merges them, so no catalog is
   * founded without the queues of its founders. Their time is 0, so that they lose to any entry that it has already.
   */
  firstRecords({ entries }: Store): QueueRecord[] {
    const unreadable = this.#queues.unreadable?.filter((queue) => !isCatalog(queue)) ?? [];
    const logs = [...this.founded, ...unreadable.map((queue) => [queue, unknownLog] as const)];
    return logs
      .filter(([queue]) => entries.record("label", labelOf(queue)) === undefined)
      .map(([queue, log]) => entries.change("label", labelOf(queue), entryText(log), { now: 0 }));
  }

  /** Makes the changes that are due. Whatever fails is due again at the next call. */
  async review(catalog: Catalog): Promise<void> {
    if (this.#isBusy || !catalog.isAvailable) return;
    const store = catalog.store!;
    const changes = this.founded.flatMap(([queue, copy]) => {
      const before = entryIn(store, queue);
      const entry = before === undefined ? undefined : parseEntry(before);
      const isCurrent = entry?.voters.lineage === copy.voters.lineage && !this.isDeleted(queue, entry);
      return isCurrent ? [] : catalog.replace(queue, before, entryText(copy));
    });
    const { leader, self } = catalog.group!;
    // A queue that was opened while its files were being deleted may continue in those that are left.
    const isServed = (queue: string): boolean =>
      this.#requests.byQueue.get(queue)?.some(({ stored }) => stored === "serving") === true;
    for (const [queue, text] of leader?.name === self ? entriesIn(store) : [])
      if (!isServed(queue) && this.isDeleted(queue, parseEntry(text)))
        changes.push(catalog.replace(queue, text, undefined));
    this.#isBusy = true;
    await Promise.all(changes);
    this.#isBusy = false;
  }
}
