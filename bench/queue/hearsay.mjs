// A process of the queue benchmark that uses `hearsay/queue`.

export async function connect({ options, ports, place }) {
  const library = new URL(options.library, import.meta.url);
  const { createPeer, json } = await import(library);
  const { openQueue } = await import(new URL("queue/index.js", library));
  const listen = { host: "127.0.0.1", port: ports[place] };
  const peers = ports.slice(0, place).map((port) => `127.0.0.1:${port}`);
  const peer = await createPeer({ listen, peers, seeds: [], network: "bench", ...options.peer });
  let queue;
  return {
    async open({ store, file }) {
      // Far above any backlog of the benchmark, because Redis has no limit here.
      queue = await openQueue(peer, "bench", store ? { store, file, maxJobs: 5_000_000, maxBytes: 2 ** 30 } : {});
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
