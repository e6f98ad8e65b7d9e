import { expect, test } from "vitest";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import { ReliableReceiver } from "../../../../src/protocol/core/session/reliable-receiver.ts";
import { processOf } from "./scene.ts";

test("a late duplicate on an abandoned connection does not take the ack away from the one in use", () => {
  const [self, other] = [processOf(1), processOf(2)];
  const acks = [];
  const context = {
    self: { contact: self, epoch: 1 },
    io: { clock: { now: 0 } },
    links: { stalledMs: 0, timingAcks() {}, sendOnConnection: (route, { seq }) => acks.push([route.name, seq]) },
    send: (route, { seq }) => acks.push([route.name, seq]),
    maxPayloadBytes: 100,
  };
  const sender = { replies: { count: 0 }, acked() {}, resume() {} };
  const receiver = new ReliableReceiver({ process: other, schedule() {} }, sender, context, 0);
  const head = { origin: other.id, epoch: 1, seq: 1, publishedAt: 0, address: other.address };
  const batch = new NewBatch(head, [{ topic: "time", payload: new Uint8Array(1) }]);
  const frame = { type: "direct", to: self.id, toEpoch: 1, kind: "answer", about: 1, first: 1, heard: 0, batch };
  for (const name of ["in use", "abandoned"])
    receiver.receive(0, { name, hello: { self: other } }, frame, () => undefined);
  receiver.sendAckBy(receiver.ackAt);
  expect(acks).toContainEqual(["in use", 1]);
});
