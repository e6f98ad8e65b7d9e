// The adapter for every build and variant of Hearsay. A peer has the defaults, unless its variant changes them.

const service = "price";
const unretained = { retain: false };

/** @type {import("./adapter.ts").Prepare} */
export async function prepare(deployment) {
  const { createPeer } = await import(deployment.options.library);
  return (application) => connect(createPeer, deployment, application);
}

async function connect(createPeer, deployment, { place, onMessage, onRequest, onSuspect, onDead }) {
  const { options, addresses, contacts, reads, responders } = deployment;
  const peer = await createPeer({
    network: `bench-${addresses[0].port}`,
    listen: addresses[place],
    peers: addresses.slice(0, contacts).map(({ host, port }) => `${host}:${port}`),
    ...options.peer,
  });
  if (onSuspect) peer.on("suspect", onSuspect);
  if (onDead) peer.on("dead", (event) => onDead(event.peer.id));
  // Delivers as many copies as the rival: JetStream returns a publisher's own messages, and core NATS is told not to.
  const echo = options.publish?.retain !== false;
  const listener =
    reads[place].length > 0 ? peer.listen(reads[place], ({ payload }) => onMessage(payload), { echo }) : undefined;
  if (responders.includes(place)) peer.answer(service, ({ payload }) => onRequest(payload));
  const requestOptions = { timeoutMs: deployment.requestTimeoutMs };
  return {
    async ready(atLeast) {
      await peer.ready({ atLeast });
      const present = peer.peers().filter(({ status }) => status === "alive" || status === "suspect");
      return { id: peer.id, present: present.map(({ id }) => id) };
    },
    subscribed: async () => listener?.ready(),
    publish: (topic, payload) => peer.publish(topic, payload, options.publish),
    publishUnretained: (topic, payload) => peer.publish(topic, payload, unretained),
    request: (payload) => peer.request(service, payload, requestOptions),
    counters: () => peer.counters(),
    drain: () => peer.drain(),
  };
}
