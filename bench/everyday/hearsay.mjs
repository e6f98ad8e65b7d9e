// A peer as an application starts it: with the defaults, unless its variant changes them.

export async function connect({ options, place, ports, role }, heard) {
  const { createPeer } = await import(options.library);
  const peer = await createPeer({
    ...options.peer,
    network: `everyday-${ports[0]}`,
    listen: { host: "127.0.0.1", port: ports[place] },
    // Given, so that the variables of a real network in this shell have no effect.
    advertise: "127.0.0.1",
    seeds: [],
    peers: place === 0 ? [] : [`127.0.0.1:${ports[0]}`],
  });
  if (role.reads !== undefined) void read(peer.subscribe(role.reads), heard);
  return {
    ready: () => peer.ready({ atLeast: ports.length }),
    publish: (payload) => peer.publish(role.writes, payload, options.publish),
  };
}

async function read(subscription, heard) {
  for await (const { payload } of subscription) heard(payload);
}
