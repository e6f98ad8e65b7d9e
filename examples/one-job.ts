/**
 * A job that must run in only one of several processes. When that process ends, another one takes over. Ends by itself.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer, type Peer } from "hearsay";

const running = new Set<Peer>();

/** Runs in each process. A real job would start a timer here, and stop it when the signal is aborted. */
function join(peer: Peer): void {
  peer.elect("nightly report", (signal) => {
    running.add(peer);
    signal.addEventListener("abort", () => running.delete(peer));
  });
}

const first = await createPeer();
const peers = [first, await createPeer({ peers: [first.address] }), await createPeer({ peers: [first.address] })];
for (const peer of peers) await peer.ready({ atLeast: 3 });
for (const peer of peers) join(peer);

while (running.size === 0) await sleep(10);
console.log(`the job runs once: ${running.size === 1}`);
const [leader] = running;
await leader!.drain();
while (running.size === 0) await sleep(10);
console.log(`its process has ended, and one other runs it: ${running.size === 1 && !running.has(leader!)}`);
for (const peer of peers) await peer.close();
