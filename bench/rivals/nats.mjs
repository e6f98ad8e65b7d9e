// The adapter for core NATS. The responders are a queue group.
import { connect as connectNats } from "@nats-io/transport-node";
import { listening } from "./broker-server.mjs";

const service = "price";

/** @type {import("../systems/adapter.ts").Prepare} */
export async function prepare(deployment) {
  await listening(deployment.broker.port, deployment.broker.host);
  return (application) => connect(deployment, application);
}

/** Opens a connection to the server, with TLS if it has a certificate. */
export function dial({ broker, options }, noEcho = false) {
  return connectNats({
    servers: `${broker.host}:${broker.port}`,
    noEcho,
    // The server aborts a handshake that takes seconds, which can happen when a hundred clients connect at once.
    waitOnFirstConnect: true,
    ...(options.cert && { tls: { caFile: options.cert } }),
    ...options.connection,
  });
}

function callbackOf(handle) {
  return (error, message) => {
    if (error) throw error;
    handle(message);
  };
}

async function connect(deployment, { place, onMessage, onRequest }) {
  const isResponder = deployment.responders.includes(place);
  // A responder may have to answer its own request.
  const client = await dial(deployment, !isResponder);
  for (const topic of deployment.reads[place]) {
    client.subscribe(topic, { callback: callbackOf(({ data }) => onMessage(data)) });
  }
  if (isResponder) {
    const callback = callbackOf((request) => request.respond(onRequest(request.data)));
    client.subscribe(service, { queue: "responders", callback });
  }
  return {
    async ready() {
      await client.flush();
    },
    publish: (topic, payload) => client.publish(topic, payload),
    publishAcknowledged(topic, payload) {
      client.publish(topic, payload);
      // Core NATS acknowledges no message. A flush shows that the server has it.
      return client.flush();
    },
    request: (payload) => client.request(service, payload, { timeout: deployment.requestTimeoutMs }),
    async drain(callsSettled) {
      // The client's drain would end the subscription that receives the responses.
      await callsSettled;
      await client.drain();
    },
  };
}
