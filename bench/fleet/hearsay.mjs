// A peer as a service starts it: a secret, the first few addresses, and the defaults.

const host = "127.0.0.1";

export async function prepare(job) {
  const { createPeer } = await import(job.options.library);
  return (listeners) => connect(createPeer, job, listeners);
}

async function connect(createPeer, job, { heard, respond, suspected, died }) {
  const { index, ports, topics } = job;
  const peer = await createPeer({
    network: job.network,
    listen: { host, port: ports[index] },
    peers: ports.slice(0, job.contacts).map((port) => `${host}:${port}`),
    ...job.options.peer,
  });
  peer.on("suspect", suspected);
  peer.on("dead", (event) => died(event.peer.id));
  const listener = peer.listen([topics.all, topics.own[index]], ({ payload }) => heard(payload));
  if (job.responders.includes(index)) {
    peer.answer(topics.service, ({ payload }) => respond(payload));
  }
  return {
    async ready(atLeast) {
      await peer.ready({ atLeast });
      // Others already publish when a process restarts. `retain: false` is promised only to a confirmed subscription.
      if (job.serial >= ports.length) await listener.ready();
      const present = peer.peers().filter(({ status }) => status === "alive" || status === "suspect");
      return { id: peer.id, present: present.map(({ id }) => id) };
    },
    publish: (payload) => peer.publish(topics.all, payload),
    live: (payload, to) => peer.publish(topics.own[to], payload, { retain: false }),
    request: (payload) => peer.request(topics.service, payload, { timeoutMs: job.requestTimeoutMs }),
    counters: () => peer.counters(),
    drain: () => peer.drain(),
  };
}
