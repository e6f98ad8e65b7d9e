/** The code that a machine runs. `--release` and `--upgrade-from` find the same names in another commit. */
import { DirectoryStorage } from "../../../src/queue/host/directory-storage.js";
import * as queueExports from "../../../src/queue/index.js";
import { localQueues } from "../../../src/queue/local-queues.js";
import { openQueue } from "../../../src/queue/open-queue.js";
import type { Queue, QueueStatus } from "../../../src/queue/types.js";
import { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.js";
import { ownLibrary } from "../common/library.js";
import type { LibraryWithQueues } from "../queues/simulate.js";

/** The code under test, including its data directories. */
export interface MachineLibrary extends LibraryWithQueues {
  readonly DirectoryStorage: typeof DirectoryStorage;
  readonly VirtualDirectory: typeof VirtualDirectory;
  /** Release 0.7 has no voters, and so no recovery. */
  readonly recoverQueue?: ((queue: Queue, options: { copies?: number }) => Promise<unknown>) | undefined;
}

/** The code under test, taken from these sources. */
export const ownMachineLibrary: MachineLibrary = {
  ...ownLibrary,
  openQueue,
  localQueues,
  DirectoryStorage,
  VirtualDirectory,
  recoverQueue: Reflect.get(queueExports, "recoverQueue"),
};

/** What the checker reads of a voter. */
export interface Voter {
  readonly id: string;
  readonly address: string;
  readonly isPresent: boolean;
}

/** The voters that a leader lists. Undefined under the rules of release 0.7. */
export function votersOf(status: QueueStatus): readonly Voter[] | undefined {
  return Reflect.get(status, "voting")?.voters;
}
