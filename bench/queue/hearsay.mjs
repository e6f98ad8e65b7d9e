// A process of the queue benchmark that uses `hearsay/queue`.

/** Far above any backlog of the benchmark, because Redis has no limit here. */
export const limits = { maxJobs: 5_000_000, maxBytes: 2 ** 30 };

export function peerOptionsOf({ options, ports, place, dataDir }) {
  const listen = { host: "127.0.0.1", port: ports[place] };
  const peers = ports.slice(0, place).map((port) => `127.0.0.1:${port}`);
  return { listen, peers, seeds: [], network: "bench", dataDir, ...options.peer };
}

export async function connect(setup) {
  const library = new URL(setup.options.library, import.meta.url);
  const { createPeer, json } = await import(library);
  const { openQueue } = await import(new URL("queue/index.js", library));
  const peer = await createPeer(peerOptionsOf(setup));
  let queue;
  return {
    async open({ store }) {
      queue = await openQueue(peer, "bench", store ? { store, copies: 2, ...limits } : { store });
    },
    add: (data) => queue.add(json(data)),
    addBulk: (list) => Promise.all(list.map((data) => queue.add(json(data)))),
    work: (handle, concurrency) => queue.work((job) => handle(job.json()), { concurrency }),
    stored: async () => Object.values(await queue.counts()).reduce((sum, count) => sum + count),
    isLeader: async () => (await queue.status()).leader === peer.id,
    drain: () => peer.drain({ timeoutMs: 120_000 }),
    memoryBytes() {
      // The second collection waits until the first has freed its buffers.
      globalThis.gc();
      globalThis.gc();
      const { heapUsed, external } = process.memoryUsage();
      return heapUsed + external;
    },
  };
}
