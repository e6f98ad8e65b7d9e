/**
 * Tells the replicas in memory when the network's data directories are gone for good.
 *
 * A directory that has stopped usually returns with its jobs, so a process that has left its queue to it must wait. Only a
 * retirement says that it will not.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Announcements } from "../announcements.ts";
import { replicasTopic } from "../directory.ts";

const byPeer = new WeakMap<Peer, RetiredDirectories>();

/** What one peer has seen of the data directories. */
export class RetiredDirectories {
  /** Called when {@link areAllGone} becomes true. */
  readonly listeners: Set<() => void> = new Set();
  readonly #announcements: Announcements;
  /** By ID, whether each of the last directories that ran was retiring, and each voter that they have named. */
  #isRetiring = new Map<string, boolean>();

  static of(peer: Peer, hooks: ExtensionHooks): RetiredDirectories {
    return byPeer.getOrInsertComputed(peer, () => new RetiredDirectories(peer, hooks));
  }

  private constructor(peer: Peer, hooks: ExtensionHooks) {
    this.#announcements = new Announcements(peer, hooks, replicasTopic);
    this.#announcements.onChange(() => this.#review());
  }

  /** Whether no directory runs any more, and all have retired. */
  get areAllGone(): boolean {
    const marks = this.#isRetiring;
    return this.#announcements.others.length === 0 && marks.size > 0 && marks.values().every(Boolean);
  }

  #review(): void {
    const { others } = this.#announcements;
    if (this.areAllGone) for (const listener of this.listeners) listener();
    if (others.length === 0) return;
    const voters = others.flatMap((one) => one.voters);
    const marks = new Map(voters.map(({ id }) => [id, this.#isRetiring.get(id) === true]));
    for (const { id, isRetiring } of others) marks.set(id, isRetiring === true);
    this.#isRetiring = marks;
  }
}
