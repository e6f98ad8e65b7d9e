// A client of NATS over TLS, for the call counts. Its roles are those of `calls/hearsay.mjs`.
import { connect as connectNats } from "@nats-io/transport-node";
import { listening } from "./broker-server.mjs";

export async function connect({ options, place, serverPort }) {
  await listening(serverPort);
  const client = await connectNats({ servers: `127.0.0.1:${serverPort}`, tls: { caFile: options.cert } });
  if (place > 0) client.subscribe("all", { callback() {} });
  if (place === 1) client.subscribe("one", { callback() {} });
  if (place === 1) client.subscribe("echo", { callback: (_error, request) => request.respond(request.data) });
  return {
    ready: () => client.flush(),
    publish: (payload) => client.publish("all", payload),
    publishToOne: (payload) => client.publish("one", payload),
    request: (payload) => client.request("echo", payload, { timeout: 10_000 }),
  };
}
