/** Whom a classic peer accepts as a neighbor, and what it counts as a missed liveness test. Tests are 13 s apart. */
import { describe, expect, test } from "vitest";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { usualReply } from "./scripted-driver.ts";
import { listing, others, own, ScriptedPeer } from "./scripted-peer.ts";

const neighbor = others[0]!;
const linked = () => new ScriptedPeer().join(listing(neighbor));

describe("a connect request", () => {
  test("in the peer's own name is refused", () => {
    expect(linked().accepts(own)).toBe(false);
  });

  test.each([
    [29_000, true],
    [31_000, false],
  ])("to a full peer, %i ms after a refusal, is accepted: %s", (laterMs, isAccepted) => {
    const peer = linked();
    expect(others.slice(1, 5).map((from) => peer.accepts(from))).toEqual([true, true, true, false]);
    peer.run(laterMs);
    expect(peer.accepts(others[4]!)).toBe(isAccepted);
  });

  test("that is reset does not count as a refusal, because the other side may have accepted it", () => {
    const peer = new ScriptedPeer();
    peer.conduct.set(neighbor, "reset");
    peer.join(listing(neighbor));
    // A refused peer would ask again at once, and then leave the other alone for 30 s.
    expect(peer.dialTimes(neighbor)).toEqual([0]);
    peer.conduct.set(neighbor, "answers");
    peer.run(1_000);
    expect(peer.core.neighbors()).toEqual([neighbor]);
  });
});

describe("a liveness test", () => {
  test("is answered with the request's timestamp and IP, and then the peer's own IP", () => {
    const request = { type: "liveness-request", timestamp: "1700000000.250", ip: "10.2.0.1" } as const;
    expect(linked().say(neighbor, request)).toEqual([{ ...request, type: "liveness-reply", ownIp: "10.2.0.99" }]);
  });

  test("is missed if the reply has another timestamp", () => {
    const peer = linked();
    peer.conduct.set(neighbor, (request) => usualReply({ ...request, timestamp: "1.5" } as never, neighbor));
    peer.runTo(39_000);
    expect(peer.eventsOf("dead")).toMatchObject([{ peer: neighbor, at: 39_000 }]);
  });

  test("is not missed if this peer has no socket for it", () => {
    const peer = linked();
    peer.conduct.set(neighbor, "local");
    peer.run(120_000);
    expect([peer.eventsOf("silent"), peer.core.neighbors()]).toEqual([[], [neighbor]]);
  });

  test("begins at once when gossip does not reach the neighbor", () => {
    const peer = linked();
    peer.runTo(5_000);
    peer.conduct.set(neighbor, "refused");
    peer.core.publish(peer.now, "GOSSIP1");
    peer.runTo(12_000);
    expect(peer.eventsOf("silent")).toMatchObject([{ at: 5_000, silences: 1 }]);
  });

  test("that overlaps with another counts as the same miss", () => {
    const peer = linked();
    peer.conduct.set(neighbor, "frozen");
    peer.runTo(13_000);
    peer.conduct.set(neighbor, "refused");
    peer.core.publish(peer.now, "GOSSIP1");
    peer.runTo(17_000);
    expect(peer.eventsOf("silent")).toMatchObject([
      { at: 13_000, silences: 1 },
      { at: 16_000, silences: 1 },
    ]);
  });

  test("that is missed shows a one-way link only if the neighbor has never answered", () => {
    const [asked, tested, untested] = others as [Address, Address, Address];
    const peer = new ScriptedPeer();
    peer.conduct.set(asked, (request) => (request.type === "connect-request" ? usualReply(request, asked) : undefined));
    peer.join(listing(asked)).accepts(tested);
    peer.runTo(14_000);
    peer.accepts(untested);
    for (const address of [tested, untested]) peer.conduct.set(address, "frozen");
    peer.runTo(31_000);
    const firstMisses = peer.eventsOf("silent").filter(({ silences }) => silences === 1);
    expect(firstMisses.map((event) => [event.peer, event.isOneWay])).toEqual([
      [asked, undefined],
      [tested, undefined],
      [untested, true],
    ]);
  });

  test("that is missed starts the search for another neighbor, long before the old one is dead", () => {
    const candidates = others.slice(0, 3);
    const peer = new ScriptedPeer({ renewIntervalMs: 600_000 }).join(listing(...candidates));
    const [missing] = peer.core.neighbors() as [Address];
    expect(peer.core.neighbors()).toHaveLength(2);
    peer.conduct.set(missing, "refused");
    peer.runTo(13_000);
    expect(peer.core.neighbors().sort()).toEqual(candidates.filter((one) => one !== missing));
  });
});
