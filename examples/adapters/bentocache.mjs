/** A deletion in one Bentocache evicts the copy in another. In production, each peer has its own process. */
import { BentoCache, bentostore } from "bentocache";
import { memoryDriver } from "bentocache/drivers/memory";
import { createPeer } from "hearsay";
import { hearsayBusDriver } from "hearsay/bentocache";

const first = await createPeer();
const second = await createPeer({ peers: [first.address] });
const [one, other] = [first, second].map((peer) => {
  const users = bentostore().useL1Layer(memoryDriver()).useBus(hearsayBusDriver({ peer }));
  return new BentoCache({ default: "users", stores: { users } });
});

let name = "Ann"; // stands in for the database
const read = () => other.getOrSet({ key: "user:42", factory: () => name });
console.log(await read());

name = "Bob";
await one.delete({ key: "user:42" });
while ((await read()) === "Ann") await new Promise((resolve) => setTimeout(resolve, 10));
console.log(await read());

for (const cache of [one, other]) await cache.disconnectAll();
for (const peer of [second, first]) await peer.close();
