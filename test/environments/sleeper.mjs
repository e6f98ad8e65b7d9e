/**
 * A peer on a machine that sleeps. Whenever this process is stopped for two seconds or more, its clocks show what they would
 * after an hour of sleep on Linux: `performance.now()` has not advanced, and `Date.now()` is an hour later.
 *
 * Argument: options of `createPeer`, as JSON. It answers each request with the names of the live peers and the time of
 * a new message, with readings of the wall clock before and after it.
 */
const pauseMs = 2_000;
const sleptMs = 3_600_000;
const [elapsed, wall] = [performance.now.bind(performance), Date.now];
let last = elapsed();
let [stoodStillMs, aheadMs] = [0, 0];

function look() {
  const at = elapsed();
  if (at - last >= pauseMs) {
    stoodStillMs += at - last;
    aheadMs += sleptMs;
  }
  last = at;
  return at;
}
performance.now = () => look() - stoodStillMs;
Date.now = () => {
  look();
  return wall() + aheadMs;
};
setInterval(look, 100);

// Import only after patching the clocks, because the library reads them when it is loaded.
const { createPeer } = await import("../../lib/index.js");
const peer = await createPeer(JSON.parse(process.argv[2]));
const messages = peer.subscribe("time");
await peer.ready({ atLeast: 3 });
process.send("ready");
process.on("message", async () => {
  const alive = peer.peers({ where: { status: "alive" } }).map(({ tags }) => tags.name);
  const before = Date.now();
  peer.publish("time", "", { allowAlone: true }).catch(() => {
    // It does not matter here whether a neighbor has received the message.
  });
  const { value } = await messages.next();
  process.send({ alive, before, publishedAt: value.publishedAt, after: Date.now() });
});
