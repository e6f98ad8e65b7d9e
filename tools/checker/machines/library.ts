/** The code that a machine runs. */

import { Directory } from "../../../src/durable/engine/directory.ts";
import { deleteQueue } from "../../../src/durable/queue/entry/delete-queue.ts";
import { openQueue } from "../../../src/durable/queue/entry/open-queue.ts";
import { recoverQueue } from "../../../src/durable/queue/entry/recover-queue.ts";
import { localQueues } from "../../../src/durable/queue/local-queues.ts";
import { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.ts";
import { ownLibrary } from "../common/library.ts";
import type { LibraryWithQueues } from "../queues/simulate.ts";

/** The code under test, including its data directories. */
export interface MachineLibrary extends LibraryWithQueues {
  /** `Directory` under its name in release 2.0, whose `start` also needs the `folder` of its virtual directory. */
  readonly DirectoryStorage: Pick<typeof Directory, "of"> & {
    start(...args: [...Parameters<typeof Directory.start>, folder: unknown]): void;
  };
  readonly VirtualDirectory: typeof VirtualDirectory;
  readonly recoverQueue: typeof recoverQueue;
  readonly deleteQueue: typeof deleteQueue;
}

/** The code under test, taken from these sources. */
export const ownMachineLibrary: MachineLibrary = {
  ...ownLibrary,
  openQueue,
  localQueues,
  DirectoryStorage: Directory,
  VirtualDirectory,
  recoverQueue,
  deleteQueue,
};
