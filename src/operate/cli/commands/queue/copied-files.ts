/** Lets one command read the files of releases before 3.0, such as those in a backup, without an upgrade. */

import { setTimeout as sleep } from "node:timers/promises";
import { Announcements } from "../../../../durable/engine/announcements.ts";
import { ReplicaHost } from "../../../../durable/engine/replica-host.ts";
import { portTo } from "../../../../durable/engine/replica-port.ts";
import { services } from "../../../../durable/engine/services.ts";
import { CopiedFiles } from "../../../../durable/migration/inspection.ts";
import { closedError, HearsayError } from "../../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../../peer/api/extension.ts";
import type { Peer } from "../../../../peer/api/peer.ts";

export { CopiedFiles };

const copiedTopic = "\u0001hearsay/copied";
const pollMs = 10;

/**
 * Lets a peer without contacts be the only replica of some queues and stores of a folder.
 *
 * @returns the errors of the files that can't be read
 */
export async function serveFiles(peer: Peer, files: CopiedFiles, names: readonly string[]): Promise<HearsayError[]> {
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
    if (announcements.own?.upgrade?.startWait === "free") host.send({ type: "bootstrap" });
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
