/** A write to one Cacheable is replicated to another. In production, each peer has its own process. */
import { createPeer } from "hearsay";
import { createCacheable } from "hearsay/cacheable";

const first = await createPeer();
const second = await createPeer({ peers: [first.address] });
const [one, other] = [first, second].map((peer) => createCacheable(peer, { ttl: "1h" }));

await one.set("user:42", "Ann");
while ((await other.get("user:42")) === undefined) await new Promise((resolve) => setTimeout(resolve, 10));
console.log("the other cache has", await other.get("user:42"));

for (const cache of [one, other]) await cache.disconnect();
for (const peer of [second, first]) await peer.close();
