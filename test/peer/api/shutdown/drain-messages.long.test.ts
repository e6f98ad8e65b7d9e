/** A draining subscriber gets the messages that were published before, wherever they are delayed. */
import { expect, test } from "vitest";
import { codeOf, peersOf } from "../calls/scene.ts";

/** A publisher on trees, and a subscriber that shares no neighbor with it. */
async function distantPair() {
  const tuning = { broadcast: { straightPeersMax: 0 } };
  const { world, peers } = await peersOf(32, { tuning, isSettlingByItself: false });
  const [publisher] = peers;
  await world.until(publisher.publish("warm-up", ""));
  await world.run(20_000);
  const near = [publisher, ...publisher.neighbors()].map(({ id }) => id);
  const leaver = peers.find((peer) => peer.neighbors().every(({ id }) => !near.includes(id)));
  const heard = [];
  await world.until(leaver.listen("t", (message) => void heard.push(message.text())).ready());
  const drainMs = async () => {
    const start = world.network.now;
    await world.until(leaver.drain());
    return world.network.now - start;
  };
  return { world, peers, publisher, leaver, heard, drainMs };
}

test("a draining subscriber gets messages that have not reached any of its neighbors", async () => {
  const { world, publisher, heard, drainMs } = await distantPair();
  world.alter = (frame) => (frame.type === "gossip" && frame.round > 1 ? { type: "beacons", beacons: [] } : frame);
  for (const text of ["one", "two"]) await world.until(publisher.publish("t", text));
  expect(heard).toEqual([]);
  expect(await drainMs()).toBeLessThan(1_000);
  expect(heard).toEqual(["one", "two"]);
});

test("a publisher that never stops does not prolong the drain", async () => {
  const { world, publisher, heard, drainMs } = await distantPair();
  let acked = 0;
  let isOver = false;
  const publishing = (async () => {
    for (; !isOver; acked++) await publisher.publish("t", `${acked}`);
  })();
  await world.until(world.sleep(200));
  const before = acked;
  expect(await drainMs()).toBeLessThan(1_000);
  isOver = true;
  await world.until(publishing);
  expect(heard).toContain(`${before - 1}`);
});

test("a frozen publisher is waited for only until it is suspect", async () => {
  const { world, publisher, drainMs } = await distantPair();
  await world.run(30_000);
  world.of(publisher).process.freeze();
  expect(await drainMs()).toBeLessThan(5_000);
});

test.for([false, true])(
  "a frozen peer leaves handlers their time in a short drain (responder: %s)",
  async (responds) => {
    const { world, peers, publisher, leaver } = await distantPair();
    const other = peers.find((peer) => peer.id === leaver.neighbors()[0].id);
    if (responds) leaver.answer("service", () => "");
    await world.until(leaver.listen("work", () => world.sleep(50)).ready());
    world.of(publisher).process.freeze();
    const outcome = codeOf(leaver.drain({ timeoutMs: 1_000 }));
    for (let count = 0; count < 40; count++) {
      other.enqueue("work", "", { retain: false });
      await world.until(world.sleep(40));
    }
    expect(await world.until(outcome)).toBe("resolved");
  },
);

test.for([2, 5, 8, 32])("%i subscribers that drain together get all messages, before the timeout", async (count) => {
  const { world, peers } = await peersOf(count, { isSettlingByItself: false });
  let heard = 0;
  await world.until(Promise.all(peers.map((peer) => peer.listen("t", () => void heard++).ready())));
  await world.run(10_000);
  await world.until(Promise.all(peers.map((peer) => peer.publish("t", ""))));
  const start = world.network.now;
  await world.until(Promise.all(peers.map((peer) => peer.drain())));
  expect(heard).toBe(count * count);
  expect(world.network.now - start).toBeLessThan(2_500);
});

test.for([1, 4, 15])("a subscriber that joins %i peers and drains during catch-up misses nothing", async (count) => {
  const { world, peers } = await peersOf(count, { latencyMs: [20, 20], isSettlingByItself: false });
  await world.run(10_000);
  // As in a mass start, no neighbor says where the history ends.
  world.alter = (frame) => (frame.type === "inventory" ? { ...frame, isAll: false } : frame);
  const leaver = world.add();
  const heard = [];
  await world.until(leaver.listen("t", (message) => void heard.push(message.text())).ready());
  const published = peers[0].publish("t", "last");
  await world.until(leaver.drain());
  await world.until(published);
  expect(heard).toEqual(["last"]);
});

test("a newcomer that wants no history fetches a late message that follows a delivered one", async () => {
  const tuning = { broadcast: { straightPeersMax: 0 }, reconcile: { history: "none" } };
  const { world, peers } = await peersOf(2, { tuning, isSettlingByItself: false });
  await world.until(peers[0].publish("t", "old"));
  await world.run(10_000);
  world.alter = (frame) => (frame.type === "inventory" ? { ...frame, isAll: false } : frame);
  const leaver = world.add();
  const heard = [];
  leaver.listen("t", (message) => void heard.push(message.text()));
  // It never catches up, so `ready()` would not resolve. This lets each neighbor's first list arrive.
  await world.run(1_000);
  await world.until(peers[0].publish("t", "first"));
  await world.run(100);
  const neverEnds = world.alter;
  world.alter = (frame) => (frame.type === "gossip" ? { type: "beacons", beacons: [] } : neverEnds(frame));
  await world.until(peers[0].publish("t", "late", { ack: false }));
  await world.until(leaver.drain());
  expect(heard).toEqual(["first", "late"]);
});

test("a newcomer that wants no history does not mistake a message published after ready() for history", async () => {
  const tuning = { broadcast: { straightPeersMax: 0 }, reconcile: { history: "none" } };
  const { world, peers } = await peersOf(2, { tuning, isSettlingByItself: false });
  await world.run(10_000);
  // As in a mass start, the end of the history is listed late, and messages are late on their trees.
  const calmAt = world.network.now + 2_000;
  world.alter = (frame) => {
    if (world.network.now >= calmAt) return frame;
    if (frame.type === "inventory") return { ...frame, isAll: false };
    return frame.type === "gossip" ? { type: "beacons", beacons: [] } : frame;
  };
  const heard = [];
  const listening = world.add().listen("t", (message) => void heard.push(message.text()));
  const published = listening.ready().then(() => peers[0].publish("t", "new", { ack: false }));
  await world.run(2_000);
  world.add();
  await world.until(published);
  await world.run(20_000);
  expect(heard).toEqual(["new"]);
});
