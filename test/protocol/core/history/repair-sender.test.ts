import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { RepairSender, type RepairSenderEvent } from "../../../../src/protocol/core/history/repair-sender.ts";
import type { Want } from "../../../../src/protocol/core/model/message.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";
import { batch, idOf, neighborOf } from "../../../support/numbered.ts";

const payloadBytes = 20_000;
const count = 100;

/** One neighbor, and a hundred large messages of one epoch. */
function scene(bytes = payloadBytes, signatures = noSignatures) {
  const history = new History(peerDefaults.history);
  for (let seq = 1; seq <= count; seq++) {
    history.add(0, batch(1, 1, seq, bytes), 1, 0);
  }
  const sent: number[] = [];
  const probes: number[] = [];
  const { io } = partIo<RepairSenderEvent>((now, event) => {
    if (event.type === "served") sent.push(event.batch.seq);
    else probes.push(now);
  });
  const serve = new RepairSender(history, io, signatures);
  const neighbor = neighborOf(0, 1 as LinkId);
  serve.neighborUp(neighbor);
  return {
    sent,
    probes,
    wanted: (now: number, want: Want) => serve.onWant(now, neighbor, want),
    told: (...seen: number[]) =>
      serve.onInventory(neighbor, {
        type: "inventory",
        isAll: false,
        epochs: [{ origin: idOf(1), epoch: 1, seen, kept: [] }],
      }),
    confirmed: (now: number, askedAt: number) => serve.confirmed(now, neighbor, askedAt),
    run: (from: number, until: number) => {
      for (let now = from; now <= until; now++) if (io.timers.next <= now) serve.timeout(now);
    },
  };
}

const want = (...seqs: number[]): Want => ({ type: "want", origin: idOf(1), epoch: 1, seqs });

describe("repairs", () => {
  test.each([
    [false, 100],
    [true, 64],
  ])("small repairs fill the window sooner if they are signed (%s)", (isSigning, window) => {
    const { sent, wanted, run } = scene(10, { ...noSignatures, isSigning });
    wanted(1, want(1, count));
    run(1, 1_000);
    expect(sent).toHaveLength(window);
  });

  test("repairs that the neighbor has since received elsewhere are not sent", () => {
    const { sent, wanted, told, confirmed, run } = scene();
    wanted(1, want(1, count));
    run(1, 1_000);
    const window = sent.length;
    told(1, count - 2);
    confirmed(1_100, 1_099);
    run(1_100, 1_200);
    expect(sent.slice(window)).toEqual([count - 1, count]);
  });

  test("half a megabyte of repairs is in flight, and acks release more", () => {
    const { sent, probes, wanted, confirmed, run } = scene();
    wanted(1, want(1, count));
    run(1, 1_000);
    const window = sent.length;
    expect(window * payloadBytes).toBeGreaterThan(400_000);
    expect(window * payloadBytes).toBeLessThan(600_000);
    expect(probes.length).toBeGreaterThan(0);
    // An ack for a probe that was sent before the repairs confirms none of them.
    confirmed(1_000, 1);
    run(1_000, 1_100);
    expect(sent).toHaveLength(window);
    for (let now = 1_200; sent.length < count && now < 3_000; now += 100) {
      confirmed(now, now - 1);
      run(now, now + 99);
    }
    expect(sent).toEqual(Array.from({ length: count }, (_, index) => index + 1));
  });

  test("every repair request is served, even if it arrives before earlier ones are complete", () => {
    const { sent, wanted, confirmed, run } = scene();
    for (let first = 1; first < count; first += 10) wanted(1, want(first, first + 9));
    for (let now = 1; now < 3_000; now += 10) {
      confirmed(now, now);
      run(now, now + 9);
    }
    expect(sent).toEqual(Array.from({ length: count }, (_, index) => index + 1));
  });

  test("a repeated repair request does not duplicate repairs in flight", () => {
    const { sent, wanted, confirmed, run } = scene();
    wanted(1, want(1, count));
    run(1, 10);
    const last = sent.length;
    wanted(1_020, want(1, count));
    for (let now = 1_020; now < 4_000; now += 10) {
      confirmed(now, now);
      run(now, now + 9);
    }
    expect(last).toBeGreaterThan(3);
    expect(sent).toEqual(Array.from({ length: count }, (_, index) => index + 1));
  });
});

test("a publisher's few messages do not wait for the backlog of another one", () => {
  const history = new History(peerDefaults.history);
  for (let seq = 1; seq <= count; seq++) history.add(0, batch(1, 1, seq, payloadBytes), 1, 0);
  history.add(0, batch(2, 1, 1, 10), 1, 0);
  const origins: string[] = [];
  const { io } = partIo<RepairSenderEvent>((_now, event) => {
    if (event.type === "served") origins.push(event.batch.origin);
  });
  const serve = new RepairSender(history, io);
  const neighbor = neighborOf(0, 1 as LinkId);
  serve.neighborUp(neighbor);
  serve.onWant(0, neighbor, want(1, count));
  const before = origins.length;
  serve.onWant(0, neighbor, { ...want(1, 1), origin: idOf(2) });
  serve.timeout(1);
  expect(origins.slice(before, before + 3)).toEqual([idOf(1), idOf(1), idOf(2)]);
});
