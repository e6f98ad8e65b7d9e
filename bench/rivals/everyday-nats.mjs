// A client of NATS over TLS, for the everyday benchmark.
import { connect as connectNats } from "@nats-io/transport-node";
import { listening } from "./broker-server.mjs";

export async function connect({ options, serverPort, role }, heard) {
  await listening(serverPort);
  const client = await connectNats({ servers: `127.0.0.1:${serverPort}`, noEcho: true, tls: { caFile: options.cert } });
  const callback = (error, message) => {
    if (error) throw error;
    heard(Buffer.from(message.data.buffer, message.data.byteOffset, message.data.length));
  };
  if (role.reads !== undefined) client.subscribe(role.reads, { callback });
  return {
    ready: () => client.flush(),
    publish(payload) {
      client.publish(role.writes, payload);
      // NATS acknowledges no message. A flush says that the server has it.
      return role.pace === "awaited" ? client.flush() : undefined;
    },
  };
}
