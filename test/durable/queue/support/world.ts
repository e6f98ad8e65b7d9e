/** Queues in a test network. */
import { onTestFinished } from "vitest";
import {
  type AddOptions,
  type FailedOptions,
  type JobListState,
  localQueues,
  openQueue,
  type Queue,
  type QueueOptions,
} from "../../../../src/durable/queue/index.ts";
import {
  createTestNetwork,
  type Peer,
  type StorageEvent,
  type TestNetwork,
  type TestNetworkOptions,
  type TestPeerOptions,
} from "../../../../src/index.ts";
import { type ExtensionHooks, extensionKey } from "../../../../src/peer/api/extension.ts";
import { diskOf } from "../../../../src/sim/data-directory/virtual-disk.ts";

export const hooksOf = (peer: Peer): ExtensionHooks => Reflect.get(peer, extensionKey);
export const scheduleOf = (peer: Peer) => hooksOf(peer).schedule;
export const sleep = (peer: Peer, forMs: number) =>
  new Promise<void>((resolve) => scheduleOf(peer).after(forMs, resolve));
export const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index));
export const empty = { waiting: 0, delayed: 0, running: 0, failed: 0 };

export async function failedOf(queue: Queue, options?: FailedOptions) {
  const jobs = [];
  for await (const job of queue.failed(options)) jobs.push(job);
  return jobs;
}

/** The payloads of the jobs in a state. */
export async function listed(queue: Queue, state: JobListState) {
  const payloads = [];
  for await (const job of queue.list(state)) payloads.push(job.text());
  return payloads;
}

/** The options of a queue, and where its process stores it. */
export interface ProcessOptions extends QueueOptions {
  /** The name of a virtual data directory. */
  readonly dataDir?: string | undefined;
}

/** Starts a peer with the data directory that the options name, if any. @returns it, and the options of its queue */
export function addProcess(
  network: TestNetwork,
  { dataDir, ...options }: ProcessOptions,
  peerOptions: TestPeerOptions = {},
) {
  return { peer: network.addPeer({ dataDir, ...peerOptions }), options };
}

/**
 * A network with one client of the queue, whose peer outlives all others. They join through its address, because with a
 * seed, fewer than three data directories would begin no deployment.
 */
export async function queueWorld(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ peers: 1, latencyMs: [1, 5], ...options });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const client = await openQueue(network.peers[0]!, "mail");
  const events: StorageEvent[] = [];
  /** The payload of each attempt that has started. */
  const runs: string[] = [];

  async function start(processOptions: ProcessOptions = {}, skewMs = 0) {
    const { peer, options: queueOptions } = addProcess(network, processOptions);
    scheduleOf(peer).clockMs = () => network.now + skewMs;
    peer.on("storage", (event) => events.push(event));
    const queue = await network.until(openQueue(peer, "mail", queueOptions)).catch((error) => {
      // An application exits if it can't open its queue. Otherwise its directory would keep trying.
      network.crash(peer);
      throw error;
    });
    await network.advance(300);
    const work = (forMs = 0, concurrency = 4) =>
      queue.work(
        async (job) => {
          runs.push(job.text());
          if (job.text() === "poison") network.crash(peer);
          if (forMs > 0) await sleep(peer, forMs);
        },
        { concurrency },
      );
    return { peer, queue, work, local: () => localQueues(peer)[0]! };
  }

  return {
    network,
    client,
    events,
    runs,
    start,
    /** Starts a replica. It keeps its jobs in memory, unless it gets a `dataDir`. */
    replica: (more: ProcessOptions = {}, skewMs = 0) => start({ store: true, ...more }, skewMs),
    disk: (dataDir: string) => diskOf(network, dataDir),
    add: (payloads: string[], how?: AddOptions) =>
      network.until(Promise.all(payloads.map((one) => client.add(one, how)))),
    counts: () => network.until(client.counts()),
    failed: () => network.until(failedOf(client)),
    doubtful: async () => (await network.until(failedOf(client, { doubtful: true }))).map((job) => job.text()),
  };
}
