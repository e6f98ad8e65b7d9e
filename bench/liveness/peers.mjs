// Runs one peer, or several, in a process that its parent controls. It uses the build, with all defaults. Events of
// the peers go to the parent, with the time of the machine's monotonic clock.
import { subscribe } from "node:diagnostics_channel";
import { Socket } from "node:net";
import { startPeer } from "../../dist/runtime/start/start-peer.js";

const types = ["join", "suspect", "alive", "dead", "leave"];
const started = new Map();
const sockets = new Set();
const closed = { in: 0, out: 0 };

function count(socket) {
  sockets.add(socket);
  socket.once("close", () => {
    sockets.delete(socket);
    closed.in += socket.bytesRead;
    closed.out += socket.bytesWritten;
  });
}
subscribe("net.server.socket", ({ socket }) => count(socket));
// The channel `net.client.socket` reports only sockets that were made by `net.connect`.
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...to) {
  count(this);
  return connect.apply(this, to);
};

const answers = {
  async start({ peers }) {
    const one = await startPeer({ listen: { host: "127.0.0.1" }, peers, network: "bench" });
    const { peer } = one;
    started.set(peer.id, one);
    for (const type of types) {
      peer.on(type, (event) => {
        const at = now();
        process.send({ told: { at, observer: peer.id, type, subject: event.peer.id, alive: aliveOf(peer) } });
      });
    }
    await one.join();
    return { id: peer.id, address: peer.address };
  },
  crash({ id }) {
    const at = now();
    started.get(id).crash();
    started.delete(id);
    return { at };
  },
  block({ ms }) {
    for (const until = now() + ms; now() < until; );
    return {};
  },
  async publish({ id }) {
    await started.get(id).peer.publish("load", "x".repeat(256));
    return {};
  },
  usage() {
    const { user, system } = process.cpuUsage();
    const sum = { in: closed.in, out: closed.out };
    for (const { bytesRead, bytesWritten } of sockets) {
      sum.in += bytesRead;
      sum.out += bytesWritten;
    }
    const memoryBytes = process.memoryUsage.rss();
    return { at: now(), cpuMs: (user + system) / 1_000, inBytes: sum.in, outBytes: sum.out, memoryBytes };
  },
};

process.on("disconnect", () => process.exit(0));
process.on("message", async ({ call, question, plan }) => {
  try {
    process.send({ call, answer: await answers[question](plan) });
  } catch (error) {
    process.send({ call, error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
  }
});

function aliveOf(peer) {
  return peer.peers({ where: { status: "alive" } }).length;
}

function now() {
  return Number(process.hrtime.bigint()) / 1e6;
}
