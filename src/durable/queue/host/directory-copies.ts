/**
 * What a data directory remembers of the other machines. A queue's file has its voters, but a queue that is first opened
 * after a restart without seeds or peers would take this machine for the only one.
 */

import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import { fileTrouble } from "../../../peer/storage/file-trouble.ts";
import { isBinding, type VoterList } from "../consensus/voter-list.ts";
import type { QueueFolder } from "../file/queue-folder.ts";
import { recoverAloneRemedy } from "../group/voter-shortage.ts";
import { catalogNameOf, isCatalog } from "../model/catalog-entry.ts";
import { titleOf } from "../model/store-name.ts";
import type { ReplicaDirectory } from "../options.ts";

/** What {@link DirectoryCopies} needs of its directory. */
export interface DirectoryView {
  /** Whether no process of another directory is reachable. */
  isAlone(): boolean;
  /** The voter lists of the open queues. */
  lists(): readonly VoterList[];
}

/**
 * Stores the `copies` for new queues: 2 once a queue needs a majority, and 1 once an operator has recovered all such
 * queues to one copy.
 */
export class DirectoryCopies implements ReplicaDirectory {
  readonly #hooks: ExtensionHooks;
  readonly #folder: QueueFolder;
  readonly #view: DirectoryView;
  #hasWarned = false;
  #hasFailed = false;

  constructor(hooks: ExtensionHooks, folder: QueueFolder, view: DirectoryView) {
    this.#hooks = hooks;
    this.#folder = folder;
    this.#view = view;
  }

  get copies(): number | undefined {
    return this.#folder.readCopies?.();
  }

  votersChanged(queue: string, list: VoterList): void {
    if (isCatalog(queue)) {
      if (isBinding(list) && queue === catalogNameOf(this.#hooks.serviceNames)) this.#remember(2);
      return;
    }
    const hasNoBinding = (): boolean => !this.#view.lists().some(isBinding);
    // A file of release 0.7 has no voters, and its queue may have shrunk to one machine without a recovery.
    const isFromOlder = list.voters.length === 0 && list.since > 0 && !this.#hooks.hasContacts;
    if (isBinding(list)) {
      this.#remember(2);
      this.#warnIfCutOff(queue, list);
    } else if (list.chosenBy === "operator" && list.copies === 1) {
      if (hasNoBinding()) this.#remember(1);
    } else if (isFromOlder ? hasNoBinding() : list.copies > 1 && this.copies === 1) this.#remember(undefined);
  }

  #remember(copies: number | undefined): void {
    const hooks = this.#hooks;
    try {
      if (copies !== this.copies) this.#folder.writeCopies?.(copies);
    } catch (error) {
      const { path } = hooks.dataDirectory!;
      const message = `cannot record in ${path} how many copies its queues have: ${fileTrouble(error as Error)}`;
      if (!this.#hasFailed) hooks.emit({ type: "storage", code: "directory-unusable", path, message });
      this.#hasFailed = true;
    }
  }

  #warnIfCutOff(queue: string, { voters, services }: VoterList): void {
    const hooks = this.#hooks;
    if (this.#hasWarned || hooks.hasContacts || !this.#view.isAlone()) return;
    this.#hasWarned = true;
    const { path } = hooks.dataDirectory!;
    const where = voters.map(({ address }) => address).join(", ");
    const role = voters.length < 3 ? "is one of several that have stored" : `is one of ${voters.length} that store`;
    const message = `the data directory ${path} ${role} ${titleOf(queue)} (last seen at ${where}), but has no seeds or peers, so its queues wait for the others. Set HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and HEARSAY_SECRET as on the other machines. ${recoverAloneRemedy(services !== undefined || hooks.serviceNames.length > 0)}`;
    hooks.emit({ type: "storage", code: "peers-missing", path, message });
  }
}
