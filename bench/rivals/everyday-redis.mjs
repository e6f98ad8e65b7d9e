// A client of Redis over TLS, for the everyday benchmark.
import { readFileSync } from "node:fs";
import { createClient } from "@redis/client";
import { listening } from "./broker-server.mjs";

export async function connect({ options, serverPort, role }, heard) {
  await listening(serverPort);
  const socket = { host: "127.0.0.1", port: serverPort, tls: true, ca: readFileSync(options.cert) };
  const client = await createClient({ socket }).connect();
  // A connection that subscribes can't publish.
  if (role.reads !== undefined) await (await client.duplicate().connect()).subscribe(role.reads, heard, true);
  return { ready: () => client.ping(), publish: (payload) => client.publish(role.writes, payload) };
}
