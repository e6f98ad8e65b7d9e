/** Runs `examples/sharded-cache.ts` in virtual time. */
import { expect, test } from "vitest";
import { ShardedCache } from "../../../../examples/sharded-cache.ts";
import { createTestNetwork, type Peer, type TestNetwork } from "../../../../src/index.ts";

const keys = Array.from({ length: 40 }, (_, index) => `key ${index}`);

/** The processes of a cache, and the values that they have confirmed. */
class Fleet {
  readonly members = new Map<string, { peer: Peer; cache: ShardedCache }>();
  readonly #network: TestNetwork;
  /** By key, the numbers of the last confirmed write and of the last begun one. */
  readonly #confirmed = new Map<string, number>();
  readonly #begun = new Map<string, number>();
  readonly wrongReads: string[] = [];
  calls = 0;

  constructor(network: TestNetwork) {
    this.#network = network;
  }

  async start(stableName: string): Promise<void> {
    const peer = this.#network.addPeer({ stableName });
    await this.#network.until(peer.once("joined"));
    this.members.set(stableName, { peer, cache: new ShardedCache(peer) });
    await this.#network.advance(1_000);
  }

  /** Takes a process out of the rotation of `use`, as a load balancer would. */
  remove(name: string): Peer {
    const { peer } = this.members.get(name)!;
    this.members.delete(name);
    return peer;
  }

  /** Makes a call at the next process. A process that ends meanwhile may fail it. */
  async #call(call: (cache: ShardedCache) => Promise<void>): Promise<void> {
    const [name, member] = [...this.members][this.calls++ % this.members.size]!;
    await call(member.cache).catch((error) => {
      if (this.members.get(name) === member) throw error;
    });
  }

  write(key: string): Promise<void> {
    const number = (this.#begun.get(key) ?? 0) + 1;
    this.#begun.set(key, number);
    return this.#call((cache) => cache.set(key, `${number}`).then(() => void this.#confirmed.set(key, number)));
  }

  read(key: string): Promise<void> {
    const least = this.#confirmed.get(key)!;
    return this.#call(async (cache) => {
      const value = await cache.get(key);
      if (!(Number(value) >= least)) this.wrongReads.push(`${key} was ${value}, after ${least} was confirmed`);
    });
  }

  /** Lets the changes settle, and checks that exactly the two owners have each key. Returns their names. */
  async settled(): Promise<string[][]> {
    await this.#network.advance(15_000);
    await this.#network.until(Promise.all(keys.map((key) => this.read(key))));
    expect(this.wrongReads).toEqual([]);
    const [{ peer }] = this.members.values();
    return keys.map((key) => {
      const owners = peer.owners(key, 2, { where: { tags: { role: "cache" } } }).map(({ stableName }) => stableName);
      const holders = [...this.members].filter(([, { cache }]) => cache.entries.has(key));
      expect(holders.map(([name]) => name).sort(), key).toEqual(owners.toSorted());
      const [one, other] = holders.map(([, { cache }]) => cache.entries.get(key));
      expect(one).toEqual(other);
      return owners;
    });
  }
}

const cases = [1, 2, 3, 4, 5, 6].flatMap((seed) => [
  ["reads", seed],
  ["reads and writes", seed],
]);

test.each(cases)(
  "under %s, the cache keeps every value through a join, restarts and a kill (seed %i)",
  async (load, randomSeed) => {
    await using network = await createTestNetwork({ peers: 0, seeds: 1, randomSeed });
    // A process of another service, which must get no keys.
    network.addPeer();
    const fleet = new Fleet(network);
    const names = ["cache-0", "cache-1", "cache-2", "cache-3"];
    for (const name of names.slice(0, 3)) await fleet.start(name);
    await network.until(Promise.all(keys.map((key) => fleet.write(key))));
    await fleet.settled();

    const during = async (change: () => Promise<unknown>) => {
      let isOver = false;
      const clients = [0, 1, 2, 3].map(async (client) => {
        for (let index = client; !isOver; index += 4) {
          if (load !== "reads") await fleet.write(keys[index % keys.length]);
          await fleet.read(keys[(7 * index + 1) % keys.length]);
        }
      });
      await change();
      isOver = true;
      await network.until(Promise.all(clients));
      return fleet.settled();
    };

    const first = await during(() => fleet.start("cache-3"));
    const afterRestart = await during(async () => {
      for (const name of names) {
        await network.until(fleet.remove(name).drain());
        await fleet.start(name);
      }
    });
    expect(afterRestart).toEqual(first);
    const afterStartFirst = await during(async () => {
      for (const name of names) {
        const old = fleet.remove(name);
        await fleet.start(name);
        await network.until(old.drain());
      }
    });
    expect(afterStartFirst).toEqual(first);
    await during(async () => {
      network.crash(fleet.remove("cache-1"));
      await network.advance(8_000);
    });
    expect(await during(() => fleet.start("cache-1"))).toEqual(first);
    expect(fleet.calls).toBeGreaterThan(500);
  },
);

test("a write replaces one that another process has made in a bulk load", async () => {
  await using network = await createTestNetwork({ peers: 2, latencyMs: [1, 2] });
  const [loader, writer] = network.peers.map((peer) => new ShardedCache(peer));
  await network.advance(2_000);
  await network.until(Promise.all(Array.from({ length: 500 }, (_, index) => loader.set("key", `${index}`))));
  expect(await network.until(writer.get("key"))).toBe("499");
  await network.until(writer.set("key", "new"));
  expect(await network.until(loader.get("key"))).toBe("new");
});
