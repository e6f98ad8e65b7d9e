/** A process whose timers are late blames itself, and not its links. */
import { expect, test } from "vitest";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { sessionCapability, straightCapability } from "../../../../src/protocol/core/model/message.ts";
import { processOf, sessionsWith } from "./scene.ts";

const other = processOf(2);
const contents = [{ topic: "t", payload: new Uint8Array(1) }];
const question = {
  to: other.id,
  kind: "question",
  orderingKey: "none",
  about: 0,
  contents,
  publishedAt: 0,
  answerWithinMs: 60_000,
};
const link = 100;

function sceneOf() {
  const scene = sessionsWith([2, 3], { of: () => undefined });
  const { context } = scene.sessions;
  // An owner that ignores all events, and wants each link.
  context.links.setOwner(new Proxy({}, { get: (_owner, name) => () => name === "isWanted" }));
  scene.io.neighbors.push({ contact: processOf(3), link: 7 });
  /** Runs the timers every `stepMs`, so that they are late by up to that much. */
  const runEvery = (stepMs: number, from: number, until: number) => {
    const pulse = scene.io.timers.add("send-pulse", (now) => pulse.set(now + 1));
    pulse.set(from);
    for (let now = from + stepMs; now <= until; now += stepMs) {
      scene.io.clock.beginInput(now);
      scene.io.timers.run(now);
    }
  };
  return { ...scene, links: context.links, runEvery };
}

function linkedScene() {
  const scene = sceneOf();
  const hello = helloOf({ contact: other, epoch: 1, network: "test" });
  scene.links.linkUp(0, link, other.address);
  scene.links.send(link, hello);
  scene.links.receive(0, link, { ...hello, capabilities: straightCapability | sessionCapability });
  return scene;
}

test.each([
  [1, false],
  [1_200, true],
])("with a timer every %d ms, a request that waits for its first dial can be withdrawn: %s", (stepMs, canMove) => {
  const { sessions, runEvery } = sceneOf();
  sessions.send(0, { ...question, token: 1 });
  runEvery(stepMs, 0, 1_200);
  expect(sessions.context.questions.withdraw(1)).toBe(canMove);
});

test.each([
  [1, false],
  [30, true],
])("with a timer every %d ms, an idle link with an unanswered frame stays open: %s", (stepMs, stays) => {
  const { links, runEvery } = linkedScene();
  links.close(link);
  links.doubt({ link });
  runEvery(stepMs, 0, 11_000);
  expect(links.isOpen({ link })).toBe(stays);
});

test.each([
  [1, false],
  [30, true],
])("with a timer every %d ms, a link that seemed stuck is used again when a frame comes: %s", (stepMs, isUsed) => {
  const { sessions, links, runEvery } = linkedScene();
  const standing = links.to(other.id, 1);
  sessions.send(0, { ...question, token: 1 });
  runEvery(stepMs, 0, 3_500);
  const session = sessions.table.find(other.id, 1)!;
  expect(session.ownRoute).toBeUndefined();
  const receipt = { type: "receipt", to: processOf(1).id, toEpoch: 1, by: other.id, byEpoch: 1, seq: 0 };
  sessions.receive(3_500, standing, other.id, receipt);
  expect(session.ownRoute === standing).toBe(isUsed);
});

test.each([
  ["receipt", "receive"],
  ["timed-receipt", "receiveTimed"],
])("a link that seemed stuck is used again when a %s on it acknowledges a frame", (type, method) => {
  const { sessions, links, runEvery } = linkedScene();
  const standing = links.to(other.id, 1);
  sessions.send(0, { ...question, token: 1 });
  runEvery(1, 0, 3_500);
  const session = sessions.table.find(other.id, 1)!;
  expect(session.ownRoute).toBeUndefined();
  const ends = { to: processOf(1).id, toEpoch: 1, by: other.id, byEpoch: 1 };
  const ack = { type, ...ends, seq: session.reliableOut.sentSeq, sentAt: 3_500, delayMs: 3_500 };
  if (method === "receive") sessions.receive(3_500, standing, other.id, ack);
  else sessions.receiveTimed(3_500, standing, ack);
  expect(session.ownRoute).toBe(standing);
});
