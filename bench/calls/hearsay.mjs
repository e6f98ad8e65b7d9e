// A peer for the call counts. The first one publishes and requests, the second one answers, all but the first one read.

export async function connect({ options, place, ports }) {
  const { createPeer } = await import(options.library);
  const peer = await createPeer({
    ...options.peer,
    network: `calls-${ports[0]}`,
    listen: { host: "127.0.0.1", port: ports[place] },
    advertise: "127.0.0.1",
    seeds: [],
    peers: place === 0 ? [] : [`127.0.0.1:${ports[0]}`],
  });
  if (place > 0) peer.listen("all", () => {});
  if (place === 1) peer.listen("one", () => {});
  if (place === 1) peer.answer("echo", ({ payload }) => payload);
  return {
    ready: () => peer.ready({ atLeast: ports.length }),
    publish: (payload) => peer.publish("all", payload),
    publishToOne: (payload) => peer.publish("one", payload),
    request: (payload) => peer.request("echo", payload),
  };
}
