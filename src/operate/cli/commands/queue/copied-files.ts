/** Lets one command read queue files that are in no data directory, such as a backup. */

import { setTimeout as sleep } from "node:timers/promises";
import { Announcements } from "../../../../durable/engine/announcements.ts";
import { ReplicaHost } from "../../../../durable/engine/replica-host.ts";
import { portTo } from "../../../../durable/engine/replica-port.ts";
import { services } from "../../../../durable/engine/services.ts";
import { CopiedFiles } from "../../../../durable/migration/inspection.ts";
import {
  DiskFolder,
  measureHeap,
  type QueueFolder,
  Requests,
  readOnlyFile,
  type StoragePolicy,
  StoredQueues,
} from "../../../../durable/queue/internal.ts";
import { usesRaft } from "../../../../peer/api/engine-switch.ts";
import { closedError, HearsayError } from "../../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../../peer/api/extension.ts";
import type { Peer } from "../../../../peer/api/peer.ts";

const copiedTopic = "\u0001hearsay/copied";
const pollMs = 10;

const onlyWhenAsked: StoragePolicy = {
  interestIn: () => "none",
  optionsOf: () => ({ copies: 1 }),
};

/**
 * Lets a peer without contacts be the only replica of a folder's queues. A queue is opened only by calling `store` for
 * it.
 */
function readFolder(peer: Peer, files: DiskFolder): StoredQueues {
  const folder = readOnly(files);
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  measureHeap(peer);
  const queues = new StoredQueues(
    { peer, hooks, requests: Requests.of(peer, hooks), folder, isBullmq: false, isInspected: true },
    onlyWhenAsked,
  );
  queues.start();
  return queues;
}

/**
 * A view of a folder that discards all writes. Opening a file would otherwise lock it, and rewrite it in today's format
 * as this user. Each of those can keep its replica from starting.
 */
function readOnly(folder: DiskFolder): QueueFolder {
  return { queues: () => folder.queues(), fileOf: (queue) => readOnlyFile(folder.pathOf(queue)) };
}

/** The old files in a folder. */
export function copiedFilesIn(path: string): CopiedFiles | DiskFolder {
  return usesRaft() ? new CopiedFiles(path) : new DiskFolder(path, { report() {} });
}

/**
 * Lets a peer without contacts be the only replica of some queues and stores of a folder.
 *
 * @returns the errors of the files that can't be read
 */
export async function serveFiles(
  peer: Peer,
  files: CopiedFiles | DiskFolder,
  names: readonly string[],
): Promise<HearsayError[]> {
  if (files instanceof CopiedFiles) return await importIntoMemory(peer, files, names);
  const queues = readFolder(peer, files);
  const errors: HearsayError[] = [];
  for (const name of names)
    await queues.store(name).catch((error) => {
      if (!(error instanceof HearsayError) || error.code !== "storage") throw error;
      errors.push(error);
    });
  return errors;
}

async function importIntoMemory(peer: Peer, files: CopiedFiles, names: readonly string[]): Promise<HearsayError[]> {
  if (names.length === 0) return [];
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const announcements = new Announcements(peer, hooks, copiedTopic);
  let migration: ReturnType<CopiedFiles["replica"]> | undefined;
  const host = new ReplicaHost({
    peer,
    hooks,
    announcements,
    topic: copiedTopic,
    hasFile: true,
    openPort: portTo(hooks.schedule, (runtime, options) => {
      migration = files.replica(names, services, runtime, options);
      return migration;
    }),
    traits: () => ({ services: [], createdAt: 0, maxPayloadBytes: hooks.maxPayloadBytes }),
    circumstances: () => ({ isExiting: false }),
    changed() {
      // The loop below looks again anyway.
    },
    take() {
      // No other process can take a replica in memory.
    },
  });
  hooks.onClose(() => host.stop());
  announcements.onChange(() => {
    host.refresh();
    if (announcements.own?.upgrade?.founding === "free") host.send({ type: "found" });
  });
  // A large file takes longer than the timeout of a call, so the command begins only afterwards.
  while (migration!.inspected === undefined || !announcements.own?.isListed || !host.hasJoinedAll) {
    if (hooks.schedule.isEnded) throw closedError();
    if (host.state?.error !== undefined) throw new HearsayError("storage", host.state.error);
    await sleep(pollMs);
  }
  return [...migration!.inspected.values()].flatMap(({ error }) =>
    error === undefined ? [] : new HearsayError("storage", error),
  );
}
