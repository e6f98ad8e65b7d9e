import { expect, test } from "vitest";
import { UplinkWindow } from "../../../src/core/timing/uplink-window.js";

const seconds = 30;
const fast = Number.POSITIVE_INFINITY;

/** Endless flows through one uplink, each to a receiver with its own rate. Rates are in bytes per second. */
function saturate(rate, receiverRates) {
  const uplink = new UplinkWindow({ lagMs: 0 });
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
      while (one.flow.hasRoom) {
        const bytes = one.flow.sliceBytes;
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
  for (let now = 20_000; now < 27_500; now += 75) {
    while (flow.hasRoom) flow.take(flow.sliceBytes);
    const bytes = flow.sliceBytes;
    flow.measured(now, bytes, now - 300);
    flow.release(bytes);
  }
  expect(flow.sliceBytes).toBe(250_000);
});
