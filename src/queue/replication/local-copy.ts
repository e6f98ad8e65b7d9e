/** What a replica holds, whether it leads or follows: the state, its file, and the queue's clock. */

import type { QueueRecord } from "../records.js";
import type { QueueStorage } from "../types.js";
import { Journal } from "./file/journal.js";
import type { Group } from "./group.js";
import { Store } from "./store.js";

/** A smaller lead of the clock over its record in the file is not worth a write. */
const skewStepMs = 100;

/** The copy of one replica. */
export class LocalCopy {
  readonly store = new Store();
  readonly journal: Journal | undefined;
  readonly #group: Group;
  /** The queue's clock minus the peer's. */
  #offsetMs = 0;

  /** @param progressed - is called when the journal has written something, or has failed */
  constructor(group: Group, storage: QueueStorage | undefined, progressed: () => void) {
    const { queue: name, schedule, hooks, ownJobMaxBytes: jobMaxBytes } = group;
    const report = (message: string): void => hooks.emit({ type: "storage", path: storage!.path, message });
    this.#group = group;
    this.journal =
      storage && new Journal(storage, { name, jobMaxBytes, store: this.store, schedule, progressed, report });
  }

  /** The queue's clock. Followers set it by their leader's, so delays keep their length when the leader changes. */
  get now(): number {
    return Math.floor(this.#group.schedule.now + this.#offsetMs);
  }

  /** Whether it has a file that can be written. */
  get isOnDisk(): boolean {
    return this.journal !== undefined && this.journal.error === undefined;
  }

  /** Reads the file. @throws HearsayError `storage` */
  async open(): Promise<void> {
    await this.journal?.open();
    const byMachine = this.#group.schedule.clockMs() + (this.journal?.skewMs ?? 0);
    // The machine's clock may have been set back.
    this.setClock(
      this.store
        .jobs()
        .reduce((now, { record }) => Math.max(now, record.addedAt), Math.max(byMachine, this.store.horizon + 1)),
    );
  }

  setClock(now: number): void {
    const { schedule } = this.#group;
    this.#offsetMs = now - schedule.now;
    const skewMs = Math.floor(now - schedule.clockMs());
    const leadMs = skewMs - (this.journal?.skewMs ?? skewMs);
    if (leadMs < 0 || leadMs >= skewStepMs) this.journal?.append({ type: "clock", skewMs });
  }

  /** @returns false if the record is outdated */
  apply(record: QueueRecord): boolean {
    if (!this.store.apply(record)) return false;
    this.journal?.append(record);
    return true;
  }

  /** Starts to write the file. @returns a predicate: whether the changes so far are written, or have failed */
  flush(): () => boolean {
    const { journal } = this;
    if (journal === undefined) return () => true;
    const { appended } = journal;
    journal.flush();
    return () => journal.position >= appended;
  }
}
