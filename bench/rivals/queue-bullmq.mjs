// A process of the queue benchmark that uses BullMQ on Redis over TLS.
import { readFileSync } from "node:fs";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { listening } from "./broker-server.mjs";

export async function connect({ options, ports: [port] }) {
  await listening(port);
  const connection = { host: "127.0.0.1", port, tls: { ca: readFileSync(options.cert) } };
  const redis = new Redis(connection);
  // Hearsay keeps no completed jobs either. Nothing listens to `QueueEvents`, which would cost BullMQ extra.
  const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
  return {
    open: () => queue.waitUntilReady(),
    add: (data) => queue.add("job", data),
    addBulk: (list) => queue.addBulk(list.map((data) => ({ name: "job", data }))),
    work: (handle, concurrency) =>
      new Worker("bench", async (job) => handle(job.data), { connection, concurrency }).waitUntilReady(),
    stored: () => queue.getJobCountByTypes("waiting", "delayed", "active", "failed"),
    memoryBytes: async () => Number(/^used_memory:(\d+)/m.exec(await redis.info("memory"))[1]),
  };
}
