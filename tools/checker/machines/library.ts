/** The code that a machine runs. `--release` and `--upgrade-from` find the same names in the last release. */
import { deleteQueue } from "../../../src/durable/queue/entry/delete-queue.ts";
import { openQueue } from "../../../src/durable/queue/entry/open-queue.ts";
import { recoverQueue } from "../../../src/durable/queue/entry/recover-queue.ts";
import { DirectoryStorage } from "../../../src/durable/queue/host/directory-storage.ts";
import { localQueues } from "../../../src/durable/queue/local-queues.ts";
import { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.ts";
import { ownLibrary } from "../common/library.ts";
import type { LibraryWithQueues } from "../queues/simulate.ts";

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
