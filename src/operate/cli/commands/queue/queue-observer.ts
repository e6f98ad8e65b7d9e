/** Decides how a command reaches queues and stores: through a data directory, through the network, or in copied files. */

import { existsSync } from "node:fs";
import { hasReplicaFiles } from "../../../../durable/engine/rescue/new-directory.ts";
import { listQueuesAndStoresWithin, olderReleaseAt, storeDirectory } from "../../../../durable/queue/internal.ts";
import { upgradesKey } from "../../../../peer/api/data-directory.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { directoryError, isDataDirectory, layoutOf, mustOwn } from "../../../../peer/storage/data-directory/layout.ts";
import { ProcessList } from "../../../../peer/storage/data-directory/processes.ts";
import { usageFailure } from "../../failure.ts";
import { type ObserverOptions, observe } from "../../observer.ts";
import { type DirectoryUse, hasAddresses, readSomeContacts } from "../../options/contacts.ts";
import { networkFor } from "../../options/visitor-contacts.ts";
import type { Output } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { isSetAside, withCopyOf } from "./aside-folder.ts";
import { CopiedFiles, serveFiles } from "./copied-files.ts";

/** What a command does to queues. */
export interface QueueUse {
  /** With `add` and `import`, the queue need not exist. */
  readonly access: DirectoryUse;
  /** Default: all queues and stores. */
  readonly name?: string;
  /** The error's text if the user ends the command first. */
  readonly unfinished: string;
}

/** Joins, does the work, and leaves. Resolves with the exit code of the work. */
export async function withQueueObserver(
  options: ObserverOptions,
  use: QueueUse,
  command: (peer: Peer, output: Output) => Promise<number>,
): Promise<number> {
  const work = async (peer: Peer, output: Output): Promise<number> => {
    const older = await olderReleaseAt(peer);
    if (older?.isOnly) throw new HearsayError("failed", `${older.reason}. Until then, use the command of that release`);
    return await command(peer, output);
  };
  const { access, name, unfinished } = use;
  const run = { ...takeTerminal(options), options, unfinished };
  const alone = { ...run, needsNeighbor: false };
  const contacts = await readSomeContacts(options, access);
  const { dataDir, ...addresses } = contacts;
  if (dataDir === undefined) return observe(contacts, run, work);
  const folder = new CopiedFiles(dataDir);
  const stored = folder.queues();
  const asHolder = (peer: Peer, output: Output): Promise<number> => {
    if (access !== "read") Object.defineProperty(peer, upgradesKey, { value: true });
    storeDirectory(peer);
    return work(peer, output);
  };
  if (!isDataDirectory(dataDir) && hasReplicaFiles(dataDir)) {
    if (access === "read") return withCopyOf(dataDir, alone, (copy) => observe(copy, alone, asHolder));
    if (isSetAside(dataDir)) throw usageFailure(`${dataDir} was set aside, and can only be read and exported`);
  }
  // After all disks are lost, no other machine can start before the import, or its application would begin empty.
  if (access === "import" && hasAddresses(addresses) && folder.readCopies() !== 2) {
    const network = isDataDirectory(dataDir) ? undefined : await networkFor(dataDir, options);
    const ifInCompany = async (peer: Peer, output: Output): Promise<number | undefined> =>
      peer.neighbors().length > 0 ? asHolder(peer, output) : undefined;
    const exitCode = await observe({ ...contacts, network }, alone, ifInCompany);
    if (exitCode !== undefined) return exitCode;
    run.output.note(
      `No other machine answers, so the import goes into ${dataDir} alone. Empty directories will join it`,
    );
    return observe({ seeds: [], peers: [], dataDir, network }, alone, asHolder);
  }
  const isOnlyRead = access === "read" && stored.length > 0 && (await awaitsUpgrade(dataDir));
  if (isDataDirectory(dataDir) && !isOnlyRead) return observe(contacts, alone, asHolder);
  const network = await networkFor(dataDir, options);
  const names = name === undefined ? stored : stored.includes(name) ? [name] : [];
  // Only a change makes the folder a data directory. It may be a backup, or may await an application of another network.
  if (access === "add" || access === "import" || (access === "change" && names.length > 0)) {
    mustOwnFiles(dataDir, folder);
    return observe({ ...contacts, network }, alone, asHolder);
  }
  if (hasAddresses(addresses)) {
    // Running replicas have newer jobs than a copied file.
    const exitCode = await observe({ ...addresses, network }, alone, async (peer, output) => {
      const known = await listQueuesAndStoresWithin(peer, { waitMs: options.timeout });
      const hasReplica = known.some((queue) => queue.replicas > 0 && names.includes(queue.name));
      return hasReplica || names.length === 0 ? work(peer, output) : undefined;
    });
    if (exitCode !== undefined) return exitCode;
  }
  return observe({ seeds: [], peers: [], network }, alone, async (peer, output) => {
    for (const error of await serveFiles(peer, folder, names)) {
      // One unusable file must not hide the others from a listing.
      if (name !== undefined) throw error;
      output.warning(error.message);
    }
    return work(peer, output);
  });
}

/** Whether a data directory still belongs to an earlier release, and no process runs on it. Opening it would upgrade it. */
async function awaitsUpgrade(path: string): Promise<boolean> {
  if (!isDataDirectory(path) || existsSync(layoutOf(path).lock)) return false;
  const running = await new ProcessList(path).running().catch(() => []);
  return running.length === 0;
}

function mustOwnFiles(path: string, folder: CopiedFiles): void {
  try {
    for (const file of folder.queues().map((queue) => folder.pathOf(queue))) mustOwn(file, file, false);
  } catch (error) {
    throw directoryError(path, error);
  }
}
