/** Two connections, between which the test carries the bytes. */
import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { NativeConnection } from "../../../../src/peer/net/connections/native-connection.ts";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { SendQueue } from "../../../../src/protocol/core/links/send-queue.ts";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import {
  heartbeatCapability,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../../src/protocol/core/model/message.ts";
import { UplinkWindow } from "../../../../src/protocol/core/timing/uplink-window.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

const contact = { id: idOf(1), address: addressOf(1) };
const receipt = { type: "receipt", to: idOf(2), toEpoch: 1, by: idOf(1), byEpoch: 1, seq: 1 };
const payload = Buffer.alloc(1_000_000, "some text");
const head = { origin: contact.id, address: contact.address, epoch: 1, seq: 1, publishedAt: 0 };
const large = { type: "repair", ageMs: 0, round: 1, batch: new NewBatch(head, [{ topic: "t", payload }]) };

function side() {
  const [written, got, events, timings] = [[], [], [], []];
  const bulk = { reads: 0, reports: 0 };
  // Like a kernel with a large buffer, it takes everything at once.
  const socket = new Duplex({
    read() {},
    write(bytes, _encoding, done) {
      written.push(Buffer.from(bytes));
      done();
    },
  });
  const owner = {
    writes: { add() {} },
    stalls: { watch() {}, timingAcks() {}, stalledMs: 0 },
    readBreak: { bulkRead() {} },
    refills: { bulkRead() {} },
    onFragmentsAcked(_from, acks) {
      timings.push(...acks);
      for (const timing of acks) queue.acked(0, timing, 0);
      connection.flush(0);
    },
    onProgress: () => bulk.reports++,
    reads: { handled: () => bulk.reads++ },
    onMessages: (_from, messages) => got.push(...messages),
    onRefusal: ({ why, nativeRefusal }) => events.push(why ?? nativeRefusal.message),
    ...Object.fromEntries(["onCongestionChanged", "onLingering", "onClosed", "onDown"].map((name) => [name, () => {}])),
  };
  const limits = { maxPayloadBytes: undefined, queueMaxBytes: 1_500_000, queueHardMaxBytes: 5_000_000 };
  const connection = new NativeConnection(owner, limits, socket, 1, contact.address, false);
  const queue = new SendQueue(1, {
    send: (_link, message) => connection.send(message),
    fragments: {
      canAwaitAcks: () => connection.canAwaitAcks,
      send: (_link, ...part) => connection.sendFragment(...part),
      requestAck: () => connection.requestAck(),
    },
  });
  const send = (...messages) => {
    for (const message of messages) queue.send(0, message);
    connection.flush(0);
  };
  return { owner, timings, connection, queue, written, got, events, bulk, send };
}

function linked() {
  const capabilities = sessionCapability | heartbeatCapability | release3Bit | topicsCapability;
  const [sender, reader] = [side(), side()];
  const carry = (from, to, stepBytes = 70_000) => {
    const bytes = Buffer.concat(from.written.splice(0));
    for (let at = 0; at < bytes.length; at += stepBytes) to.connection.take(bytes.subarray(at, at + stepBytes));
  };
  const carryAll = (stepBytes?: number) => {
    while (sender.written.length + reader.written.length > 0) {
      carry(sender, reader, stepBytes);
      carry(reader, sender, stepBytes);
    }
  };
  for (const one of [sender, reader]) one.send(helloOf({ contact, epoch: 1, network: "test", capabilities }));
  carryAll();
  sender.queue.pace(new UplinkWindow({ lagMs: 0 }));
  const types = () => reader.got.slice(1).map(({ type }) => type);
  return { sender, reader, carry, carryAll, types };
}

test.each([999, 70_000])("an ack overtakes a large broadcast, and a probe does not; reads of %i bytes", (stepBytes) => {
  const { sender, reader, carryAll, types } = linked();
  sender.send(large, { type: "probe", nonce: 1 }, receipt);
  expect(Buffer.concat(sender.written).length).toBeLessThan(32_768);
  carryAll(stepBytes);
  sender.send({ type: "ack", nonce: 1 });
  carryAll(stepBytes);
  expect(types()).toEqual(["receipt", "repair", "probe", "ack"]);
  expect(payload.equals(reader.got[2].batch.messages[0].payload)).toBe(true);
});

const pageOf = (type, bytes, isAll = false) => {
  const entry = {
    kind: "latest",
    map: "m",
    key: "k",
    origin: contact.id,
    epoch: 1,
    time: 1,
    value: payload.subarray(0, bytes),
  };
  return { type, isAll, entries: [entry] };
};

test("pages of a map wait for the window in their order, and an ack overtakes them", () => {
  const { sender, reader, carryAll, types } = linked();
  const pages = Array.from({ length: 12 }, () => pageOf("copy", 16_000));
  sender.send(...pages, pageOf("copy", 1, true), { type: "probe", nonce: 1 }, receipt);
  carryAll();
  expect(types().indexOf("receipt")).toBeLessThan(pages.length);
  const rest = reader.got.slice(1).filter(({ type }) => type !== "receipt");
  expect(rest.map(({ type, isAll }) => isAll ?? type)).toEqual([...pages.map(() => false), true, "probe"]);
  expect(payload.subarray(0, 16_000).equals(rest[11].entries[0].value)).toBe(true);
});

test("a small change of a map overtakes a broadcast, and large pages keep their place between probes", () => {
  const { sender, carryAll, types } = linked();
  const [page, probe] = [pageOf("copy", 16_000), { type: "probe", nonce: 1 }];
  sender.send(large, pageOf("entries", 100), page, probe, page, probe);
  carryAll();
  expect(types()).toEqual(["entries", "repair", "copy", "probe", "copy", "probe"]);
});

test("repairs count toward a slice of bulk reads, and direct fan-out batches do not", () => {
  const { sender, reader, carryAll, types } = linked();
  const batch = new NewBatch(head, [{ topic: "t", payload: payload.subarray(0, 60_000) }]);
  const straight = { number: 1, heard: 0, ageMs: 0, audience: 0, isRetained: true, wantsReceipt: true };
  sender.send({ type: "straight", ...straight, batch });
  carryAll();
  expect([types(), reader.bulk.reads]).toEqual([["straight"], 0]);
  sender.send({ ...large, batch });
  carryAll();
  expect(reader.bulk.reads).toBe(1);
});

test("a single byte of an incomplete frame counts as progress", () => {
  const { reader } = linked();
  expect(reader.bulk.reports).toBe(0);
  reader.connection.take(Uint8Array.of(0));
  expect(reader.bulk.reports).toBe(1);
});

test("a peer that leaves sends the waiting fragments without their acks", () => {
  const { sender, reader, carry, types } = linked();
  sender.send(large);
  sender.queue.flush(0);
  sender.send({ type: "disconnect" });
  sender.connection.close();
  carry(sender, reader);
  expect(types()).toEqual(["repair", "disconnect"]);
});

test("queued fragments congest a link, and an excess goes to the socket, which has its own limit", () => {
  const { sender, carryAll } = linked();
  const gossip = { type: "gossip", tree: contact.id, round: 1, batch: large.batch };
  sender.send(gossip, gossip);
  expect(sender.queue.isCongested).toBe(true);
  carryAll();
  expect(sender.queue.isCongested).toBe(false);
  sender.send(...Array(25).fill(gossip));
  expect(Buffer.concat(sender.written).length).toBeGreaterThan(16_000_000);
});

test("control frames and announcements overtake a backlog of medium batches", () => {
  const { sender, carryAll, types } = linked();
  const batch = new NewBatch(head, [{ topic: "t", payload: payload.subarray(0, 50_000) }]);
  sender.send(...Array(20).fill({ type: "gossip", tree: contact.id, round: 1, batch }));
  sender.send({ type: "probe", nonce: 1 }, { type: "ihave", entries: [] }, { type: "ack", nonce: 1 });
  carryAll();
  expect(types()).toEqual([...Array(3).fill("gossip"), "ihave", "ack", ...Array(17).fill("gossip"), "probe"]);
});

test("an overtaken frame is completed on its own channel, and a closed channel's backlog is dropped", () => {
  const { sender, reader, carryAll } = linked();
  sender.queue.send(0, large, 1);
  sender.queue.send(0, { type: "gossip", tree: contact.id, round: 1, batch: large.batch }, 3);
  sender.queue.send(0, { type: "disconnect" }, 3);
  sender.queue.dropChannel(3);
  carryAll();
  expect(reader.got.slice(1).map(({ type, number }) => number ?? type)).toEqual([1, 3, "disconnect", 1, "repair"]);
});

test("a batch that is on its way is not repaired", () => {
  const { sender, carryAll, types } = linked();
  sender.send({ type: "gossip", tree: contact.id, round: 1, batch: large.batch }, large);
  carryAll();
  expect(types()).toEqual(["gossip"]);
});

test("a fragment that holds no frames is refused", () => {
  const { reader } = linked();
  reader.connection.take(Uint8Array.of(0, 0, 0, 5, 139, 0, 0, 0, 0, 127));
  expect(reader.events).toEqual(["in a fragment: a frame of type 127"]);
});

test("the ack of a fragment says how long its reader has stalled", () => {
  const { sender, reader, carryAll } = linked();
  reader.owner.stalls.stalledMs = 1_200;
  sender.send(large);
  carryAll(7);
  expect(sender.timings.length).toBeGreaterThan(4);
  expect(sender.timings).toEqual(sender.timings.map(() => ({ sentAt: expect.any(Number), delayMs: 1_200 })));
});

test("an ack, and one with more fields, acknowledge a fragment each", () => {
  const { sender } = linked();
  sender.send(large);
  // The head of the frame is a fragment of its own.
  sender.connection.take(Uint8Array.of(0, 0, 0, 2, 142, 1, 2));
  sender.connection.take(Uint8Array.of(0, 0, 0, 2, 142, 1, 2, 0, 0, 0, 3, 142, 1, 2, 3));
  expect([sender.timings, sender.events]).toEqual([
    [
      { sentAt: 1, delayMs: 2 },
      { sentAt: 1, delayMs: 2 },
    ],
    [],
  ]);
});

test.each([
  ["a timed receipt", { type: "timed-receipt", seq: 1, sentAt: 1, delayMs: 0 }, 100, true],
  ["the receipt for a bulk read", receipt, 10_000, true],
  ["the receipt for a small read", receipt, 100, false],
])("on a link that has just written, %s waits only if no window depends on it", (_name, ack, readBytes, isUrgent) => {
  const { sender, reader, carry } = linked();
  reader.connection.flush(1);
  reader.owner.onMessages = () => reader.connection.send(ack);
  sender.send({ ...large, batch: new NewBatch(head, [{ topic: "t", payload: payload.subarray(0, readBytes) }]) });
  carry(sender, reader);
  expect(reader.connection.hasUrgent).toBe(isUrgent);
});
