/** The memory of an evicted batch is reused. Any code that still needs the batch must see its original bytes. */

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { NativeConnection } from "../../../../src/peer/net/connections/native-connection.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { BandwidthEstimator } from "../../../../src/protocol/core/fanout/bandwidth-estimator.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { type Batch, NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { Neighbor, PeerId } from "../../../../src/protocol/core/model/identity.ts";
import { Publisher } from "../../../../src/protocol/core/publish/publisher.ts";
import { createTiming } from "../../../../src/protocol/core/timing/timing.ts";
import { encodeBatch, sealedBatch } from "../../../../src/protocol/wire/native/batch.ts";
import { NativeReader } from "../../../../src/protocol/wire/native.ts";
import { serve } from "../../../support/ports.ts";

const config = { ...peerDefaults.history, retainedMax: 1 };
const payloadOf = (seq: number) => Buffer.alloc(40_000, seq);
/** The number that fills a payload; 0 if its bytes differ. */
const numberIn = (payload: Uint8Array) => (payloadOf(payload[0]!).equals(payload) ? payload[0]! : 0);
const numberOf = (batch: Batch) =>
  batch.open((_seq, _topic, memory, offset, length) => numberIn(new Uint8Array(memory, offset, length)))[0];
const numbers = [1, 2, 3, 4, 5, 6];

function batchOf(seq: number): Batch {
  const head = { origin: "a".repeat(32) as PeerId, epoch: 1, seq, publishedAt: 1, address: "10.0.0.1:1" as Address };
  return sealedBatch(new NewBatch(head, [{ topic: "news", payload: payloadOf(seq) }]));
}

/** Adds batches to a history, one in each turn of the event loop. */
async function add(history: History, seqs: readonly number[], added: (batch: Batch) => void) {
  for (const seq of seqs) {
    const batch = batchOf(seq);
    history.add(0, batch, 0, -1);
    added(batch);
    await turn();
  }
}

test("a full history needs no new buffers", async () => {
  const buffers = new Set<ArrayBufferLike>();
  await add(new History(config), numbers, (batch) => buffers.add(encodeBatch(batch).buffer));
  expect(buffers.size).toBe(2);
});

test("batches keep their bytes while they await delivery, even if they are evicted on arrival", async () => {
  const history = new History({ ...config, retainedPerOriginMax: 1 });
  const heard: unknown[] = [];
  const sequencer = new Sequencer(config, history, { ordered: (batch) => heard.push(numberOf(batch)), giveUp() {} });
  await add(history, numbers.toReversed(), (batch) => sequencer.arrived(0, batch));
  expect(heard).toEqual(numbers);
});

test("batches for a late subscriber keep their bytes", async () => {
  const history = new History(config);
  const past: Batch[] = [];
  await add(history, numbers, () => past.push(...history.retained()));
  expect(past.map(numberOf)).toEqual(numbers);
});

test("views of a batch's messages keep their bytes", async () => {
  const payloads: Uint8Array[] = [];
  await add(new History(config), numbers, ({ messages }) => payloads.push(messages[0]!.payload));
  expect(payloads.map(numberIn)).toEqual(numbers);
});

test("batches without an acknowledgement keep their bytes, for the next neighbor", async () => {
  const history = new History(config);
  const [lost, next] = [{ slot: 0 }, { slot: 1 }] as Neighbor[];
  const resent: unknown[] = [];
  const plumtree = {
    publish: () => [lost!],
    keep() {},
    resend: (_now: number, _to: Neighbor, batch: Batch) => void resent.push(numberOf(batch)),
  };
  let latest: Batch;
  const own = { next: () => latest, has: () => true };
  const parts = {
    own,
    plumtree,
    fanout: {
      sender: { hasCapacity: () => true, inTransfer: () => new Set() },
      publish: () => undefined,
      publishUnretained: () => 0,
      bandwidth: new BandwidthEstimator(5, createTiming().load, () => 5),
    },
    keepalive: { request() {} },
    isAlone: () => false,
  };
  const publisher = new Publisher(peerDefaults.publish, parts, { ...createTiming(), neighbors: [next] } as never);
  await add(history, numbers, (batch) => {
    latest = batch;
    publisher.publish(0, { token: batch.seq, contents: [], allowAlone: false });
  });
  publisher.neighborDown(0, lost!);
  expect(resent).toEqual(numbers);
});

test.each(["whole", "in fragments"])(
  "batches that wait in a socket %s keep their bytes until they are sent",
  async (how) => {
    const server = createServer();
    const socket = connect(await serve(server), "127.0.0.1");
    const [other] = await once(server, "connection");
    const limits = { maxPayloadBytes: undefined, queueMaxBytes: 1e6, queueHardMaxBytes: 1e6 };
    const owner = {
      writes: { add() {} },
      stalls: { watch() {}, timingAcks() {} },
      onEnded() {},
      onClosed() {},
      onDown() {},
    };
    const connection = new NativeConnection(owner as never, limits, socket, 1, "10.0.0.1:1" as Address, false);
    connection.block();
    const sent: Batch[] = [];
    await add(new History(config), numbers, (batch) => {
      sent.push(batch);
      const frame = { type: "repair", ageMs: 0, round: 1, batch } as const;
      if (how === "whole") connection.send(frame);
      else for (const from of [0, 0.5]) connection.sendFragment(frame, from, from + 0.5);
      connection.flush(0);
    });
    connection.unblock();
    connection.end();
    const { messages } = new NativeReader({ fragments: { received() {}, acked() {} } }).push(await buffer(other));
    expect(messages.map((message) => "batch" in message && numberOf(message.batch))).toEqual(numbers);
    expect(() => encodeBatch(sent[0]!)).toThrow("after its last hold");
  },
);
