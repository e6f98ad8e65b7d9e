// A script that adds one job, as it is written for Redis.
import { Queue } from "bullmq";

const queue = new Queue("bench", { connection: { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) } });
await queue.add("job", {});
await queue.close();
