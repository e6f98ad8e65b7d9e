/**
 * The hosts of one set of shards, as the store knows them.
 *
 * A survey asks only the hosts that gossip shows, and so misses one that is cut off. A lock for each shard would prevent
 * that, at a thousand writes a second. Instead, each host holds one lock, and has one entry, which makes every survey
 * wait for it. Only the holder of that lock may remove the entry.
 *
 * Specification: docs/internals/protocol/shards.md, "Locks".
 */
import { storeWaitMs as waitMs } from "../../peer/api/membership/exclusion.ts";
import { type KeptLockSources, lockTtlMs } from "../../peer/api/membership/kept-lock.ts";
import type { Contacts } from "./contacts.ts";
import type { Runtime } from "./runtime.ts";

/** A drain waits while its host removes its entry. If that takes longer, the next survey of another host does it. */
const removalMaxMs = 1_000;

/** One host's entry, and its view of all others. A host's lock has the name of its entry. */
export class HostRegistry {
  /** The lock of this host, with the steps that keep its entry. */
  readonly ownLock: Omit<KeptLockSources, "changed">;
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #prefix: string;
  /** The keys of the entries whose locks this host waits for. */
  readonly #evicting = new Set<string>();

  constructor(runtime: Runtime, shards: string, contacts: Contacts) {
    this.#runtime = runtime;
    this.#contacts = contacts;
    this.#prefix = `hosts/${JSON.stringify(shards)}/`;
    const name = this.#prefix + runtime.process;
    let version: number | undefined;
    this.ownLock = {
      name,
      // An entry that has lasted through a pause proves that nobody has opened this host's shards.
      async taken(store, isResumed) {
        const condition = isResumed && version !== undefined ? { ifVersion: version } : {};
        version = await store.set(name, "", { waitMs, ...condition });
        return version !== undefined;
      },
      releasing: async (store) =>
        version !== undefined && store.delete(name, { waitMs: removalMaxMs, ifVersion: version }),
    };
  }

  /**
   * The processes that have an entry. Begins to remove those that gossip does not show as live.
   *
   * @returns undefined if the store does not answer
   */
  async list(): Promise<string[] | undefined> {
    const { exclusion } = this.#runtime;
    const options = { prefix: this.#prefix, waitMs, signal: exclusion.leaving };
    const processes: string[] = [];
    try {
      for await (const { key, version } of (await exclusion.store()).list(options)) {
        const process = key.slice(this.#prefix.length);
        processes.push(process);
        if (!this.#contacts.isLive(process) && !this.#evicting.has(key)) void this.#evict(key, version);
      }
      return processes;
    } catch {
      return undefined;
    }
  }

  /** If this fails, the next survey tries again. */
  async #evict(key: string, ifVersion: number): Promise<void> {
    this.#evicting.add(key);
    try {
      const { exclusion } = this.#runtime;
      const store = await exclusion.store();
      const lock = await store.lock(key, { ttlMs: lockTtlMs, waitMs, signal: exclusion.leaving });
      await store.delete(key, { ifVersion, waitMs }).finally(() => lock.release());
    } catch {
      // The host still holds its lock, or the store does not answer.
    } finally {
      this.#evicting.delete(key);
    }
  }
}
