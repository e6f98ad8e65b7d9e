/** Decides how a command reaches queues and stores: through a data directory, through the network, or in copied files. */

import { hasReplicaFiles } from "../../../../durable/engine/rescue/new-directory.ts";
import { usesRaft } from "../../../../durable/engine/switch.ts";
import { DiskFolder, listQueuesAndStoresWithin, storeDirectory } from "../../../../durable/queue/internal.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { directoryError, isDataDirectory, mustOwn } from "../../../../peer/storage/data-directory/layout.ts";
import { usageFailure } from "../../failure.ts";
import { type ObserverOptions, observe } from "../../observer.ts";
import { type DirectoryUse, hasAddresses, readSomeContacts } from "../../options/contacts.ts";
import { networkFor } from "../../options/visitor-contacts.ts";
import type { Output } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { isSetAside, withCopyOf } from "./aside-folder.ts";
import { readFolder } from "./copied-files.ts";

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
  work: (peer: Peer, output: Output) => Promise<number>,
): Promise<number> {
  const { access, name, unfinished } = use;
  const run = { ...takeTerminal(options), options, unfinished };
  const alone = { ...run, needsNeighbor: false };
  const contacts = await readSomeContacts(options, access);
  const { dataDir, ...addresses } = contacts;
  if (dataDir === undefined) return observe(contacts, run, work);
  const folder = new DiskFolder(dataDir, { report() {} });
  const stored = folder.queues();
  const asHolder = (peer: Peer, output: Output): Promise<number> => {
    storeDirectory(peer);
    return work(peer, output);
  };
  if (usesRaft() && !isDataDirectory(dataDir) && hasReplicaFiles(dataDir)) {
    if (access === "read") return withCopyOf(dataDir, alone, (copy) => observe(copy, alone, asHolder));
    if (isSetAside(dataDir)) throw usageFailure(`${dataDir} was set aside, and can only be read and exported`);
  }
  // After all disks are lost, no other machine can start before the import, or its application would begin empty.
  if (usesRaft() && access === "import" && hasAddresses(addresses) && folder.readCopies() !== 2) {
    const network = isDataDirectory(dataDir) ? undefined : await networkFor(folder, options);
    const ifInCompany = async (peer: Peer, output: Output): Promise<number | undefined> =>
      peer.neighbors().length > 0 ? asHolder(peer, output) : undefined;
    const exitCode = await observe({ ...contacts, network }, alone, ifInCompany);
    if (exitCode !== undefined) return exitCode;
    run.output.note(
      `No other machine answers, so the import goes into ${dataDir} alone. Empty directories will join it`,
    );
    return observe({ seeds: [], peers: [], dataDir, network }, alone, asHolder);
  }
  if (isDataDirectory(dataDir)) return observe(contacts, alone, asHolder);
  const network = await networkFor(folder, options);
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
    const queues = readFolder(peer, folder);
    for (const queue of names) {
      try {
        await queues.store(queue);
      } catch (error) {
        // One unusable file must not hide the others from a listing.
        if (name !== undefined || !(error instanceof HearsayError) || error.code !== "storage") throw error;
        output.warning(error.message);
      }
    }
    return work(peer, output);
  });
}

function mustOwnFiles(path: string, folder: DiskFolder): void {
  try {
    for (const file of folder.queues().map((queue) => folder.pathOf(queue))) mustOwn(file, file, false);
  } catch (error) {
    throw directoryError(path, error);
  }
}
