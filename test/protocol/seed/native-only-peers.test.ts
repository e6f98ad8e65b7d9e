/** A peer that refuses the classic dialect would look dead to classic peers, and to the seed's tests. */
import { expect, test } from "vitest";
import { nativeOnlyBit, sessionCapability } from "../../../src/protocol/core/model/message.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { Registry } from "../../../src/protocol/seed/registry.ts";
import { idOf } from "../../support/numbered.ts";
import { helloOf, peerAddress } from "./registering-peers.ts";
import { ScriptedSeed } from "./scripted-seed.ts";

const peer = peerAddress(1);

function seedWithPeer(): ScriptedSeed {
  const seed = new ScriptedSeed();
  seed.conduct.set(peer, "refused");
  seed.say(peer, { ...helloOf(1)[0], capabilities: sessionCapability | nativeOnlyBit }, { type: "register" });
  return seed;
}

test("a classic report does not remove it, but the end of its lease does, without a test", () => {
  const seed = seedWithPeer().report(peer);
  seed.runTo(60_000);
  expect(seed.dialTimes(peer)).toEqual([]);
  expect(seed.eventsOf("removed")).toMatchObject([{ at: 25_000, peer, evidence: "expired", reporters: 0 }]);
});

test("a classic peer that takes over its port is tested, and stays", () => {
  const seed = seedWithPeer().register(peer, "answers");
  seed.runTo(60_000);
  expect(seed.core.peers()).toEqual([peer]);
});

test.each([10_240, 60])("a classic list of at most %i bytes names bridges and classic peers only", (maxBytes) => {
  const registry = new Registry(25_000);
  const register = (index: number, isNativeOnly: boolean) =>
    registry.registerNative(0, { id: idOf(index), address: peerAddress(index) }, 1, true, isNativeOnly);
  for (let index = 0; index < 50; index++) register(index, index >= 5);
  registry.remove(peerAddress(49));
  registry.register(0, peerAddress(99));
  const list = registry.listFor(peerAddress(99), maxBytes, seededRandom(1));
  expect(list).toHaveLength(maxBytes === 60 ? 4 : 6);
  expect([0, 1, 2, 3, 4, 99].map(peerAddress)).toEqual(expect.arrayContaining(list));
});
