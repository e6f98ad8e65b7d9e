/** Machines with one process and one data directory each, which are named by letters. */

import { openQueue, type Queue, type QueueOptions } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";

/**
 * Starts these machines, each with the queue "mail" open.
 *
 * @param seeds - with one, three empty machines that reach no other begin a deployment of their own
 */
export async function machines(
  names: string,
  options: QueueOptions = {},
  latencyMs: [number, number] = [1, 2],
  seeds = 0,
) {
  // Later machines join through a peer without a queue. With a seed, fewer than three would begin no deployment.
  const first = names === "" ? { peers: 1 } : { dataDir: [...names] };
  const network = await createTestNetwork({ ...first, latencyMs, seeds });
  const running = new Map();
  const byAddress = new Map<string, string>();
  const namesByPeer = new Map<string, string>();
  const warnings: { code?: string; message: string }[] = [];

  async function open(name: string, peer, asked: QueueOptions) {
    for (const type of ["storage", "queue-trouble"]) peer.on(type, (event) => warnings.push(event));
    byAddress.set(peer.address, name);
    namesByPeer.set(peer.id, name);
    running.set(name, { peer, queue: await network.until(openQueue(peer, "mail", asked)) });
  }
  const peersOf = (some: string) => [...some].map((name) => running.get(name).peer);
  const at = (name: string): Queue => running.get(name).queue;
  const status = (name: string) => network.until(at(name).status());

  for (const [index, name] of [...names].entries()) await open(name, network.peers[index]!, options);
  await network.advance(2_000);
  return {
    network,
    warnings,
    namesByPeer,
    peersOf,
    at,
    status,
    async start(some: string, asked = options, service?: string) {
      for (const name of some) await open(name, network.addPeer({ dataDir: name, service }), asked);
      await network.advance(2_000);
    },
    /** Starts dedicated replicas, which open the queue as `hearsay queue replica` does. */
    async startDedicated(some: string) {
      for (const name of some) await open(name, network.addPeer({ dataDir: name, observer: true }), { store: true });
      await network.advance(2_000);
    },
    /** Starts a process that has the queue open, and stores nothing. */
    async startClient(name: string, service?: string) {
      await open(name, network.addPeer({ dataDir: undefined, service }), {});
      await network.advance(2_000);
    },
    /** Starts machines of a service that opens another queue, or none. */
    async startOthers(some: string, service?: string) {
      for (const name of some) {
        const peer = network.addPeer({ dataDir: name, service });
        byAddress.set(peer.address, name);
        running.set(name, { peer });
        await network.advance(10);
      }
      await network.advance(2_000);
    },
    drain: (some: string) => network.until(Promise.all(peersOf(some).map((peer) => peer.drain()))),
    async crash(some: string) {
      for (const peer of peersOf(some)) network.crash(peer);
      await network.advance(15_000);
    },
    /** The voters as a machine sees them, with the missing ones in upper case. */
    async voters(name: string) {
      const { voters } = (await status(name)).voting!;
      const nameOf = ({ address, isPresent }) => byAddress.get(address)![isPresent ? "toString" : "toUpperCase"]();
      return voters.map(nameOf).sort().join("");
    },
    add: (name: string) => network.until(at(name).add("job", { delayMs: 3_600_000, waitMs: 5_000 })),
    count: async (name: string) => (await network.until(at(name).counts({ waitMs: 5_000 }))).delayed,
  };
}
