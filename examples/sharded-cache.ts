/** A cache that is spread over several processes, with two copies of each key. `sharded-cache-server.ts` runs it. */
import { json, type Peer } from "hearsay";

interface Entry {
  readonly key: string;
  readonly value: string;
  /** The writer's time, followed by a counter and its id to break ties. The highest version wins. */
  readonly version: string;
}

const where = { tags: { role: "cache" } };

/** One process's share of the cache. */
export class ShardedCache {
  /** The keys that this process owns, and those that it has yet to hand over. */
  readonly entries = new Map<string, Entry>();
  readonly #peer: Peer;
  #writes = 0;

  constructor(peer: Peer) {
    this.#peer = peer;
    peer.answer("cache/get", (question) => json(this.entries.get(question.text()) ?? null));
    peer.answer("cache/put", (question) => {
      const entry = question.json<Entry>();
      // The sender may not know of the latest change of owners, so pass a new entry on.
      if (this.#keep(entry)) this.#place(entry.key).catch(() => {});
      return json(this.#owners(entry.key).includes(peer.id));
    });
    peer.on("ownership", () => this.#placeAll().catch(() => {}));
    peer.onDrain(() => this.#placeAll());
    // Take keys only now that the responders exist.
    peer.setTags(where.tags);
  }

  /** Asks both owners, because a new one may still lack the key. */
  async get(key: string): Promise<string | undefined> {
    const { answers, missing } = await this.#peer.ask("cache/get", key, { to: this.#owners(key) });
    const found = answers.flatMap((answer) => answer.json<Entry | null>() ?? []);
    if (found.length === 0 && missing.length > 0) throw new Error(`an owner of ${key} doesn't answer`);
    return found.sort((one, other) => (one.version > other.version ? -1 : 1))[0]?.value;
  }

  /** Resolves when both owners have the value. */
  async set(key: string, value: string): Promise<void> {
    // The counter orders writes within a millisecond. Raising the time instead would outdate other processes' later writes.
    const count = `${++this.#writes}`.padStart(16, "0");
    this.#keep({ key, value, version: `${Math.floor(this.#peer.now())}/${count}/${this.#peer.id}` });
    for (let attempt = 0; attempt < 5; attempt++) if (await this.#place(key)) return;
    throw new Error(`the owners of ${key} don't answer`);
  }

  #owners(key: string): string[] {
    return this.#peer.owners(key, 2, { where }).map(({ id }) => id);
  }

  /** Stores an entry unless this process has the same or a newer one. Returns whether it did. */
  #keep(entry: Entry): boolean {
    const isNewer = entry.version > (this.entries.get(entry.key)?.version ?? "");
    if (isNewer) this.entries.set(entry.key, entry);
    return isNewer;
  }

  /** Copies an entry to its owners, and drops it here if it belongs elsewhere. Returns whether all owners have it. */
  async #place(key: string): Promise<boolean> {
    const entry = this.entries.get(key);
    if (entry === undefined) return true;
    const to = this.#owners(key).filter((id) => id !== this.#peer.id);
    const { answers, missing } = await this.#peer.ask("cache/put", json(entry), { to });
    // Member lists differ for a moment. If a receiver doesn't count itself as an owner, it may drop its copy too.
    const isTaken = answers.filter((answer) => answer.json()).length === 2;
    if (isTaken && this.entries.get(key) === entry && !this.#owners(key).includes(this.#peer.id)) {
      this.entries.delete(key);
    }
    return missing.length === 0;
  }

  /** Places all entries, 32 at a time. */
  async #placeAll(): Promise<void> {
    const keys = [...this.entries.keys()].values();
    const placeNext = async () => {
      for (const key of keys) await this.#place(key);
    };
    await Promise.all(Array.from({ length: 32 }, placeNext));
  }
}
