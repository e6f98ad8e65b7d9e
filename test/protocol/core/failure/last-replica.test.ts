/** The only other peer ends while calls wait for it. */
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { ApiWorld, stateOf } from "../../../support/api/api-world.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";

function withWork(peer: Peer): Peer {
  void peer.publish("news", "", { ack: false });
  peer.latest("settings").set("key", "value");
  return peer;
}

/** Each call, and its outcome. */
const calls: [name: string, call: (peer: Peer, other: Peer) => Promise<unknown>, expected: string][] = [
  ["publish", (peer) => peer.publish("news", ""), "timeout"],
  ["publish with allowAlone", (peer) => peer.publish("news", "", { allowAlone: true }), "ok"],
  ["publish with retain: false", (peer) => peer.publish("news", "", { retain: false }), "ok"],
  ["send", (peer, other) => peer.send(other.id, "news", ""), "gone"],
  ["ask", (peer) => peer.ask("price", ""), "ok"],
  ["ready of a subscription", (peer) => peer.subscribe("weather").ready(), "ok"],
  ["flush", (peer) => withWork(peer).latest("settings").flush(), "timeout"],
  ["close", (peer) => withWork(peer).close(), "ok"],
  ["drain", (peer) => withWork(peer).drain(), "ok"],
];

describe.each(["left", "dead"])("when the other replica is %s", (end) => {
  test.each(calls)("%s settles within a second", async (_name, call, expected) => {
    const world = new ApiWorld({ isSettlingByItself: false });
    const [peer, other] = [world.add(), world.add()];
    for (const one of [peer, other]) {
      one.listen("news", () => {});
      one.answer("price", () => "3");
    }
    await world.run(5_000);
    if (end === "dead") world.of(other).crash();
    else void other.close();
    const outcome = call(peer, other).then(
      () => "ok",
      (error) => error.code,
    );
    await world.run(1_000);
    expect(await stateOf(outcome)).toBe(expected);
  });
});

test("the survivor is alone at once, although dials to former peers hang", () => {
  const world = new PeerWorld(1).grow(3);
  const [first, second, survivor] = world.peers;
  world.leave(first!);
  world.network.partition([[first!.address]]);
  world.leave(second!);
  expect(survivor!.core.isAlone).toBe(true);
});

test("a peer has found its network once it has known another peer, or a seed has returned an empty list", () => {
  const hasFound = ({ peers }: PeerWorld): boolean => peers[0]!.core.inspection.hasFoundNetwork;
  const world = new PeerWorld(1).grow(1);
  expect([hasFound(world), hasFound(new PeerWorld(1, { seeds: 1 }).grow(1))]).toEqual([false, true]);
  world.kill(world.grow(1).peers[1]!);
  world.run(60_000);
  expect(hasFound(world)).toBe(true);
});
