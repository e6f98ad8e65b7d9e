/** What a classic peer sends to its neighbors, also if they are new or unreachable. */
import { describe, expect, test } from "vitest";
import { composeGossip } from "../../../src/protocol/classic/texts.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { gossipOf, listing, others, ScriptedPeer } from "./scripted-peer.ts";

const [neighbor, stranger] = others as [Address, Address];
const linked = (config = {}) => new ScriptedPeer(config).join(listing(neighbor));

test("a peer's own messages are ten, five seconds apart", () => {
  const peer = linked({ messages: 10 });
  peer.run(120_000);
  expect(peer.eventsOf("gossip").map(({ at, gossip }) => [at, gossip.body])).toEqual(
    Array.from({ length: 10 }, (_none, index) => [5_000 * index, `GOSSIP${index + 1}`]),
  );
});

test("two equal lines of the same millisecond are two messages", () => {
  const peer = linked();
  for (const body of ["GOSSIP yes", "GOSSIP yes"]) peer.core.publish(peer.now, body);
  peer.run(0);
  expect(peer.bodiesAt(neighbor)).toEqual(["GOSSIP yes", "GOSSIP yes"]);
});

test("a restarted peer's GOSSIP1 is a new message, because its timestamp differs", () => {
  const peer = linked();
  for (const timestamp of ["1700000000.5", "1700000060.5"])
    peer.say(stranger, composeGossip(timestamp, stranger, "GOSSIP1"));
  expect(peer.bodiesAt(neighbor)).toEqual(["GOSSIP1", "GOSSIP1"]);
});

test("a message is passed on once, and its event names the IP that it first came from", () => {
  const peer = linked();
  const gossip = gossipOf(others[5]!, 1);
  for (const from of [stranger, neighbor]) peer.say(from, gossip);
  expect(peer.sentTo(neighbor, "gossip")).toEqual([gossip]);
  expect(peer.eventsOf("gossip")).toMatchObject([{ own: false, from: "10.2.0.2", seen: 1 }]);
});

test("a new neighbor gets the messages of the last two seconds, and no older ones", () => {
  const peer = linked();
  for (const number of [1, 2, 3]) {
    peer.say(neighbor, gossipOf(neighbor, number));
    peer.run(900);
  }
  expect(peer.accepts(stranger)).toBe(true);
  expect(peer.bodiesAt(stranger)).toEqual(["GOSSIP2", "GOSSIP3"]);
});

describe("messages for an unreachable neighbor", () => {
  /** Publishes numbered messages while this peer has no sockets, which does not make the neighbor dead. */
  function withBacklog(count: number): ScriptedPeer {
    const peer = linked();
    peer.conduct.set(neighbor, "local");
    for (let number = 1; number <= count; number++) {
      peer.core.publish(peer.now, `GOSSIP${number}`);
      peer.run(0);
    }
    return peer;
  }

  test("arrive in their order when it can be reached again", () => {
    const peer = withBacklog(3);
    peer.run(1_000);
    peer.conduct.delete(neighbor);
    peer.run(10_000);
    expect(peer.bodiesAt(neighbor)).toEqual(["GOSSIP1", "GOSSIP2", "GOSSIP3"]);
  });

  test("are the latest 1,000, and the others are reported as dropped", () => {
    const peer = withBacklog(1_002);
    peer.conduct.delete(neighbor);
    peer.run(10_000);
    expect(peer.bodiesAt(neighbor)).toEqual(Array.from({ length: 1_000 }, (_none, index) => `GOSSIP${index + 3}`));
    expect(peer.eventsOf("dropped").map(({ count }) => count)).toEqual([1, 1]);
  });

  test("are given up after 45 s of failures", () => {
    const peer = withBacklog(3);
    peer.run(120_000);
    expect(peer.eventsOf("dropped")).toMatchObject([{ at: 45_500, to: neighbor, count: 3 }]);
  });

  test("are discarded at its death, so a new program at its address gets none", () => {
    const peer = withBacklog(1);
    peer.conduct.set(neighbor, "refused");
    peer.run(30_000);
    expect(peer.eventsOf("dead")).toHaveLength(1);
    peer.conduct.delete(neighbor);
    peer.run(60_000);
    expect([peer.core.neighbors(), peer.bodiesAt(neighbor)]).toEqual([[neighbor], []]);
  });
});
