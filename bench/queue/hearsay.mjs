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
    /** Adds a backlog to a queue of its own, with the groups in turn, and then runs it. With 0 groups, no job has one. */
    async runGroups({ jobs, groups, payloadBytes }) {
      peer.on("queue-trouble", () => {});
      await using ordered = await openQueue(peer, `${groups} groups`);
      const add = (number) =>
        ordered.add(String(number).padEnd(payloadBytes), groups === 0 ? {} : { group: `user-${number % groups}` });
      for (let from = 0; from < jobs; from += 1_000)
        await Promise.all(Array.from({ length: Math.min(1_000, jobs - from) }, (_, at) => add(from + at)));
      const { promise, resolve } = Promise.withResolvers();
      const [runsOf, startAt] = [new Uint32Array(groups), performance.now()];
      let [runs, misplaced] = [0, 0];
      const handle = (job) => {
        const number = Number(job.text());
        if (groups > 0 && runsOf[number % groups]++ !== Math.floor(number / groups)) misplaced++;
        if (++runs === jobs) resolve({ misplaced, runMs: performance.now() - startAt });
      };
      ordered.work(handle, { concurrency: 100 });
      return await promise;
    },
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
