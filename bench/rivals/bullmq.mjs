// A worker or dispatcher of BullMQ on Redis over TLS, for the benchmark of jobs.
import { readFileSync } from "node:fs";
import { Queue, QueueEvents, Worker } from "bullmq";
import { listening } from "./broker-server.mjs";

export async function join({ options, port, isWorker, concurrency }, handlers) {
  await listening(port);
  const connection = { host: "127.0.0.1", port, tls: { ca: readFileSync(options.cert) } };
  const queues = {};
  for (const [topic, handle] of Object.entries(handlers)) {
    if (isWorker) {
      const how = { connection, concurrency: concurrency[topic] };
      await new Worker(topic, (job) => handle(job.data), how).waitUntilReady();
      continue;
    }
    // `dispatch` resolves with the result, so this waits for it too.
    queues[topic] = { queue: new Queue(topic, { connection }), events: new QueueEvents(topic, { connection }) };
    for (const part of Object.values(queues[topic])) await part.setMaxListeners(0).waitUntilReady();
  }
  return async (topic, data) => {
    const { queue, events } = queues[topic];
    return (await queue.add("job", data)).waitUntilFinished(events);
  };
}
