/** The code that a machine runs. `--release` and `--upgrade-from` find the same names in the last release. */
import { deleteQueue } from "../../../src/durable/queue/entry/delete-queue.js";
import { openQueue } from "../../../src/durable/queue/entry/open-queue.js";
import { recoverQueue } from "../../../src/durable/queue/entry/recover-queue.js";
import { DirectoryStorage } from "../../../src/durable/queue/host/directory-storage.js";
import { localQueues } from "../../../src/durable/queue/local-queues.js";
import { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.js";
import { ownLibrary } from "../common/library.js";
import type { LibraryWithQueues } from "../queues/simulate.js";

/** The code under test, including its data directories. */
export interface MachineLibrary extends LibraryWithQueues {
  readonly DirectoryStorage: typeof DirectoryStorage;
  readonly VirtualDirectory: typeof VirtualDirectory;
  readonly recoverQueue: typeof recoverQueue;
  readonly deleteQueue: typeof deleteQueue;
}

/** The code under test, taken from these sources. */
export const ownMachineLibrary: MachineLibrary = {
  ...ownLibrary,
  openQueue,
  localQueues,
  DirectoryStorage,
  VirtualDirectory,
  recoverQueue,
  deleteQueue,
};
