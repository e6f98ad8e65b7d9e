/** Decides how a command reaches queues: through a data directory, through the network, or in a stopped replica's files. */

import { HearsayError } from "../../../api/errors.js";
import type { Peer } from "../../../api/peer.js";
import { DiskFolder, isLocked, storeDirectory } from "../../../queue/internal.js";
import { knownQueues } from "../../../queue-admin/survey.js";
import { directoryError, isDataDirectory, mustOwn } from "../../../storage/data-directory/layout.js";
import { type ObserverOptions, observe } from "../../observer.js";
import { hasAddresses, readSomeContacts } from "../../options/contacts.js";
import { networkFor, replicaContacts } from "../../options/visitor-contacts.js";
import { type Output, withProgress } from "../../terminal/output.js";
import { takeTerminal } from "../../terminal/shutdown-signal.js";
import { isTurnTaken, takeTurn } from "./folder-turn.js";
import { readOnly, storeFolder } from "./stopped-replica.js";

/** What a command does to queues. */
export interface QueueUse {
  /** With `create`, neither the queue nor the data directory need exist. */
  readonly access: "read" | "change" | "create";
  /** Default: all queues. */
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
  const contacts = await readSomeContacts(options, access === "create");
  const { dataDir, ...addresses } = contacts;
  if (dataDir === undefined) return observe(contacts, run, work);
  const folder = new DiskFolder(dataDir, { report() {} });
  const stored = folder.queues();
  if (isDataDirectory(dataDir) || (access === "create" && stored.length === 0)) {
    return observe(contacts, alone, (peer, output) => {
      storeDirectory(peer);
      return work(peer, output);
    });
  }
  const isInUse = (): boolean => stored.some((queue) => isLocked(folder.pathOf(queue)));
  // Locked files mean a running replica, unless another command holds them. That command may release both of its locks
  // between the first two checks, so the files are checked again.
  const isRunning = isInUse() && !isTurnTaken(dataDir) && isInUse();
  if (isRunning) return observe(await replicaContacts(dataDir, folder, options), run, work);

  const network = await networkFor(folder, options);
  const names = name === undefined ? stored : access === "create" || stored.includes(name) ? [name] : [];
  if (hasAddresses(addresses)) {
    // Running replicas have newer jobs than the files of a stopped one.
    const exitCode = await observe({ ...addresses, network }, alone, async (peer, output) => {
      const known = await knownQueues(peer, options.timeout);
      const hasReplica = known.some((queue) => queue.replicas > 0 && names.includes(queue.name));
      return hasReplica || names.length === 0 ? work(peer, output) : undefined;
    });
    if (exitCode !== undefined) return exitCode;
  }
  if (access !== "read") mustOwnFiles(dataDir, folder);
  const turn =
    access === "read" || names.length === 0
      ? undefined
      : await withProgress(run.output, "waiting for another command", takeTurn(dataDir, run));
  return observe({ seeds: [], peers: [], network }, alone, async (peer, output) => {
    const queues = storeFolder(peer, access === "read" ? readOnly(folder) : folder);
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
  }).finally(() => turn?.release());
}

function mustOwnFiles(path: string, folder: DiskFolder): void {
  try {
    for (const file of folder.queues().map((queue) => folder.pathOf(queue))) mustOwn(file, file, false);
  } catch (error) {
    throw directoryError(path, error);
  }
}
