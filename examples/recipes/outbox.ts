/** Adds a job together with a database transaction. Two maps stand in for the tables. Ends by itself. */
import { homedir } from "node:os";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const orders = new Map();
const outbox = new Map();

process.env.HEARSAY_DATA_DIR ??= `${homedir()}/demo-data`; // only for this example
const peer = await createPeer();
const receipts = await openQueue(peer, "receipts");
await receipts.configure({ keepCompleted: { ageMs: 86_400_000 } }); // remembers the keys for a day
receipts.work((job) => console.log("receipt for", job.data));
await receipts.listen((event) => event.type === "completed" && peer.drain()); // ends this example

// BEGIN; INSERT INTO orders …; INSERT INTO outbox (id, payload) …; COMMIT
orders.set(42, { item: "tea" });
outbox.set(crypto.randomUUID(), { order: 42 });

async function relay() {
  // SELECT id, payload FROM outbox LIMIT 100
  for (const [id, payload] of [...outbox]) {
    await receipts.addJson(payload, { key: id });
    outbox.delete(id); // DELETE FROM outbox WHERE id = $1
  }
}
await Promise.all([relay(), relay()]); // two processes relay the same row
