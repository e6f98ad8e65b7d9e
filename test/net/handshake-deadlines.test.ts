/** Deadlines of handshakes under overload, in virtual time. */
import { expect, test } from "vitest";
import { HandshakeDeadlines, Overload } from "../../src/net/handshake-deadlines.js";

/** When a deadline of 3 s ends, if timers are `lateByMs` late until `calmAt`. */
function endOf(lateByMs: number, calmAt: number): number {
  const overload = new Overload();
  const deadlines = new HandshakeDeadlines<string>(3_000, overload);
  deadlines.start("a", 0);
  for (let now = 500; ; now += 500) {
    overload.timerFired(now, now < calmAt ? lateByMs : 0);
    if (deadlines.takeDue(now).length > 0) return now;
  }
}

test("a deadline ends after a whole span without overload, or after 30 s", () => {
  expect(endOf(20, Infinity)).toBe(3_000);
  expect(endOf(200, 1_000)).toBe(6_000);
  expect(endOf(200, 7_000)).toBe(12_000);
  expect(endOf(200, Infinity)).toBe(30_000);
});

test("an extended deadline still belongs to the oldest", () => {
  const overload = new Overload();
  const deadlines = new HandshakeDeadlines<string>(3_000, overload);
  deadlines.start("old", 0);
  deadlines.start("new", 2_000);
  overload.timerFired(3_000, 200);
  expect([deadlines.takeDue(3_000), deadlines.first, deadlines.next]).toEqual([[], "old", 5_000]);
});

test("an awaited handshake gets all of its 30 s without overload, also if each timer is a little late", () => {
  const deadlines = new HandshakeDeadlines<string>(10_000, new Overload(), (thing) => thing === "awaited");
  deadlines.start("awaited", 0);
  deadlines.start("abandoned", 0);
  expect([10_002, 20_004, 30_006].map((now) => deadlines.takeDue(now))).toEqual([["abandoned"], [], ["awaited"]]);
});
