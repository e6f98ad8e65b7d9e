/** The time limit of a message that waits for the first link to its reader. */
import { expect, test } from "vitest";
import { OwnEpoch, Publisher } from "../../../src/core/broadcast/publisher.js";
import { peerDefaults } from "../../../src/core/config.js";
import { helloOf } from "../../../src/core/links/handshake.js";
import { processOf, sessionsWith } from "./scene.js";

/** When a message fails that is never acknowledged. */
function failureAt(isOverloaded: boolean, linkedAt: number) {
  const topics = { isFresh: true, refreshOnce() {}, isLegacy: () => false, of: () => ({ match: () => 1 }) };
  const { io, run, events, neighbors, sessions, straight } = sessionsWith([2], topics);
  const { self, links } = sessions.context;
  const reader = processOf(2);
  neighbors.push({ contact: reader, epoch: 1, link: 100 });
  const publisher = new Publisher(peerDefaults.publish, { own: new OwnEpoch(self), straight, links }, io);
  if (isOverloaded) io.timers.noteOverload(0);
  publisher.publish(0, { token: 1, contents: [{ topic: "t", payload: new Uint8Array(1) }], retain: false });
  for (let second = 1; second <= 100; second++) {
    const now = second * 1_000;
    if (isOverloaded) io.timers.noteOverload(now);
    links.now = now;
    if (now === linkedAt) {
      const session = sessions.table.open(reader);
      sessions.dialer.cancel(session);
      session.attach(now, { link: 7, progressAt: 0, hello: helloOf({ contact: reader, epoch: 1, network: "test" }) });
    }
    run(now, now - 1_000);
    if (events.some(({ type }) => type === "publish-failed")) return second;
  }
}

test("under overload, the wait for an ack begins with the link, and ends if the dial fails", () => {
  expect([failureAt(true, 2_000), failureAt(true, 18_000), failureAt(true, Infinity)]).toEqual([23, 39, 31]);
});

test("without overload, it begins with the call", () => {
  expect(failureAt(false, 2_000)).toBe(5);
});
