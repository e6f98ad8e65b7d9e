/**
 * Remembers that a replica's file was damaged. The file itself is repaired at once, and one line in a log is easily
 * missed. So the damaged copy that was set aside is reported until an operator has moved or deleted it.
 */

import type { StorageReport } from "../../../peer/api/events/storage-event.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import type { Store } from "../model/store.ts";
import type { OwnStorage } from "./locked-storage.ts";
import type { FileHead } from "./read-head.ts";

/**
 * The number of reported paths is limited, because they are sent to all members, and a failing disk may add one at each
 * start.
 */
const listedMax = 4;

/** The damage of one file. */
export class Damage {
  readonly #writable: Writable<Damage> = this;
  /** The copies that were set aside, and the file itself while it is still damaged. Undefined if there are none. */
  readonly paths: readonly string[] | undefined;
  readonly #storage: OwnStorage;
  readonly #report: StorageReport;
  /** What was recovered. Set until the file is set aside, which a full disk can delay. */
  #outcome: string | undefined;
  /**
   * A custom storage can't list its damaged copies. So only those that this replica has made are known, until it
   * closes.
   */
  readonly #ownCopies = new Set<string>();

  constructor(storage: OwnStorage, report: StorageReport) {
    this.#storage = storage;
    this.#report = report;
  }

  /** Whether {@link setAside} must precede a rewrite of the file. */
  get isPending(): boolean {
    return this.#outcome !== undefined;
  }

  found({ size, keys }: Store, { isIntact, marker, name, network }: FileHead): void {
    const isUnchecked = !isIntact && marker !== undefined && (name === undefined || network === undefined);
    const doubt = ". Its start is unreadable, so check that it belongs to this queue and this network";
    this.#outcome = `${keys.version > 0 ? `${keys.index.size} keys` : `${size} jobs`} were recovered from it; any others must come from other replicas${isUnchecked ? doubt : ""}`;
  }

  async setAside(): Promise<void> {
    const { path, isReadOnly } = this.#storage;
    const aside = await this.#storage.setAside();
    const action = isReadOnly ? "was left as it is" : `was set aside as ${aside}`;
    this.#report("file-damaged", `${path} is damaged, and ${action}. ${this.#outcome}`);
    this.#outcome = undefined;
    if (isReadOnly || this.#storage.damagedCopies === undefined) this.#ownCopies.add(aside);
  }

  /** Updates {@link paths}. @returns whether they have changed */
  refresh(): boolean {
    const storage = this.#storage;
    const all = [...(this.isPending ? [storage.path] : []), ...this.#ownCopies, ...(storage.damagedCopies?.() ?? [])];
    const paths = all.length === 0 ? undefined : all.slice(0, listedMax);
    if (paths?.join() === this.paths?.join()) return false;
    this.#writable.paths = paths;
    return true;
  }
}
