// A process of `bench/keys.ts` that has a data directory, and stores the keys.
import { createPeer } from "hearsay";
import { openKeys } from "hearsay/keys";

const peer = await createPeer(JSON.parse(process.argv[2]));
const keys = await openKeys(peer, "bench");

const orders = {
  read: () => keys.get("first", { waitMs: 600_000 }),
  /** No public call starts a compaction. */
  compact: () =>
    peer[Symbol.for("hearsay.queues.directory")].queues.get("hearsay/keys/bench").replica.copy.journal.rewrite(),
};

process.on("message", async ({ type }) => {
  await orders[type]();
  process.send({});
});
process.on("disconnect", () => process.exit());
process.send({});
