/** Writes keys without a pause, and prints each one that is confirmed, and the code of each `storage` event. */
import { openKeys } from "../../../../src/durable/keys/index.ts";
import { createPeer } from "../../../../src/index.ts";

const [dataDir, name] = process.argv.slice(2) as [string, string];
const peer = await createPeer({ dataDir });
peer.on("storage", ({ code }) => console.log(code));
peer.on("queue-trouble", () => {});
const keys = await openKeys(peer, "app");
for (let number = 0; ; number++) {
  await keys.set(`${name}/${number}`, "x".repeat(6_000), { waitMs: 60_000 });
  console.log(`${name}/${number}`);
}
