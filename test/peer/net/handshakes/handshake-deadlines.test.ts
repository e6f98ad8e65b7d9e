/** Deadlines of handshakes under overload, in virtual time. */
import { expect, test } from "vitest";
import { HandshakeDeadlines } from "../../../../src/peer/net/handshakes/handshake-deadlines.ts";
import { LocalLoad } from "../../../../src/protocol/core/timing/local-load.ts";

/** When a deadline ends, if a timer fires twice per second, and is `lateMs` late. */
function endOf(timeoutMs: number, lateMs: number): number {
  const load = new LocalLoad();
  const deadlines = new HandshakeDeadlines<string>(timeoutMs, load);
  deadlines.start("a", 0);
  for (let now = 500; now < 600_000; now += 500) {
    load.timerFired(now, lateMs);
    if (deadlines.takeDue(now).length > 0) return now;
  }
  return Infinity;
}

test("overload extends a timeout, up to 30 s", () => {
  expect(endOf(3_000, 20)).toBe(3_000);
  expect(endOf(3_000, 120)).toBe(12_000);
  expect(endOf(10_000, 120)).toBe(30_000);
});

test("a deadline also ends in a process that stalls constantly", () => {
  expect(endOf(10_000, 490)).toBeLessThanOrEqual(60_000);
});

test("after a stall of any length, there is time to read what has arrived, and the oldest expires first", () => {
  const load = new LocalLoad();
  const deadlines = new HandshakeDeadlines<string>(3_000, load);
  deadlines.start("old", 0);
  deadlines.start("new", 1_000);
  load.timerFired(2_000, 0);
  load.timerFired(100_000, 97_000);
  expect([100_000, 100_500, 101_000, 102_000].map((now) => deadlines.takeDue(now))).toEqual([[], [], ["old"], ["new"]]);
});
