/** The queues that a peer has open. The admin endpoint reads them without loading the rest of `hearsay/queue`. */
import type { Peer } from "../api/peer.js";
import type { LocalQueue } from "./types.js";

/** In the global registry, because the reader may be in another bundle. */
const registryKey = Symbol.for("hearsay.queues");

/** The open queues of one peer. */
export interface Registry<Entry> {
  readonly byName: Map<string, Entry>;
  /** Number of entries that were ever made. */
  opened: number;
  /** Whether this process has ever run jobs, or offered to. */
  hasWorked: boolean;
  onFirstWorker?: () => void;
}

/** Makes the registry if the peer has none. */
export function registryOf<Entry extends { snapshot(): LocalQueue }>(peer: Peer): Registry<Entry> {
  if (!(registryKey in peer))
    Object.defineProperty(peer, registryKey, { value: { byName: new Map(), opened: 0, hasWorked: false } });
  return Reflect.get(peer, registryKey);
}

/** Records that this process runs jobs, which may keep it busy. */
export function noteWorker(peer: Peer): void {
  const registry = registryOf(peer);
  if (registry.hasWorked) return;
  registry.hasWorked = true;
  registry.onFirstWorker?.();
}

/** What this process knows of each queue that it has open. It sends nothing, so it suits metrics scrapes. */
export function localQueues(peer: Peer): LocalQueue[] {
  return Array.from(registryOf(peer).byName.values(), (entry) => entry.snapshot());
}
