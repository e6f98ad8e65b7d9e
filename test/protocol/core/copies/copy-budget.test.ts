/** The budget for copies follows the delay of the uplink. */
import { expect, test } from "vitest";
import { CopyBudget } from "../../../../src/protocol/core/copies/copy-budget.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf, neighborOf } from "../../../support/numbered.ts";

const lost = Number.POSITIVE_INFINITY;

/** A peer with twelve connections. The first three lead to neighbors, and all are `rttMs` away. */
function started({ partners = 12, rttMs = 2, address = addressOf(999) } = {}) {
  const { io, neighbors, run } = partIo<never>();
  const all = Array.from({ length: partners }, (_, slot) => neighborOf(slot, slot));
  const connections = all.map(({ contact }, place) => ({ place, hello: { self: contact } }));
  neighbors.push(...all.slice(0, 3));
  for (const { contact } of neighbors) io.delays.measured(0, contact.id, rttMs);
  const sent = [];
  const links = { sendOnConnection: (connection, frame) => void sent.push({ connection, ...frame }) };
  const self = { id: idOf(99), address };
  const budget = new CopyBudget({ self, links, partners: () => connections, onRoom() {} }, io);
  let [now, emptyAt] = [0, 0];
  let acks = [];
  /**
   * Wants a copy of 500 bytes every few milliseconds. Copies and padding share an uplink.
   *
   * @param extraMs - the further delay of the ack on a connection
   * @returns the permitted bytes, the bytes of padding, and when probes and padding were sent
   */
  function play(seconds: number, { bytesPerS = 1e9, extraMs = (_: number) => 0, everyMs = 5, publishMs = 0 } = {}) {
    const seen = { copied: 0, padding: 0, probedAt: [] as number[], paddedAt: new Set<number>() };
    const queue = (bytes: number) => (emptyAt = Math.max(now, emptyAt) + (1_000 * bytes) / bytesPerS);
    for (const end = now + 1_000 * seconds; now < end; now++) {
      run(now, now);
      for (const { connection, type, nonce, bytes } of sent.splice(0)) {
        if (type === "padding") {
          queue(bytes);
          seen.padding += bytes;
          seen.paddedAt.add(now);
        } else {
          acks.push({ at: queue(0) + rttMs + extraMs(connection.place), nonce });
          seen.probedAt.push(now);
        }
      }
      for (const { at, nonce } of acks) if (at <= now) budget.onAck(now, nonce);
      acks = acks.filter(({ at }) => at > now && at !== lost);
      if (now % publishMs === 0) budget.onPublished(now);
      if (now % everyMs !== 0 || !budget.take(now, 500)) continue;
      queue(500);
      seen.copied += 500;
    }
    return seen;
  }
  return { io, neighbors, budget, play };
}

test("the budget is nothing until a burst of 8 KiB has caused no delay, and then 64 KiB per second", () => {
  const { play } = started();
  expect(play(0.016)).toMatchObject({ copied: 0, padding: 1_024 + 2_048 + 4_096 });
  expect(play(1).padding).toBe(8_192);
  const { copied, padding } = play(60);
  expect([Math.round(copied / 60 / 1_024), padding]).toEqual([64, 0]);
});

test.each([20_000, 30_000, 150_000])("an uplink of %i bytes per second never gets a copy", (bytesPerS) => {
  expect(started().play(150, { bytesPerS }).copied).toBe(0);
});

test("an uplink with a queue gets no padding, and soon only three probes per minute, until it has room again", () => {
  const { budget, play } = started();
  const { padding, probedAt } = play(150, { extraMs: () => 25 });
  expect(probedAt.map((at) => Math.round(at / 1_000))).toEqual([0, 2, 10, 42, 106].flatMap((at) => [at, at, at]));
  expect([padding, budget.isUplinkFull]).toEqual([0, true]);
  expect(play(60).copied).toBeGreaterThan(0);
  expect(budget.isUplinkFull).toBe(false);
});

test("a silent sample is repeated twice, and then counts as a queue", () => {
  const { probedAt, padding } = started().play(20, { extraMs: () => 210 });
  expect([...new Set(probedAt.map((at) => Math.floor(at / 100) / 10))]).toEqual([0, 0.1, 0.3, 2.5, 10.7]);
  expect(padding).toBe(0);
});

test("a narrow uplink without a queue gets one packet of padding per minute", () => {
  const { padding, paddedAt } = started().play(150, { bytesPerS: 20_000 });
  expect([...paddedAt].map((at) => Math.round(at / 1_000))).toEqual([0, 8, 72, 136]);
  expect(padding).toBe(4 * 1_024);
});

test("when the uplink becomes narrow, the next sample ends the copies", () => {
  const { play } = started();
  play(10);
  expect(play(1, { bytesPerS: 20_000 }).copied).toBeLessThan(2 * 8_192);
  expect(play(100, { bytesPerS: 20_000 }).copied).toBe(0);
});

test("a brief queue interrupts the copies for half a second", () => {
  const { play } = started();
  play(10);
  play(0.3, { extraMs: () => 60 });
  expect(play(0.3).copied).toBe(0);
  expect(play(0.5).copied).toBeGreaterThan(0);
});

test.each([
  ["all probes are lost", () => lost],
  ["a few probes are repeated early", (place: number) => (place < 3 ? 60 : lost)],
])("if %s, the copies go on, and padding proves the room again", (_, extraMs) => {
  const { play } = started();
  const everyMs = 50;
  play(10, { everyMs });
  while (play(0.001, { everyMs, extraMs }).probedAt.length === 0);
  expect(play(0.1, { everyMs, extraMs }).copied).toBe(1_000);
  expect(play(1, { everyMs })).toMatchObject({ copied: 10_000, padding: 15 * 1_024 });
});

test("without a prompt sample, at most 16 KiB of copies follow", () => {
  const { play } = started();
  play(10);
  expect(play(10, { extraMs: () => lost }).copied).toBeLessThanOrEqual(16_384);
});

test("lost probes don't count as a queue while one connection answers", () => {
  const { play } = started({ partners: 9 });
  play(1);
  expect(play(10, { extraMs: (place) => (place === 7 ? 0 : lost) }).copied).toBeGreaterThan(600_000);
});

test("without loss, a sample takes three probes", () => {
  const { play } = started();
  play(1);
  const { copied, probedAt } = play(10);
  expect(probedAt.length).toBeLessThanOrEqual(3 * Math.ceil(copied / 8_192));
});

test("a distant neighbor's round trip is no queue, and a lasting queue never passes for distance", () => {
  expect(started({ rttMs: 150 }).play(2).copied).toBeGreaterThan(0);
  const { io, neighbors, play } = started();
  for (let i = 0; i < 200; i++) for (const { contact } of neighbors) io.delays.measured(0, contact.id, 80);
  expect(play(10, { extraMs: () => 78 }).copied).toBe(0);
});

test("one neighbor's long round trip hides no queue", () => {
  const { io, neighbors, play } = started();
  io.delays.forget(neighbors[0].contact.id);
  io.delays.measured(0, neighbors[0].contact.id, 300);
  expect(play(10, { extraMs: () => 80 }).copied).toBe(0);
});

test("a prompt peer on the same host does not hide a full uplink", () => {
  const { play } = started({ address: neighborOf(0, 0).contact.address });
  expect(play(10, { extraMs: (place) => (place === 0 ? 0 : 80) }).copied).toBe(0);
});

test("room that was shown 30 s ago needs a new trial, unless rare copies have renewed it", () => {
  const { play } = started();
  play(1);
  expect(play(120, { everyMs: 10_000 })).toMatchObject({ copied: 6_000, padding: 0 });
  play(30, { everyMs: lost });
  expect(play(1, { bytesPerS: 20_000 }).copied).toBe(0);
});

test("a publisher's trial begins right behind its next publish, or after 2 s, and its padding 100 ms later", () => {
  const { probedAt, paddedAt } = started().play(3, { publishMs: 1_000, bytesPerS: 20_000 });
  expect([probedAt[0], ...paddedAt]).toEqual([1_002, 1_100]);
  expect(started().play(3, { publishMs: 3_000 }).probedAt[0]).toBe(2_001);
});

test("a trial does not wait for a publisher that has been silent for 2 s", () => {
  const { budget, play } = started();
  budget.onPublished(-2_000);
  expect(play(1).probedAt[0]).toBeLessThan(10);
});

test("with one other peer, there is no trial", () => {
  expect(started({ partners: 1 }).play(5)).toMatchObject({ copied: 0, padding: 0, probedAt: [] });
});
