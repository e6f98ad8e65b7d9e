// A Hearsay peer of the gossip benchmark. It publishes or requests what its parent sends, and reports what it observes.

const { library, secret, contacts, config, work, place, port, ips } = JSON.parse(process.argv[2]);
const { createPeer } = await import(library);
const topic = "bench";

process.on("disconnect", () => process.exit());
const peer = await createPeer({
  network: "bench-gossip",
  secret,
  config,
  listen: { host: ips[place], port },
  peers: ips.slice(0, contacts).map((ip) => `${ip}:${port}`),
});

// The work blocks the event loop without using a core. Otherwise all members together would starve a small machine.
const cell = new Int32Array(new SharedArrayBuffer(4));
if (work !== undefined) setInterval(() => Atomics.wait(cell, 0, 0, work.forMs), work.everyMs);

// A restarted member has a new ID at its old address, so the report says whether any peer there is alive.
function reportHostOf({ address }) {
  const isAlive = peer.peers().some((one) => one.address === address && ["alive", "suspect"].includes(one.status));
  process.send({ ip: address.split(":")[0], isAlive });
}

for (const type of ["join", "alive", "dead", "leave"]) peer.on(type, (event) => reportHostOf(event.peer));
for (const known of peer.peers()) reportHostOf(known);
peer.listen(topic, (message) => process.send({ id: message.text().split(" ")[0] }), { echo: false });
peer.answer(`echo.${place}`, (request) => request.text());

async function carryOut(order) {
  if (typeof order === "string") await peer.publish(topic, order);
  else if (order.to === undefined) await peer.publish(topic, order.text, { retain: false });
  else process.send({ answered: (await peer.request(`echo.${order.to}`, order.text)).text().split(" ")[0] });
}

process.on("message", (order) => carryOut(order).catch((error) => process.send({ cause: String(error) })));
