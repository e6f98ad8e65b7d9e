/** Queues in a test network. */
import { onTestFinished } from "vitest";
import { type ExtensionHooks, extensionKey } from "../../../src/api/extension.js";
import { createTestNetwork, type Peer, type StorageEvent, type TestNetworkOptions } from "../../../src/index.js";
import {
  type AddOptions,
  type FailedOptions,
  type JobListState,
  localQueues,
  openQueue,
  type Queue,
  type QueueOptions,
  type QueueStorage,
} from "../../../src/queue/index.js";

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

/** A disk that a test can fill, stall and damage. */
export class TestDisk implements QueueStorage {
  readonly path = "mail.queue";
  content = Buffer.alloc(0);
  aside: Buffer | undefined;
  isFull = false;
  appends = 0;
  /** Each write waits for this. */
  stall: () => unknown = () => {};

  async open() {
    return this.content;
  }
  async append(bytes: Uint8Array) {
    await this.stall();
    this.appends++;
    this.content = Buffer.concat([this.content, this.isFull ? bytes.subarray(0, 20) : bytes]);
    this.#mustHaveRoom();
  }
  async replace(chunks: AsyncIterable<Uint8Array>) {
    const draft = [];
    for await (const chunk of chunks) {
      draft.push(chunk);
      await this.stall();
    }
    this.#mustHaveRoom();
    this.content = Buffer.concat(draft);
  }
  async setAside() {
    this.aside = this.content;
    return `${this.path}.damaged`;
  }
  async close() {}

  #mustHaveRoom() {
    if (this.isFull) throw Object.assign(new Error("no space"), { code: "ENOSPC" });
  }
}

/** A network with one client of the queue, whose peer outlives all others. */
export async function queueWorld(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ peers: 1, seeds: 1, latencyMs: [1, 5], ...options });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const client = await openQueue(network.peers[0]!, "mail");
  const events: StorageEvent[] = [];
  /** The payload of each attempt that has started. */
  const runs: string[] = [];

  async function start(queueOptions: QueueOptions = {}, skewMs = 0) {
    const peer = network.addPeer();
    scheduleOf(peer).clockMs = () => network.now + skewMs;
    peer.on("storage", (event) => events.push(event));
    const queue = await network.until(openQueue(peer, "mail", queueOptions));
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
    replica: (more: QueueOptions = {}, skewMs = 0) => start({ store: true, ...more }, skewMs),
    add: (payloads: string[], how?: AddOptions) =>
      network.until(Promise.all(payloads.map((one) => client.add(one, how)))),
    counts: () => network.until(client.counts()),
    failed: () => network.until(failedOf(client)),
    doubtful: async () => (await network.until(failedOf(client, { doubtful: true }))).map((job) => job.text()),
  };
}
