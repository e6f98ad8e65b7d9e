// A process of the queue benchmark that uses BullMQ on Redis over TLS.
import { readFileSync } from "node:fs";
import * as bullmq from "bullmq";
import { Redis } from "ioredis";
import { clientOf } from "../queue/bullmq-client.mjs";
import { listening } from "./broker-server.mjs";

export async function connect({ options, ports: [port], retainedJobs }) {
  await listening(port);
  const connection = { host: "127.0.0.1", port, tls: { ca: readFileSync(options.cert) } };
  const redis = new Redis(connection);
  return {
    ...clientOf(bullmq, { connection, retainedJobs }),
    memoryBytes: async () => Number(/^used_memory:(\d+)/m.exec(await redis.info("memory"))[1]),
  };
}
