/** Batches that arrive before their publisher's peer record wait for it, within one limit for all connections. */
import { expect, test } from "vitest";
import { FanoutReceiver } from "../../../../src/protocol/core/fanout/receiver.ts";
import { partIo } from "../../../support/component/context.ts";
import { batch, idOf } from "../../../support/numbered.ts";

/** The batches of one publisher take a little more than a quarter of the limit of 16 MiB. */
const seqs = [1, 2, 3, 4];
const payloadBytes = 1_048_576;

/** A receiver whose sessions accept every batch. The link of each publisher has that publisher's number. */
function receiverWithoutRecords() {
  const members = new Map();
  const cut: number[] = [];
  const delivered: number[] = [];
  const { io } = partIo((_now, event) => delivered.push(event.batch.seq));
  const session = {
    isPresent: true,
    markBroadcastUse() {},
    broadcastIn: { receive: () => true, holdBack: () => false, takeEarly: () => undefined },
    broadcastOut: { queue: { bytes: 0 } },
  };
  const context = {
    self: { contact: { id: idOf(0) } },
    members,
    links: { cut: (link) => cut.push(link) },
    ownInterest: { changed: new Set() },
  };
  const table = { onLink: () => session, present() {} };
  const receiver = new FanoutReceiver({ sessions: { context, table }, rounds: { open: [] } }, io);

  function publish(publisher: number) {
    const connection = { link: publisher, hello: { self: { id: idOf(publisher) }, epoch: 1 } };
    for (const seq of seqs) {
      const frame = { type: "straight", isRetained: true, heard: 0, batch: batch(publisher, 1, seq, payloadBytes) };
      receiver.receive(0, connection, frame);
    }
    return connection;
  }
  return { receiver, members, cut, delivered, publish };
}

test("the link whose early batches exceed the limit is cut", () => {
  const { cut, delivered, publish } = receiverWithoutRecords();
  for (const publisher of [1, 2, 3, 4]) publish(publisher);
  expect({ cut, delivered }).toEqual({ cut: [4], delivered: [] });
});

test("early batches are delivered in order once the record arrives, and then no longer count towards the limit", () => {
  const { receiver, members, cut, delivered, publish } = receiverWithoutRecords();
  for (let publisher = 1; publisher <= 5; publisher++) {
    publish(publisher);
    members.set(idOf(publisher), {});
    expect(delivered).toEqual([]);
    receiver.releaseBuffered(0);
    expect(delivered.splice(0)).toEqual(seqs);
  }
  expect(cut).toEqual([]);
});

test("the early batches of a closed connection no longer count towards the limit", () => {
  const { receiver, cut, publish } = receiverWithoutRecords();
  for (let publisher = 1; publisher <= 5; publisher++) receiver.onConnectionClosed(publish(publisher));
  expect(cut).toEqual([]);
});
