/** A cache that several processes share. Each key is loaded once, even if many want it at once. Ends by itself. */
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer, json, type Peer } from "hearsay";

/** One process's share of the cache. */
class SharedCache {
  readonly #peer: Peer;
  readonly #loading = new Map<string, Promise<unknown>>();

  /** @param load - a slow or expensive function, which should run once for each key */
  constructor(peer: Peer, load: (key: string) => Promise<unknown>) {
    this.#peer = peer;
    peer.answer("cache", async (question) => {
      const key = question.text();
      const value = this.#loading.get(key) ?? load(key);
      this.#loading.set(key, value);
      return json(await value);
    });
  }

  /** The value of a key. All processes ask the same responder for it. If that one ends, the next one is asked. */
  async get(key: string): Promise<unknown> {
    return (await this.#peer.request("cache", key, { key, retry: true })).json();
  }
}

let loads = 0;
const load = async (key: string) => ({ key, load: ++loads });
const first = await createPeer();
const peers = [first, await createPeer({ peers: [first.address] }), await createPeer({ peers: [first.address] })];
for (const peer of peers) await peer.ready({ atLeast: 3 });
const caches = peers.map((peer) => new SharedCache(peer, load));
// Peers agree on the responder for a key only once they all know the same responders.
for (const peer of peers) {
  while ((await peer.findPeers({ answers: "cache", timeoutMs: 30_000 })).length < peers.length) await sleep(10);
}
const keys = Array.from({ length: 100 }, (_, index) => `product ${index}`);
const values = await Promise.all(caches.flatMap((cache) => keys.map((key) => cache.get(key))));
console.log(`${values.length} values, ${loads} loads`);
for (const peer of peers) await peer.close();
