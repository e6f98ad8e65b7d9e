/** The queues that a peer has open. The admin endpoint reads them without loading the rest of `hearsay/queue`. */

import type { Peer } from "../../peer/api/peer.ts";
import { isStore } from "./model/store-name.ts";
import type { LocalQueue } from "./types.ts";

/** The symbol is global, because the admin endpoint may be in another bundle. */
const registryKey = Symbol.for("hearsay.queues");

/** The open queues of one peer. */
export interface Registry<Entry> {
  readonly byName: Map<string, Entry>;
  /** How many endpoints the peer has created, which gives each a unique member name. */
  opened: number;
  /** Whether this process has ever run jobs, or offered to. */
  hasWorked: boolean;
  onFirstWorker?: () => void;
  /** Set if the peer stores the queues of a data directory: see `engine/readiness.ts`. */
  awaitVote?: () => Promise<void> | undefined;
  /** Set in the same case: what its queues wait for while its deployment has not begun. */
  explainFirstStart?: () => string | undefined;
  /** Set in the same case: why it waits for the processes of an earlier release to stop. */
  explainUpgrade?: () => string | undefined;
  /** Set in the same case: whether the directory has a database, and a holder that will open it. */
  holdsDatabase?: () => boolean;
}

/** The open queues of a peer. The first call creates the registry. */
export function registryOf<Entry extends { snapshot(): LocalQueue }>(peer: Peer): Registry<Entry> {
  if (!(registryKey in peer))
    Object.defineProperty(peer, registryKey, { value: { byName: new Map(), opened: 0, hasWorked: false } });
  return Reflect.get(peer, registryKey);
}

/** Why this process can't use its directory, or one of its queues, while processes of an earlier release run. */
export function upgradeWaitOf(peer: Peer): string | undefined {
  const { byName, explainUpgrade } = registryOf<{ snapshot(): LocalQueue; group: { upgradeWait: string | undefined } }>(
    peer,
  );
  return (
    explainUpgrade?.() ??
    byName
      .values()
      .map(({ group }) => group.upgradeWait)
      .find(Boolean)
  );
}

/** Records that this process runs jobs, which may keep it busy. */
export function noteWorker(peer: Peer): void {
  const registry = registryOf(peer);
  if (registry.hasWorked) return;
  registry.hasWorked = true;
  registry.onFirstWorker?.();
}

/**
 * What this process knows of each queue that it has open. It sends nothing, so it suits metrics scrapes.
 *
 * The numbers can be a quarter of a second old, and a queue that has just been opened may have no leader yet. To see the
 * effect of a call, use `Queue.status`.
 */
export function localQueues(peer: Peer): LocalQueue[] {
  return [...registryOf(peer).byName].flatMap(([name, entry]) => (isStore(name) ? [] : entry.snapshot()));
}
