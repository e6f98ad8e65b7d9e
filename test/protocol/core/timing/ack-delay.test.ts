import { expect, test } from "vitest";
import { AckDelay } from "../../../../src/protocol/core/timing/ack-delay.ts";

/** An estimator that has seen one prompt ack, from a receiver whose clock is ahead. */
function afterPromptAck(aheadMs = 86_400_000) {
  const ackDelay = new AckDelay();
  const measure = (now, sentAt, writtenAt, delayMs, stalledMs = 0) =>
    Math.round(ackDelay.measure(now, sentAt, { sentAt: writtenAt + aheadMs, delayMs }, stalledMs));
  expect(measure(20, 0, 10, 0)).toBe(0);
  return measure;
}

test.each([86_400_000, -5_000])("queuing toward a receiver whose clock is %i ms ahead is not an ack delay", (ms) => {
  expect(afterPromptAck(ms)(2_020, 0, 2_010, 0)).toBe(0);
});

test("the stall that a receiver reports is an ack delay", () => {
  expect(afterPromptAck()(1_220, 0, 1_210, 1_200)).toBe(1_200);
});

test("the time for which a written ack waits is an ack delay, less a margin for drift", () => {
  expect(afterPromptAck()(1_020, 0, 10, 0)).toBe(990);
});

test("the sender's own stall counts once, even if the receiver reports no delay", () => {
  expect(afterPromptAck()(1_020, 0, 10, 0, 1_000)).toBe(1_000);
  expect(new AckDelay().measure(1_020, 0, undefined, 1_000)).toBe(1_000);
});

test("a jump of the sender's clock is not an ack delay", () => {
  const measure = afterPromptAck();
  expect(measure(3_602_020, 3_600_000, 2_010, 0)).toBe(0);
});

/** The delays of untimed acks that arrive at these times, for data that was sent at time 0. */
function guessed(times, timing = undefined) {
  const ackDelay = new AckDelay();
  return times.map((now) => ackDelay.measure(now, 0, timing, 0));
}

test("a relayed receiver's silence counts as a stall after a burst of acks, but not between single acks", () => {
  expect(guessed([1_000, 1_001, 2_200, 2_201])).toEqual([0, 0, 1_200, 1_200]);
  expect(guessed([1_000, 2_200, 3_400])).toEqual([0, 0, 0]);
});

test("no delay is estimated for a receiver that reports its own delays", () => {
  expect(guessed([1_000, 1_001, 2_200], "prompt")).toEqual([0, 0, 0]);
});
