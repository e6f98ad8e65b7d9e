/** Two connections, between which the test carries the bytes. */
import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { NewBatch } from "../../src/core/batch.js";
import { helloOf } from "../../src/core/links/handshake.js";
import { sessionCapability } from "../../src/core/message.js";
import { FragmentQueue } from "../../src/net/fragment-queue.js";
import { NativeConnection } from "../../src/net/native-connection.js";
import { addressOf, idOf } from "../support/numbered.js";

const contact = { id: idOf(1), address: addressOf(1) };
const receipt = { type: "receipt", to: idOf(2), toEpoch: 1, by: idOf(1), byEpoch: 1, seq: 1 };
const payload = Buffer.alloc(1_000_000, "some text");
const head = { origin: contact.id, address: contact.address, epoch: 1, seq: 1, publishedAt: 0 };
const large = { type: "repair", ageMs: 0, round: 1, batch: new NewBatch(head, [{ topic: "t", payload }]) };

function side() {
  const [written, got, events] = [[], [], []];
  const bulk = { reads: 0 };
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
    reads: { handled: () => bulk.reads++ },
    received: (_from, messages) => got.push(...messages),
    turned: ({ why, nativeRefusal }) => events.push(why ?? nativeRefusal.message),
    ...Object.fromEntries(
      ["receiving", "congestionChanged", "lingers", "closed", "down"].map((name) => [name, () => {}]),
    ),
  };
  const limits = { maxPayloadBytes: undefined, queueMaxBytes: 1_500_000, queueHardMaxBytes: 5_000_000 };
  const connection = new NativeConnection(owner, limits, socket, 1, contact.address, false);
  const send = (...messages) => {
    for (const message of messages) connection.send(message);
    connection.flush(0);
  };
  return { connection, written, got, events, bulk, send };
}

function linked(capabilities = sessionCapability) {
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
  const types = () => reader.got.slice(1).map(({ type }) => type);
  return { sender, reader, carry, carryAll, types };
}

test.each([999, 70_000])("a receipt passes a large broadcast, and a probe does not; reads of %i bytes", (stepBytes) => {
  const { sender, reader, carryAll, types } = linked();
  sender.send(large, { type: "probe", nonce: 1 }, receipt);
  expect(Buffer.concat(sender.written).length).toBeLessThan(32_768);
  carryAll(stepBytes);
  sender.send({ type: "ack", nonce: 1 });
  carryAll(stepBytes);
  expect(types()).toEqual(["receipt", "repair", "probe", "ack"]);
  expect(payload.equals(reader.got[2].batch.messages[0].payload)).toBe(true);
});

test("repairs count toward a slice of bulk reads, and straight batches do not", () => {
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

test("an older release gets whole frames", () => {
  const { sender, reader, carry, types } = linked(0);
  sender.send(large, receipt);
  carry(sender, reader);
  expect([types(), reader.written]).toEqual([["repair", "receipt"], []]);
});

test("a link that closes sends the waiting fragments without their acks", () => {
  const { sender, reader, carry, types } = linked();
  sender.send(large, { type: "disconnect" });
  sender.connection.close();
  carry(sender, reader);
  expect(types()).toEqual(["repair", "disconnect"]);
});

test("waiting fragments congest a link, and far too many break it", async () => {
  const { sender, carryAll } = linked();
  sender.send(large, large);
  expect(sender.connection.isCongested).toBe(true);
  carryAll();
  await expect.poll(() => sender.connection.isCongested).toBe(false);
  sender.send(...Array(10).fill(large));
  expect(sender.events).toEqual(["does-not-read"]);
});

test("a fragment that holds no frames is refused", () => {
  const { reader } = linked();
  reader.connection.take(Uint8Array.of(0, 0, 0, 5, 139, 0, 0, 0, 0, 127));
  expect(reader.events).toEqual(["in a fragment: a frame of type 127"]);
});

test.each([30_000, 250_000, 2_500_000])("at %i bytes a second, fragments fill the link but not its queue", (rate) => {
  const [queue, acksAt] = [new FragmentQueue(), []];
  let [now, freeAt, sentBytes, waitMaxMs] = [0, 0, 0, 0];
  const wire = {
    addRaw(_code, { length }) {
      freeAt = Math.max(freeAt, now) + (1_000 * length) / rate;
      // Slow start overshoots once.
      if (sentBytes > 65_536) waitMaxMs = Math.max(waitMaxMs, freeAt - now);
      sentBytes += length;
      acksAt.push(freeAt + 20);
    },
  };
  for (let i = 0; i < 5; i++) queue.offer(large);
  const wholeMs = (1_000 * queue.bytes) / rate;
  for (queue.writeTo(wire, now); acksAt.length > 0; queue.writeTo(wire, now)) {
    now = acksAt.shift();
    queue.acked(now);
  }
  expect([queue.bytes, waitMaxMs < 300, now < wholeMs + 200]).toEqual([0, true, true]);
});
