// The adapter for JetStream. Like a retained publish, it is acknowledged, ordered and can be replayed. One server keeps
// a single copy in memory, and each subscription is an ordered consumer.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { listening } from "./broker-server.mjs";
import { dial } from "./nats.mjs";

const stream = { name: "bench", storage: "memory", max_bytes: 2 ** 26 };

/** @type {import("../systems/adapter.ts").Prepare} */
export async function prepare(deployment) {
  await listening(deployment.broker.port, deployment.broker.host);
  return (application) => connect(deployment, application);
}

async function connect(deployment, { place, onMessage }) {
  const connection = await dial(deployment);
  const client = jetstream(connection, { timeout: deployment.requestTimeoutMs });
  const subjects = [...new Set(deployment.reads.flat())];
  // The first member connects before the others.
  if (place === 0) await (await jetstreamManager(connection)).streams.add({ ...stream, subjects });
  for (const topic of deployment.reads[place]) {
    const consumer = await client.consumers.get(stream.name, subjects.length > 1 ? { filter_subjects: topic } : {});
    await consumer.consume({ max_messages: 1_000, callback: ({ data }) => onMessage(data) });
  }
  return { ready: () => connection.flush(), publish: (topic, payload) => client.publish(topic, payload) };
}
