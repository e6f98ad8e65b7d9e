// One process of `bench/shards.ts`. It runs the orders of its parent, and replies to each.
import { readFileSync } from "node:fs";
import { createPeer, json } from "hearsay";
import { openShards } from "hearsay/shards";

const [count, contact, dataDir] = process.argv.slice(2);
// A busy machine stalls processes, which must not count as deaths.
const peer = await createPeer({
  insecure: true,
  listen: "127.0.0.1",
  peers: contact ? [contact] : [],
  maxPauseMs: 60_000,
  dataDir: dataDir || undefined,
});
const rooms = openShards(peer, "rooms", { count: Number(count) });
const stored = openShards(peer, "stored", { count: Number(count) });
const payload = json({ player: "ann", move: "e2-e4" });
const keys = Array.from({ length: 1_024 }, (_, index) => `room-${index}`);
const usedMs = ({ user, system }) => (user + system) / 1_000;
/** The CPU time of the main thread, without the threads of the compiler and the garbage collector. Needs Linux. */
const threadMs = () => Number.parseInt(readFileSync("/proc/thread-self/schedstat", "latin1"), 10) / 1e6;
let sent = 0;
let longestMs = 0;

const orders = {
  host() {
    peer.answer("plain", () => payload);
    rooms.host(() => ({ answer: () => payload }));
  },
  serve() {
    stored.serve((call) => {
      call.state ??= { moves: 0, filler: "x".repeat(200) };
      call.state.moves++;
      return payload;
    });
  },
  /** Time in which this process had no core does not count, so each gap is limited to the CPU time in it. */
  watch() {
    const read = () => [performance.now(), threadMs()];
    let before = read();
    setInterval(() => {
      const now = read();
      longestMs = Math.max(longestMs, Math.min(now[0] - before[0], now[1] - before[1]));
      before = now;
    }, 5);
  },
  countSent() {
    peer.intercept({
      sending({ headers }, next) {
        sent++;
        return next(headers);
      },
    });
  },
  async call({ kind, calls, atOnce }) {
    let next = 0;
    const call = {
      plain: () => peer.request("plain", payload),
      shard: (key) => rooms.request(key, payload),
      // Each loop has one key, which stays loaded, and whose calls share no write.
      stored: (_key, own) => stored.request(own, payload),
    }[kind];
    const loop = async (_, index) => {
      while (next < calls) await call(keys[next++ % keys.length], keys[index]);
    };
    await Promise.all(Array.from({ length: atOnce }, loop));
  },
  drain: () => peer.drain(),
  read() {},
};

process.on("message", async ({ type, ...rest }) => {
  await orders[type](rest);
  const loads = rooms.placement().map(({ shards }) => shards.length);
  process.send({ cpuMs: usedMs(process.cpuUsage()), sent, longestMs, loads });
});
process.on("disconnect", () => process.exit());
process.send(peer.address);
