import { expect, test } from "vitest";
import { newsOf, PeerWorld } from "../../../support/core/peer-world.ts";

/** Two peers. One of them has been frozen until the other dropped it, and has just woken without reading anything. */
function afterFreeze(before = (_world, _sleeper, _survivor) => {}) {
  const world = new PeerWorld(1).grow(2);
  const [survivor, sleeper] = world.peers;
  world.publish(sleeper);
  world.run(1_000);
  before(world, sleeper, survivor);
  sleeper.process.freeze();
  expect(world.network.runUntil(() => survivor.core.neighbors().length === 0, 5_000)).toBe(true);
  world.run(50);
  sleeper.process.thaw();
  /** Starts a new peer. @returns how the sleeper has ended for the survivor, and the counts of its gaps */
  const replace = () => {
    world.grow(1, 15_000);
    const ends = newsOf(survivor).filter(({ id, type }) => id === sleeper.id && (type === "leave" || type === "dead"));
    return { end: ends.at(-1).type, gaps: survivor.eventsOf("gap").map(({ count }) => count) };
  };
  return { world, survivor, sleeper, replace };
}

/** Makes a peer's frames of these types vanish. */
function lose(peer, ...types) {
  const { send } = peer.effects;
  peer.effects.send = (link, message) => types.includes(message.type) || send(link, message);
}

test("a peer that leaves on waking, after its neighbor has dropped it, causes neither a death nor a gap", () => {
  const { world, sleeper, replace } = afterFreeze();
  world.leave(sleeper);
  expect(replace()).toEqual({ end: "leave", gaps: [] });
});

test("a goodbye causes no gap for messages that only the surviving peer has", () => {
  const { world, survivor, sleeper, replace } = afterFreeze();
  world.publish(survivor);
  world.leave(sleeper);
  expect(replace()).toEqual({ end: "leave", gaps: [] });
});

test("a goodbye does not hide a retained message that never arrived", () => {
  const { world, sleeper, replace } = afterFreeze();
  lose(sleeper, "straight", "gossip", "repair");
  world.publish(sleeper);
  world.leave(sleeper);
  expect(replace()).toEqual({ end: "dead", gaps: [0] });
});

test("a goodbye does not hide the message of a third process that only the leaving peer has received", () => {
  const { world, sleeper, replace } = afterFreeze((world, sleeper, survivor) => {
    lose(sleeper, "gossip", "repair", "ihave", "inventory");
    const third = world.start({ peers: [sleeper.address] });
    world.network.cut(third.address, survivor.address);
    world.network.cut(survivor.address, third.address);
    world.run(300);
    const key = world.publish(third);
    world.run(1_000);
    world.leave(third);
    expect([sleeper, survivor].map(({ arrived }) => arrived.includes(key))).toEqual([true, false]);
  });
  world.leave(sleeper);
  expect(replace()).toEqual({ end: "dead", gaps: [0] });
});

test("a goodbye does not hide an unretained message that never arrived", () => {
  const { world, sleeper, replace } = afterFreeze((world, _sleeper, survivor) => {
    survivor.call((core, now) => core.fanout.subscribed(now, "t"));
    world.run(1_000);
  });
  lose(sleeper, "straight", "direct");
  const contents = [{ topic: "t", payload: new Uint8Array(1) }];
  sleeper.call((core, now) => core.publish(now, { token: 99, contents, allowAlone: true, retain: false }));
  world.leave(sleeper);
  expect(replace()).toEqual({ end: "dead", gaps: [0] });
});

test("a peer that is killed on waking cannot say what it has published, so its replacement causes a gap", () => {
  const { world, sleeper, replace } = afterFreeze();
  world.kill(sleeper);
  expect(replace()).toEqual({ end: "dead", gaps: [0] });
});

test("a peer that is in touch with a neighbor leaves without a goodbye frame", () => {
  const world = new PeerWorld(1).grow(3);
  const [leaver, other] = world.peers;
  const { send } = leaver.effects;
  const types = new Set();
  leaver.effects.send = (link, message) => types.add(message.type) && send(link, message);
  world.leave(leaver);
  expect([types.has("news"), types.has("goodbye")]).toEqual([true, false]);
  expect(newsOf(other).at(-1)).toMatchObject({ type: "leave", id: leaver.id });
});
