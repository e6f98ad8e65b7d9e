/** The timeout of a message that waits for the first link to its reader. */
import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { capabilitiesOf } from "../../../../src/protocol/core/model/capabilities.ts";
import { straightCapability } from "../../../../src/protocol/core/model/message.ts";
import { OwnEpoch } from "../../../../src/protocol/core/publish/own-epoch.ts";
import { Publisher } from "../../../../src/protocol/core/publish/publisher.ts";
import { codeOf, peersOf } from "../../../peer/api/calls/scene.ts";
import { processOf, sessionsWith } from "./scene.ts";

const reader = processOf(2);

/** When a message fails that is never acknowledged: in seconds, rounded up. */
function failureAt(isOverloaded: boolean, linkedAt: number, { others = 1, isConnecting = false } = {}) {
  const of = (id) => ({ match: () => Number(id === reader.id) });
  const topics = { isFresh: true, refreshOnce() {}, needsDirectQuery: () => false, of };
  const numbers = Array.from({ length: others }, (_, index) => 2 + index);
  const { io, run, events, neighbors, sessions, fanout } = sessionsWith(numbers, topics);
  io.delays.joined(0, reader.id, others, 60_000);
  io.isConnecting = () => isConnecting;
  const { self, links } = sessions.context;
  neighbors.push({ contact: reader, epoch: 1, link: 100, capabilities: straightCapability });
  const publisher = new Publisher(peerDefaults.publish, { own: new OwnEpoch(self), fanout, links }, io);
  if (isOverloaded) io.timers.load.penalize(0);
  publisher.publish(0, { token: 1, contents: [{ topic: "t", payload: new Uint8Array(1) }], retain: false });
  for (let second = 1; second <= 100; second++) {
    const now = second * 1_000;
    if (isOverloaded) io.timers.load.penalize(now);
    io.clock.beginInput(now);
    if (now === linkedAt) {
      const session = sessions.table.open(reader);
      sessions.dialer.cancel(session);
      const hello = helloOf({ contact: reader, epoch: 1, network: "test" });
      session.attach(now, { link: 7, progressAt: 0, hello, capabilities: capabilitiesOf(hello) });
    }
    run(now, now - 1_000);
    if (events.some(({ type }) => type === "publish-failed")) return second;
  }
}

test("under overload, the timeout of a message is extended by the handshake that it must wait for", () => {
  expect([failureAt(true, 2_000), failureAt(true, 18_000), failureAt(true, Infinity)]).toEqual([31, 31, 31]);
});

test("without overload, the publish timeout starts at the call", () => {
  expect(failureAt(false, 2_000)).toBe(5);
});

test("an unloaded publisher waits four times as long for a slow new peer in a large network", () => {
  expect(failureAt(false, 8_000, { others: 20 })).toBe(20);
  expect(failureAt(false, Infinity, { others: 20, isConnecting: true })).toBe(5);
  expect(failureAt(false, 8_000, { others: 5 })).toBe(5);
});

test("a new peer that stalls after its first connection also gets the extended timeout", async () => {
  const { world, peers } = await peersOf(16);
  await world.run(60_000);
  const newcomer = world.add();
  const heard = [];
  await world.until(newcomer.listen("t", (message) => void heard.push(message.text())).ready());
  await world.until(peers[0].publish("t", "first", { retain: false }));
  await world.run(1_000);
  world.of(newcomer).process.freeze();
  const outcome = codeOf(peers[0].publish("t", "second", { retain: false }));
  await world.run(6_000);
  world.of(newcomer).process.thaw();
  expect(await world.until(outcome)).toBe("resolved");
  expect(heard).toEqual(["first", "second"]);
});
