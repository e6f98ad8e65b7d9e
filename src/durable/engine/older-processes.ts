/**
 * Finds the processes of release 2.0 that have a data directory or an open queue. Its queues and those of this release
 * can't talk to each other. So while such a process runs, a directory that is not upgraded yet changes nothing: a rolling
 * update then stalls, and can be undone.
 *
 * Specification: docs/internals/protocol/formats.md, "The upgrade from format 1".
 */
import { processName } from "../../peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import type { Presence, Present } from "../../peer/api/maps/shared-maps.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { isOlderEntry, memberOf, queuePrefix } from "../queue/group/members.ts";

/** Where a process of 2.0 says that it has a directory, or a queue open. Its replicas and workers also join the queue. */
const olderRequests = "\u0001hearsay/storage";
/** A message names this many processes. */
const namedMax = 3;
/** The symbol is global, because a process may load several copies of this module. */
const watchKey = Symbol.for("hearsay.queues.older-processes");

/** One peer's view of the older processes. */
export class OlderProcesses {
  readonly #requests: Presence;
  readonly #members: Presence;
  readonly #hooks: ExtensionHooks;
  readonly #listeners = new Set<() => void>();
  /** The addresses of those in the network. Undefined when they must be listed again. */
  #addresses: readonly string[] | undefined;
  /** The process IDs of those in the peer's directory, which it may be unable to reach. */
  #pids: readonly number[] = [];
  #isWatching = false;
  #isReady = false;

  static of(peer: Peer, hooks: ExtensionHooks): OlderProcesses {
    if (!(watchKey in peer)) Object.defineProperty(peer, watchKey, { value: new OlderProcesses(peer, hooks) });
    return Reflect.get(peer, watchKey);
  }

  private constructor(peer: Peer, hooks: ExtensionHooks) {
    this.#requests = peer.presence(olderRequests);
    this.#members = peer.presence(`${queuePrefix}*`);
    this.#hooks = hooks;
  }

  /** Whether those from before this peer's start are known. It needs a listener. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether one of them is in this peer's data directory. */
  get isInDirectory(): boolean {
    return this.#pids.length > 0;
  }

  get isAny(): boolean {
    return this.isInDirectory || this.#inNetwork.length > 0;
  }

  /** Says what waits for them, and what to do. Undefined if there are none. */
  get reason(): string | undefined {
    if (!this.isAny) return undefined;
    const all = this.#inNetwork.length > 0 ? this.#inNetwork : this.#pids.map((pid) => `process ID ${pid}`);
    const places =
      all.slice(0, namedMax).join(", ") + (all.length > namedMax ? ` and ${all.length - namedMax} more` : "");
    return `an earlier release of Hearsay still has a data directory or an open queue (at ${places}), and its queues and stores can't be upgraded while it runs. Stop all of its processes, or roll this one back: see docs/operate/upgrades.md`;
  }

  /** A process that only makes calls has no listener, and looks only when a call has failed. @returns a function that removes it */
  onChange(listener: () => void): () => void {
    if (!this.#isWatching) {
      this.#isWatching = true;
      this.#addresses = undefined;
      this.#readDirectory();
      this.#hooks.dataDirectory?.onCheck(() => this.#readDirectory());
      const markReady = (): void => {
        this.#isReady = true;
        this.#addresses = undefined;
        this.#notify();
      };
      // `ready` rejects only if the peer closes.
      // A pattern is ready only once all entries have been verified, whereas a single list may miss some until then.
      this.#members.ready().then(markReady, () => {});
      void this.#watch(this.#requests, () => true);
      void this.#watch(this.#members, isOlderEntry);
    }
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  get #inNetwork(): readonly string[] {
    // A closing peer loses sight of the others, which must not let it begin an upgrade.
    if (this.#hooks.isClosing || this.#hooks.schedule.isEnded) return this.#addresses ?? [];
    // The news of an entry may lag behind the news that the lists are complete.
    if (!this.#isWatching || !this.#isReady) this.#addresses = undefined;
    this.#addresses ??= [
      ...new Set(
        [...this.#requests.list(), ...this.#members.list().filter(isOlderEntry)].map((entry) => entry.peer.address),
      ),
    ].sort();
    return this.#addresses;
  }

  async #watch(list: Presence, isOlder: (entry: Present) => boolean): Promise<void> {
    for await (const { value, before } of list.changes()) {
      const entry = value ?? before;
      if (entry === undefined || !isOlder(entry) || this.#hooks.isClosing || this.#hooks.schedule.isEnded) continue;
      this.#addresses = undefined;
      // The directory's next check would find a process that comes or goes there only seconds later.
      if (this.isInDirectory || this.#hooks.dataDirectory?.maxPauseMsOf(processName(entry.peer)) !== undefined)
        this.#readDirectory();
      this.#notify();
    }
  }

  #readDirectory(): void {
    const pids = this.#hooks.dataDirectory?.olderProcesses?.() ?? [];
    const hasChanged = pids.join() !== this.#pids.join();
    this.#pids = pids;
    if (hasChanged) this.#notify();
  }

  #notify(): void {
    if (this.#hooks.schedule.isEnded) return;
    this.#hooks.schedule.runner.isolated(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}

/**
 * Tells a command of the older processes in its network.
 *
 * @returns `isOnly` if no process of this release has a queue or a store, so that the command would find none
 */
export async function olderReleaseAt(peer: Peer): Promise<{ reason: string; isOnly: boolean } | undefined> {
  const members = peer.presence(`${queuePrefix}*`);
  await members.ready();
  const { reason } = OlderProcesses.of(peer, Reflect.get(peer, extensionKey));
  return reason === undefined
    ? undefined
    : { reason, isOnly: !members.list().some((entry) => memberOf(entry)?.replica) };
}
