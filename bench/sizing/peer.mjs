// A peer of the sizing benchmark, with all defaults. It answers the orders of its parent.
import { subscribe } from "node:diagnostics_channel";
import { Socket } from "node:net";
import { createPeer } from "../../lib/index.js";

const sockets = new Set();
let closedBytes = 0;

function count(socket) {
  sockets.add(socket);
  socket.once("close", () => {
    sockets.delete(socket);
    closedBytes += socket.bytesRead + socket.bytesWritten;
  });
}
subscribe("net.server.socket", ({ socket }) => count(socket));
// The channel `net.client.socket` reports only sockets that were made by `net.connect`.
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...to) {
  count(this);
  return connect.apply(this, to);
};

let peer;
const answers = {
  async start({ peers }) {
    peer = await createPeer({ insecure: true, listen: { host: "127.0.0.1" }, peers, network: "bench" });
    return { address: peer.address };
  },
  count: () => ({ alive: peer.peers({ where: { status: "alive" } }).length }),
  async publish() {
    await peer.publish("load", "x".repeat(256));
    return {};
  },
  usage() {
    const { user, system } = process.cpuUsage();
    let bytes = closedBytes;
    for (const { bytesRead, bytesWritten } of sockets) bytes += bytesRead + bytesWritten;
    return { at: performance.now(), cpuMs: (user + system) / 1_000, bytes, memoryBytes: process.memoryUsage.rss() };
  },
};

process.on("disconnect", () => process.exit(0));
process.on("message", async (order) => process.send(await answers[order.do](order)));
