/** When a link writes a publisher's batches. The clock is the test's own. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { NativeConnection } from "../../../../src/peer/net/connections/native-connection.ts";
import { PublishLoop } from "../../../../src/peer/net/pacing/publish-loop.ts";
import { WriteCoalescing } from "../../../../src/peer/net/pacing/write-coalescing.ts";
import { nextTurn } from "../../../../src/peer/net/platform/next-turn.ts";
import { addressOf, batch } from "../../../support/numbered.ts";

/**
 * Sends `rates[n]` batches in millisecond n, without awaiting acks. @returns the wait of each batch, and the number of
 * writes
 */
function stream(rates: readonly number[], isInPublishLoop = false): { waitsMs: number[]; writes: number } {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const result = { waitsMs: [] as number[], writes: 0 };
  const unwritten: number[] = [];
  const socket = new Duplex({
    read() {},
    writev(_chunks, done) {
      result.writes++;
      for (const at of unwritten.splice(0)) result.waitsMs.push(performance.now() - at);
      done();
    },
  });
  const owner = { inputAt: 0, isInPublishLoop, writes: new WriteCoalescing(() => {}) };
  const limits = { maxPayloadBytes: undefined, queueMaxBytes: 1_048_576, queueHardMaxBytes: 16_777_216 };
  const link = new NativeConnection(owner as never, limits, socket as Socket, 1 as never, addressOf(1), false);
  const frame = { type: "straight", heard: 0, ageMs: 0, audience: 0, isRetained: true, wantsReceipt: false } as const;
  let number = 0;
  for (const rate of [...rates, 0, 0, 0]) {
    for (let i = 0; i < rate; i++) {
      owner.inputAt = performance.now();
      unwritten.push(owner.inputAt);
      link.send({ ...frame, number: ++number, batch: batch(1, 1, number) } as never);
      owner.writes.flush();
    }
    vi.advanceTimersByTime(1);
  }
  expect(unwritten).toEqual([]);
  return result;
}

test("the batches of a loop that awaits publish share a write for up to 3 ms", () => {
  const { waitsMs, writes } = stream(Array(300).fill(3));
  expect(writes).toBeLessThan(120);
  expect(Math.max(...waitsMs)).toBe(3);
});

test("batches that come once a millisecond wait at most a millisecond, even after a publish loop", () => {
  const { waitsMs } = stream([...Array(30).fill(3), ...Array(110).fill(1)]);
  expect(Math.max(...waitsMs.slice(-100))).toBeLessThanOrEqual(1);
});

test("a loop that its own writes have slowed to one batch per millisecond shares writes too", () => {
  const { waitsMs, writes } = stream(Array(300).fill(1), true);
  expect(writes).toBeLessThan(120);
  expect(Math.max(...waitsMs)).toBe(3);
});

test("batches count as a loop if they follow their acks within the same task", async () => {
  const loop = new PublishLoop();
  const isLoopAfter = async (rounds, wait) => {
    for (let round = 0; round < rounds; round++) {
      await nextTurn();
      loop.acked();
      await wait();
      loop.batchOpened();
    }
    return loop.isRunning;
  };
  expect(await isLoopAfter(20, nextTurn)).toBe(false);
  expect(await isLoopAfter(20, async () => await Promise.resolve())).toBe(true);
  expect(await isLoopAfter(1, nextTurn)).toBe(true);
  expect(await isLoopAfter(1, nextTurn)).toBe(false);
});
