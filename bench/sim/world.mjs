// Runs one network in the simulator with the built code, and prints its cost as JSON.
import { ExperimentWorld } from "../../dist/lab/world.js";

const [peers, seconds, directory] = [Number(process.argv[2]), Number(process.argv[3]), process.argv[4]];
/** Whether the network is too large for full member lists. It then gets one message, and no time to settle before. */
const isHuge = directory === "neighbors";
const before = used();
const world = new ExperimentWorld(1, { directory: { directory } }, { seeds: 3 });
// Larger networks grow faster, so that each second adds the same share of peers. A network is calm half a minute after
// its last change.
world.grow(peers, { joinsPerSecond: Math.max(200, peers / 10), settleMs: isHuge ? 10_000 : 40_000, progress: say });
const grown = used();
if (!isHuge) live(Math.min(seconds, 5));
const spread = world.publish(world.any());
const from = { ...world.network.counters, cpuMs: cpuMs(), atMs: performance.now() };
live(seconds);
const to = { ...world.network.counters, cpuMs: cpuMs(), atMs: performance.now() };
process.stdout.write(
  `${JSON.stringify({
    seconds,
    wallMs: to.atMs - from.atMs,
    cpuMs: to.cpuMs - from.cpuMs,
    events: to.events - from.events,
    bytesPerPeer: (grown - before) / peers,
    rssBytes: process.resourceUsage().maxRSS * 1024,
    reached: spread.reached / peers,
    allMs: performance.now(),
    hash: world.network.traceHash.toString(16).padStart(8, "0"),
  })}\n`,
);

/** Runs for some virtual seconds. Each second, a random peer publishes, except in a huge network. */
function live(seconds) {
  for (let second = 0; second < seconds; second++) {
    if (!isHuge) world.publish(world.any());
    world.network.run(1_000);
    say(`second ${second + 1} of ${seconds}`);
  }
}

function say(what) {
  process.stderr.write(`${what}\n`);
}

function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function used() {
  globalThis.gc();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
