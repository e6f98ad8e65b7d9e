/** Which classic peers a bridge remembers, and which native messages are recent enough for them. */
import { expect, test } from "vitest";
import { bridgeWith } from "../../../src/protocol/classic/bridge.ts";
import type { ClassicSide } from "../../../src/protocol/core/classic.ts";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { idOf } from "../../support/numbered.ts";
import { ScriptedDriver } from "./scripted-driver.ts";
import { others, own, seeds } from "./scripted-peer.ts";

const classic = others[0]!;

/** The bridge of the only native peer, linked to a classic one. No classic text arrives, so it needs no hashes. */
function linkedBridge(): ScriptedDriver<ClassicSide, PeerEvent> {
  const io = { random: seededRandom(1), hearsayPeers: () => [], members: () => [], emit() {} };
  const bridge = new ScriptedDriver<ClassicSide, PeerEvent>((effects) => bridgeWith(() => "")(own, { ...io, effects }));
  bridge.core.start(0, seeds.slice(0, 1));
  bridge.core.know(0, [classic]);
  bridge.run(0);
  return bridge;
}

test("a bridge reports a dead classic neighbor, and forgets it", () => {
  const bridge = linkedBridge();
  expect(bridge.core.knowsPeers).toBe(true);
  bridge.conduct.set(classic, "refused");
  bridge.run(60_000);
  expect(bridge.sentTo(seeds[0]!, "death-report")).toMatchObject([{ dead: classic }]);
  expect(bridge.core.knowsPeers).toBe(false);
});

test("a liveness test of an ended link does not count against a new link to the same address", () => {
  const bridge = linkedBridge();
  bridge.conduct.set(classic, "frozen");
  // The third missed test would end at 42 s.
  bridge.runTo(40_000);
  bridge.core.becameNative(bridge.now, classic);
  bridge.conduct.delete(classic);
  bridge.say(classic, { type: "connect-request", from: classic });
  bridge.runTo(45_000);
  expect(bridge.sentTo(seeds[0]!, "death-report")).toEqual([]);
  expect(bridge.core.neighbors()).toMatchObject([{ address: classic, since: 40_001 }]);
});

test("a bridge does not pass on messages from more than ten seconds before its start", () => {
  const bridge = linkedBridge();
  bridge.runTo(5_000);
  for (const [seq, ageMs] of [16_000, 14_000].entries()) {
    const head = { origin: idOf(1), epoch: 1, seq: seq + 1, publishedAt: 1_700_000_000_000, address: own };
    const content = { topic: "news", payload: Buffer.from(`${ageMs} ms old`) };
    bridge.core.spread(bridge.now, new NewBatch(head, [content]), ageMs);
  }
  bridge.run(0);
  expect(bridge.sentTo(classic, "gossip")).toMatchObject([{ body: expect.stringContaining("14000 ms old") }]);
});
