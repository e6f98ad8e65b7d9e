// A gossipsub peer of the gossip benchmark, signed and encrypted. It publishes the texts that its parent sends, and
// reports what it observes. libp2p has no member list, so a peer counts as alive while a connection to it is open.
// Its connection monitor pings every connection of our full mesh. That causes most of the idle traffic, and its
// interval decides when a frozen peer is noticed.

import { gossipsub } from "@libp2p/gossipsub";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";

const { place, port, ips } = JSON.parse(process.argv[2]);
const topic = "bench";
/** libp2p leaves it to the application to replace a lost connection. */
const redialMs = 5_000;

const addressOf = (ip) => `/ip4/${ip}/tcp/${port}`;
const ipOf = ({ remoteAddr }) => String(remoteAddr).split("/")[2];

process.on("disconnect", () => process.exit());
const peer = await createLibp2p({
  addresses: { listen: [addressOf(ips[place])] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: { identify: identify(), pubsub: gossipsub() },
});
const { pubsub } = peer.services;

const isConnected = (ip) => peer.getConnections().some((one) => one.status === "open" && ipOf(one) === ip);
const reportHost = (ip) => process.send({ ip, isAlive: isConnected(ip) });

for (const type of ["connection:open", "connection:close"]) {
  peer.addEventListener(type, ({ detail }) => reportHost(ipOf(detail)));
}
for (const connection of peer.getConnections()) reportHost(ipOf(connection));
pubsub.addEventListener("message", ({ detail }) =>
  process.send({ id: String(Buffer.from(detail.data)).split(" ")[0] }),
);
pubsub.subscribe(topic);
process.on("message", (text) => {
  pubsub.publish(topic, Buffer.from(text)).catch((error) => process.send({ cause: String(error) }));
});

// Each peer dials those before it, so that a pair has one connection. A dial that fails is repeated in the next round.
function dialMissing() {
  for (const ip of ips.slice(0, place)) if (!isConnected(ip)) peer.dial(multiaddr(addressOf(ip))).catch(() => {});
}

dialMissing();
setInterval(dialMissing, redialMs);
