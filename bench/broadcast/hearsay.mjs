// Hearsay as users run it: the built code in plain Node.js with all defaults. With the argument `secret`, all links are
// encrypted.
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { createPeer } from "../../lib/index.js";
import { measured } from "./measured.mjs";

const topic = "bench";

measured({
  prepare: () => ({ shared: process.argv[2] === "secret" ? { secret: randomBytes(16).toString("hex") } : {} }),
  async peer({ earlier, shared, heard }) {
    const peer = await createPeer({
      listen: { host: "127.0.0.1", port: 0 },
      peers: earlier.length === 0 ? [] : [earlier[0], earlier.at(-1)],
      seeds: [],
      network: "bench",
      ...shared,
    });
    if (heard !== undefined) void listen(peer, heard);
    return {
      address: peer.address,
      publish: (payload) => peer.publish(topic, payload),
      duplicates: () => peer.counters().duplicates,
      /** Waits for a few neighbors. The first messages show whether that is enough. */
      async linked(all) {
        for (let i = 0; i < 100 && peer.neighbors().length < Math.min(3, all.length - 1); i++) await pause(100);
      },
    };
  },
});

async function listen(peer, heard) {
  for await (const message of peer.subscribe(topic)) heard(message.payload);
}
