import { expect, test } from "vitest";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { Watermarks } from "../../../../src/protocol/core/history/watermarks.ts";
import { historyCapability, type Message, type Watermark } from "../../../../src/protocol/core/model/message.ts";
import { partIo } from "../../../support/component/context.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { idOf } from "../../../support/numbered.ts";

function scene() {
  const world = new PeerWorld(1).grow(2);
  const foe = world.startFoe([world.peers[0]!.address]);
  world.run(2_000);
  const tell = (marks: Watermark[]) => {
    const message: Message = { type: "watermarks", knownForMs: 0, isCaughtUp: true, marks };
    foe.say([message]);
  };
  return { world, tell, counters: () => world.peers.map(({ core }) => core.counters) };
}

test("a wrong watermark suppresses no message", () => {
  const { world, tell, counters } = scene();
  const { id, epoch, call } = world.peers[1]!;
  tell([{ origin: id, epoch, last: 1_000, ageMs: 0 }]);
  world.run(5_000);
  const contents = [{ topic: "t", payload: new Uint8Array(1) }];
  call((core, now) => core.publish(now, { token: 1, contents, allowAlone: false }));
  world.run(1_000);
  expect(counters()).toMatchObject([{ delivered: 1, gaps: 1_000 }, { gaps: 0 }]);
});

test("more watermarks than a message holds reach all peers, and give a newcomer no gap", () => {
  const { world, tell, counters } = scene();
  for (const epoch of [1, 2, 2]) {
    tell(Array.from({ length: 1_000 }, (_, i) => ({ origin: idOf(1_000 + i), epoch, last: 1, ageMs: 0 })));
  }
  world.run(5_000);
  world.start();
  world.run(5_000);
  expect(counters().map(({ gaps }) => gaps)).toEqual([2_000, 2_000, 0]);
});

test("a new neighbor receives the highest dropped number of each epoch, and its age", () => {
  const { io, sent } = partIo();
  const self = { contact: { id: idOf(9) }, epoch: 1 };
  const watermarks = new Watermarks(self, peerConfig({}), { isCaughtUp: () => true }, io);
  const drop = (epoch, seq, arrivedAt) =>
    watermarks.dropped(100, { batch: { origin: idOf(1), epoch, seq, count: 2 }, arrivedAt }, false);
  drop(1, 1, 10);
  drop(1, 3, 20);
  drop(2, 7, 30);
  drop(2, 11, 50);
  drop(2, 9, 40);
  watermarks.neighborUp(100, { link: 1, contact: { id: idOf(2) }, epoch: 1, capabilities: historyCapability });
  expect(sent[0][1].marks).toMatchObject([
    { epoch: 1, last: 4, ageMs: 80 },
    { epoch: 2, last: 12, ageMs: 50 },
  ]);
});
