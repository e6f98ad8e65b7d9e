// The adapter for Redis pub/sub.
import { readFileSync } from "node:fs";
import { createClient } from "@redis/client";
import { listening } from "./broker-server.mjs";

/** @type {import("../systems/adapter.ts").Prepare} */
export async function prepare({ broker, options, reads }) {
  await listening(broker.port, broker.host);
  const socket = { ...broker, ...(options.cert && { tls: true, ca: readFileSync(options.cert) }) };
  return async ({ place, onMessage }) => {
    const client = await createClient({ socket }).connect();
    // A connection that subscribes can't publish.
    if (reads[place].length > 0) await (await client.duplicate().connect()).subscribe(reads[place], onMessage, true);
    return { ready: () => client.ping(), publish: (topic, payload) => client.publish(topic, payload) };
  };
}
