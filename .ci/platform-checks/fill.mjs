// Adds jobs until the queue is full, and prints how many it has accepted.
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const peer = await createPeer();
const mail = await openQueue(peer, "mail");
let [tried, accepted] = [0, 0];
async function add() {
  try {
    await mail.add(`full${++tried} `.padEnd(1_000, "x"));
    accepted++;
  } catch (error) {
    if (error.code !== "busy") throw error;
  }
}
while (accepted === tried) await Promise.all(Array.from({ length: 200 }, add));
console.log(accepted);
await peer.drain();
