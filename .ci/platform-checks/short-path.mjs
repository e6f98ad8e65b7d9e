// Calls a queue until its requests leave on a Unix socket, and fails if that takes over a minute.
import { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

let requests = 0;
const { write } = Socket.prototype;
Socket.prototype.write = function (bytes, ...rest) {
  if (this.remoteAddress === undefined && bytes.includes?.('"op":"commands"')) requests++;
  return write.call(this, bytes, ...rest);
};
const peer = await createPeer();
const mail = await openQueue(peer, "mail");
for (let tries = 0; requests < 10 && tries < 600; tries++) await Promise.all([mail.status(), sleep(100)]);
await peer.drain();
console.log(`${requests} requests on the short path`);
process.exitCode = requests < 10 ? 1 : 0;
