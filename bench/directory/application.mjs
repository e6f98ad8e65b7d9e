// A process of an application that uses BullMQ. It does what the benchmark asks, and answers when that is done.
import { Queue } from "bullmq";

const queue = new Queue("bench", { connection: { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) } });
const job = { name: "job", data: "x".repeat(256) };

process.on("disconnect", () => queue.close());
process.on("message", async ({ jobs }) => {
  for (let added = 0; added < jobs; added += 1_000) await queue.addBulk(Array(Math.min(1_000, jobs - added)).fill(job));
  process.send("added");
});
await queue.getWaitingCount();
process.send("ready");
