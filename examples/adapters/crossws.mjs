/** A message that one crossws server publishes reaches the client of another. In production, each peer has its own process. */
import { createServer } from "node:http";
import nodeAdapter from "crossws/adapters/node";
import WebSocket from "crossws/websocket";
import { createPeer } from "hearsay";
import { hearsay } from "hearsay/crossws";

const hooks = { open: (client) => client.subscribe("news") };
const peer = await createPeer();
const ws = nodeAdapter({ hooks, sync: hearsay({ peer, channel: "my-app" }) });

const otherPeer = await createPeer({ peers: [peer.address] });
const other = nodeAdapter({ hooks, sync: hearsay({ peer: otherPeer, channel: "my-app" }) });
const server = createServer().on("upgrade", other.handleUpgrade).listen(0);

const client = new WebSocket(`ws://127.0.0.1:${server.address().port}`);
client.onopen = () => ws.publish("news", "from the first server");
client.onmessage = async (message) => {
  console.log(message.data);
  for (const one of [other, ws]) await one.close();
  for (const one of [otherPeer, peer]) await one.close();
  server.close();
};
