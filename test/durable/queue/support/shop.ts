/** A process with three queues, whose handlers can await each other's jobs while it drains. */

import { openQueue, type Queue, type QueueOptions } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { extensionKey } from "../../../../src/peer/api/extension.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { sleep } from "./world.ts";

/** The options of a job that can be awaited. */
export const kept = { keepResultMs: 60_000 };
/** Adds a job, and waits for it. */
export const run = async (queue: Queue, text: string, delayMs = 0) =>
  queue.waitFor(await queue.add(text, { ...kept, delayMs }));

/** `app` is the last of the peers, which have the queues open. */
export async function shop({ peers = 1, dataDir = "shop", options = (): QueueOptions => ({}) } = {}) {
  const network = closedAtEnd(await createTestNetwork({ peers, ...(dataDir && { dataDir }), latencyMs: [1, 2] }));
  const open = (peer: Peer) =>
    network.until(Promise.all(["orders", "parcels", "labels"].map((name) => openQueue(peer, name, options()))));
  const all = [];
  for (const peer of network.peers) all.push(await open(peer));
  const [orders, parcels, labels] = all.at(-1);
  const app = network.peers.at(-1)!;
  const warnings: string[] = [];
  Reflect.get(app, extensionKey).warn = (message: string) => warnings.push(message);
  const done: string[] = [];
  const work = (queue: Queue, handler: (text: string) => unknown = () => sleep(app, 100), concurrency = 1) =>
    queue.work(
      async (job) => {
        await handler(job.text());
        done.push(job.text());
      },
      { concurrency },
    );
  async function drain(timeoutMs = 20_000) {
    const begunAt = network.now;
    await network.until(app.drain({ timeoutMs }));
    return network.now - begunAt;
  }
  return { network, app, all, orders, parcels, labels, done, warnings, work, drain };
}
