// A client of NATS over TLS, for the benchmark of a fleet. The responders are a queue group.
import { connect as connectNats } from "@nats-io/transport-node";
import { listening } from "./broker-server.mjs";

export async function prepare(job) {
  await listening(job.serverPort);
  return (listeners) => connect(job, listeners);
}

async function connect(job, { heard, respond }) {
  const { index, topics } = job;
  const client = await connectNats({
    servers: `127.0.0.1:${job.serverPort}`,
    tls: { caFile: job.options.cert },
    // The server ends a handshake that takes seconds, as one among a hundred may.
    waitOnFirstConnect: true,
  });
  const onMessage = (handle) => (error, message) => {
    if (error) throw error;
    handle(message);
  };
  for (const topic of [topics.all, topics.own[index]]) {
    client.subscribe(topic, { callback: onMessage(({ data }) => heard(data)) });
  }
  if (job.responders.includes(index)) {
    const callback = onMessage((request) => request.respond(respond(request.data)));
    client.subscribe(topics.service, { queue: "responders", callback });
  }
  return {
    async ready() {
      await client.flush();
    },
    publish: (payload) => client.publish(topics.all, payload),
    live: (payload, to) => client.publish(topics.own[to], payload),
    request: (payload) => client.request(topics.service, payload, { timeout: job.requestTimeoutMs }),
    async drain(callsSettled) {
      // The client's drain would end the subscription that the answers come to.
      await callsSettled;
      await client.drain();
    },
  };
}
