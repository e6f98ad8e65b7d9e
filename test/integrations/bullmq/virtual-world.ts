/** BullMQ's objects in a test network. Workers fetch their jobs by hand, so nothing needs a real timer. */
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { onTestFinished } from "vitest";
import { sharedMemoryOf } from "../../../src/durable/engine/memory/shared-memory.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork, type StorageEvent } from "../../../src/index.ts";
import { type BackendOptions, createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { scheduleOf } from "../../durable/queue/support/world.ts";

export const jobsOf = (count: number, data: unknown = 0, optsOf = (_index: number) => ({})) =>
  Array.from({ length: count }, (_, index) => ({ name: "job", data, opts: optsOf(index) }));

export async function virtualWorld(randomSeed = 1) {
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 3], randomSeed });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const until = <Value>(promise: Promise<Value>) => network.until(promise, { limitMs: 600_000 });

  /** @param spaceBytes - the size of the process's disk, or without one, of its memory for queues */
  async function start(
    { service, dataDir, ...options }: BackendOptions & { service?: string; dataDir?: string } = {},
    spaceBytes = Number.POSITIVE_INFINITY,
  ) {
    if (dataDir !== undefined) diskOf(network, dataDir).volume.capacityBytes = spaceBytes;
    const peer = network.addPeer({ service, dataDir });
    const memory = Object.assign(sharedMemoryOf(scheduleOf(peer)), { limitBytes: spaceBytes });
    const warnings: StorageEvent[] = [];
    const errors: Error[] = [];
    peer.on("storage", (event) => warnings.push(event));
    peer.on("queue-trouble", () => {});
    const factory = createBackendFactory(peer, options);
    const watched = <Made extends Queue | Worker | QueueEvents>(made: Made) => {
      made.on("error", (error) => errors.push(error));
      return made;
    };
    await network.advance(500);
    let tokens = 0;
    return {
      peer,
      memory,
      warnings,
      errors,
      queue: (name = "mail", more = {}) => watched(new Queue(name, { connection: {}, ...more }, factory)),
      flows: () => new FlowProducer({ connection: {} }, factory),
      events: (name = "mail") => watched(new QueueEvents(name, { connection: {} }, factory)),
      status: async (name = "mail") => until((await openQueue(peer, `bull:${name}`, { store: false })).status()),
      worker(name = "mail") {
        const worker = watched(new Worker(name, null, { connection: {} }, factory));
        const next = () => until(worker.getNextJob(`token${++tokens}`, { block: false }));
        async function run(count: number, outcome: "completed" | "failed") {
          for (let done = 0; done < count; done++) {
            const job = await next();
            const error = Object.assign(new Error("down"), { stack: "stack" });
            await until(
              outcome === "failed" ? job.moveToFailed(error, job.token!) : job.moveToCompleted(1, job.token!, false),
            );
          }
        }
        return { worker, next, run };
      },
    };
  }

  /** Three replicas in order of succession, and a client with the queue open. */
  async function cluster(options: BackendOptions = {}) {
    const replicas = [];
    for (let count = 0; count < 3; count++) {
      replicas.push(await start({ store: true, ...options }));
      await until(replicas.at(-1).queue().waitUntilReady());
    }
    const client = await start();
    const queue = client.queue();
    await until(queue.count());
    return { replicas, client, queue };
  }

  return { network, until, start, cluster };
}
