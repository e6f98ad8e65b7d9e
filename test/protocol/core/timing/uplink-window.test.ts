import { expect, test } from "vitest";
import { UplinkWindow } from "../../../../src/protocol/core/timing/uplink-window.ts";

const seconds = 30;
const fast = Number.POSITIVE_INFINITY;

/** Endless flows through one uplink, each to a receiver with its own rate. Rates are in bytes per second. */
function saturate(rate, receiverRates) {
  const uplink = new UplinkWindow({ lagMs: 0 });
  uplink.starts.setReceiverCount(receiverRates.length);
  const all = receiverRates.map((own) => ({ flow: uplink.open(4_194_304), own, freeAt: 0, acks: [], bytes: 0 }));
  let [freeAt, waitMaxMs] = [0, 0];
  for (let now = 0; now < 1_000 * seconds; now++) {
    for (const one of all) {
      while (one.acks[0]?.at <= now) {
        const { bytes, sentAt } = one.acks.shift();
        one.flow.measured(now, bytes, sentAt);
        one.flow.release(bytes);
        one.bytes += bytes;
      }
      while (one.flow.nextSliceBytes(now) > 0) {
        const bytes = one.flow.nextSliceBytes(now);
        one.flow.take(bytes);
        freeAt = Math.max(freeAt, now) + (1_000 * bytes) / rate;
        one.freeAt = Math.max(one.freeAt, freeAt) + (1_000 * bytes) / one.own;
        one.acks.push({ bytes, sentAt: now, at: one.freeAt + 20 });
      }
    }
    // Slow start overshoots once.
    if (now > 5_000) waitMaxMs = Math.max(waitMaxMs, freeAt - now);
  }
  return { waitMaxMs, shares: all.map(({ bytes }) => bytes / seconds / rate) };
}

test.each([30_000, 250_000, 2_500_000])("at %i bytes per second, a flow fills the link but not its queue", (rate) => {
  const { waitMaxMs, shares } = saturate(rate, [fast]);
  expect(waitMaxMs).toBeLessThan(300);
  expect(shares[0]).toBeGreaterThan(0.98);
});

test.each([6, 20])("%i flows share 256 kbit/s, with a queue of less than a second", (count) => {
  const { waitMaxMs, shares } = saturate(32_000, Array(count).fill(fast));
  expect(waitMaxMs).toBeLessThan(1_000);
  expect(Math.min(...shares)).toBeGreaterThan(0.5 / count);
});

test.each([0, 10_000])("receivers that read %i bytes per second do not hold up another", (slow) => {
  expect(saturate(2_500_000, [slow, slow, fast]).shares[2]).toBeGreaterThan(0.95);
});

test.each([
  ["a moment in which this process was late", 100, 300],
  ["it was a short one", 0, 2],
])("a long path gets the whole window, also after %s", (_name, lagMs, firstMs) => {
  const load = { lagMs };
  const flow = new UplinkWindow(load).open(1_000_000);
  flow.measured(firstMs, 1_000, 0);
  load.lagMs = 0;
  let bytes = 0;
  for (let now = 20_000; now < 27_500; now += 75) {
    while (flow.nextSliceBytes(now) > 0) {
      bytes = flow.nextSliceBytes(now);
      flow.take(bytes);
    }
    flow.measured(now, bytes, now - 300);
    flow.release(bytes);
  }
  expect(bytes).toBe(250_000);
});

/** The bytes of each round trip of a flow that starts alongside two others, which never get an ack. */
function thirdFlow(delayMs, rounds, ackDelayMs = 0) {
  const uplink = new UplinkWindow({ lagMs: 0 });
  uplink.resize(1_000_000);
  uplink.starts.setReceiverCount(5);
  const [flow, ...frozen] = [0, 1, 2].map(() => uplink.open(1_000_000));
  for (const other of frozen) {
    expect(other.admitWhole(0, 70_000)).toBe(true);
    other.take(70_000);
  }
  expect([flow.admitWhole(0, 70_000), flow.admitWhole(0, 1_000)]).toEqual([false, true]);
  return Array.from({ length: rounds }, (_none, round) => {
    const [sentAt, slices] = [round * delayMs, []];
    while (flow.nextSliceBytes(sentAt) > 0) {
      slices.push(flow.nextSliceBytes(sentAt));
      flow.take(slices.at(-1));
    }
    const { usedBytes } = flow;
    for (const bytes of slices) {
      flow.measured(sentAt + delayMs, bytes, sentAt, ackDelayMs);
      flow.release(bytes);
    }
    return usedBytes;
  });
}

test("a third flow starts with one slice, and gets its window after one prompt ack", () => {
  expect(thirdFlow(80, 2)).toEqual([512, 16_384]);
});

test("an ack that only its receiver's stall has delayed counts as prompt", () => {
  expect(thirdFlow(2_000, 2, 1_990)).toEqual([512, 16_384]);
});

test("a third flow with late acks is not starved", () => {
  expect(thirdFlow(2_000, 5)).toEqual([512, 1_024, 2_048, 4_096, 8_192]);
});

test("four receivers get a large frame at once", () => {
  const uplink = new UplinkWindow({ lagMs: 0 });
  uplink.starts.setReceiverCount(4);
  expect([0, 1, 2, 3].map(() => uplink.open(1_000_000).admitWhole(0, 70_000))).toEqual([true, true, true, true]);
});

/** Writes 1,000 bytes to 14 flows in turn, one frame per millisecond. @returns the frames admitted and the acks requested */
function streamSmallFrames(ackAfterMs, receiverCount = 14) {
  const uplink = new UplinkWindow({ lagMs: 0 });
  uplink.starts.setReceiverCount(receiverCount);
  const flows = Array.from({ length: receiverCount }, () => uplink.open(1_000_000));
  const pending = [];
  let [admitted, requested] = [0, 0];
  for (let now = 0; now < 150; now++) {
    if (pending[0]?.at + ackAfterMs <= now) {
      const { flow, at } = pending.shift();
      flow.measured(now, 1_000, at);
      flow.release(1_000);
    }
    const flow = flows[now % receiverCount];
    if (!flow.admitWhole(now, 1_000)) continue;
    admitted++;
    if (!flow.needsAck(now, 1_000)) continue;
    requested++;
    flow.take(1_000);
    pending.push({ flow, at: now });
  }
  return { admitted, requested };
}

test("a stream of small frames to many receivers stops until an ack shows that the uplink has carried them", () => {
  // 32 KiB are exempt, and up to two first windows follow.
  expect(1_000 * streamSmallFrames(1_000).admitted).toBeLessThanOrEqual(65_536);
});

test("on a fast uplink, small frames never wait, and need one ack per 16 KiB of all flows", () => {
  expect(streamSmallFrames(10)).toEqual({ admitted: 150, requested: 8 });
});

test("small frames to four receivers need no shared ack", () => {
  expect(streamSmallFrames(1_000, 4)).toEqual({ admitted: 150, requested: 0 });
});

/** Opens a flow, and writes all that it may before an ack. */
function start(uplink) {
  const flow = uplink.open(4_194_304);
  while (flow.nextSliceBytes(0) > 0) flow.take(flow.nextSliceBytes(0));
  return flow;
}

test.each([1, 4, 12])("with %i receivers, connections that close in turn write only two whole windows", (count) => {
  const uplink = new UplinkWindow({ lagMs: 0 });
  uplink.starts.setReceiverCount(count);
  const written = Array.from({ length: 5 }, () => {
    const flow = start(uplink);
    const { usedBytes } = flow;
    flow.abandon();
    return usedBytes;
  });
  expect(written).toEqual([16_384, 16_384, 512, 512, 512]);

  const next = start(uplink);
  next.measured(2, next.usedBytes, 0);
  next.release(next.usedBytes);
  expect(start(uplink).usedBytes).toBe(16_384);
});

test("one very late ack keeps a flow from writing the window that it had on a fast link", () => {
  const flow = new UplinkWindow({ lagMs: 0 }).open(4_194_304);
  const fill = (now) => {
    while (flow.nextSliceBytes(now) > 0) flow.take(flow.nextSliceBytes(now));
    return flow.usedBytes;
  };
  const ack = (now, sentAt) => {
    flow.measured(now, flow.usedBytes, sentAt);
    flow.release(flow.usedBytes);
  };
  let fastBytes = 0;
  for (let now = 0; now < 12; now += 2) {
    fastBytes = fill(now);
    ack(now + 2, now);
  }
  expect(fastBytes).toBeGreaterThan(400_000);
  flow.take(16_384);
  ack(3_000, 1_000);
  expect(fill(3_000)).toBeLessThanOrEqual(2 * 16_384);
});
