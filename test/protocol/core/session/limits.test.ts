import { expect, test } from "vitest";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import { LaneQueue, reliableLimits } from "../../../../src/protocol/core/session/lane.ts";
import { sliceOf } from "../../../../src/protocol/core/session/slicer.ts";
import { processOf, sessionsWith } from "./scene.ts";

const other = processOf(2);
const contents = [{ topic: "t", payload: new Uint8Array(1) }];
const message = { to: other.id, kind: "message", orderingKey: "message", about: 0, contents, publishedAt: 0 };
const toSelf = { to: processOf(1).id, toEpoch: 1 };

test("a lane stops at a broken invariant, and names it", () => {
  expect(() => new LaneQueue().advance()).toThrow("broken invariant: only a queued item is written");
  expect(() => new LaneQueue().shift()).toThrow("broken invariant: only a queued item is removed");
  const [lane, item] = [new LaneQueue(), { bytes: 2 }];
  lane.push(item);
  item.bytes = 1;
  expect(() => lane.shift()).toThrow("broken invariant: an empty lane has no bytes");
});

test("a full lane refuses a message, but no control message", () => {
  const { sessions, events } = sessionsWith([2]);
  for (let token = 1; token <= reliableLimits.requests; token++) sessions.send(0, { ...message, token });
  sessions.send(0, { ...message, token: -1, isControl: true });
  sessions.send(0, { ...message, token: -2 });
  expect(events).toEqual([{ type: "send-failed", token: -2, code: "busy" }]);
});

test("sessions with unknown peers are evicted, and a retransmitted frame is still delivered once", () => {
  const { sessions, events, run } = sessionsWith([], { of: () => undefined });
  const receiveAll = () => {
    for (let number = 2; number < 1_002; number++) {
      const { id, address, epoch } = processOf(number);
      const batch = new NewBatch({ origin: id, epoch, address, seq: 1, publishedAt: 0 }, contents);
      sessions.receive(0, 7, id, { type: "direct", ...toSelf, kind: "message", about: 0, first: 1, heard: 0, batch });
    }
    run(1_000);
  };
  receiveAll();
  receiveAll();
  expect(sessions.table.all.size).toBe(256);
  expect(events.filter(({ type }) => type === "direct")).toHaveLength(1_000);
});

test("a partly received payload protects its session from eviction", () => {
  const { sessions, events, run } = sessionsWith([], { of: () => undefined });
  const receive = (number, seq, content) => {
    const { id, address, epoch } = processOf(number);
    const batch = new NewBatch({ origin: id, epoch, address, seq, publishedAt: 0 }, [content]);
    sessions.receive(0, 7, id, { type: "direct", ...toSelf, kind: "message", about: 0, first: seq, heard: 0, batch });
  };
  const whole = { topic: "large", payload: Uint8Array.of(1, 2, 3, 4), note: "{}" };
  receive(2, 1, sliceOf(whole, 0, 2));
  for (let number = 3; number < 300; number++) receive(number, 1, contents[0]);
  run(1_000);
  receive(2, 2, sliceOf(whole, 2, 2));
  expect(events.at(-1).message.batch.messages).toMatchObject([whole]);
});
