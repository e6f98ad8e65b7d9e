import { readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { type TimerName, Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";

test("due timers run once each, in the order of the list", () => {
  const timers = new Timers();
  const ran: TimerName[] = [];
  const add = (name: TimerName) => timers.add(name, () => ran.push(name));
  add("write-held").set(5);
  add("send-news").set(11);
  add("probe-neighbors").set(10);
  timers.run(10);
  expect(ran).toEqual(["probe-neighbors", "write-held"]);
});

test.each([
  [Infinity, 0],
  [1_000, 3_950],
])("a timer due at %d that is moved into the past reports a stall of %i ms", (dueAt, stalledMs) => {
  const timers = new Timers();
  const timer = timers.add("send-news", () => {});
  timer.set(dueAt);
  timers.clock.beginInput(5_000);
  timer.set(1_000);
  timers.run(5_000);
  expect([timer.isOn, timers.load.stalledMs(1_000)]).toEqual([false, stalledMs]);
});

test("the next wake is the earliest time, however timers are moved", () => {
  const timers = new Timers();
  const all = (["probe-neighbors", "send-news", "write-held"] as const).map((name) => timers.get(name));
  const random = seededRandom(1);
  for (let step = 0; step < 2_000; step++) {
    const timer = all[random.below(all.length)]!;
    timer[(["set", "setBy", "clear"] as const)[random.below(3)]!](random.below(6));
    if (random.below(3) === 0) expect(timers.next).toBe(Math.min(...all.map(({ at }) => at)));
  }
});

test("an idle peer runs only the timers that the list marks as idle", () => {
  const ran = new Set<string>();
  const { add } = Timers.prototype;
  const spy = vi.spyOn(Timers.prototype, "add").mockImplementation(function (this: Timers, name, handler) {
    return add.call(this, name, (now) => {
      ran.add(name);
      handler(now);
    });
  });
  onTestFinished(() => spy.mockRestore());
  const world = new PeerWorld(1).grow(8, 60_000);
  ran.clear();
  world.run(100_000);
  const source = readFileSync(new URL("../../../../src/protocol/core/timing/timers.ts", import.meta.url), "utf8");
  const marked = Array.from(source.matchAll(/"([a-z-]+)", \/\/ IDLE/g), ([, name]) => name);
  expect(ran).toContain("probe-neighbors");
  expect([...ran].filter((name) => !marked.includes(name))).toEqual([]);
});

test.each([
  [8_000, 6_700, 8_000],
  [8_000, 7_000, 7_000],
  [400, 290, 400],
  [400, 300, 300],
])("periodic work due at %i, with another wakeup at %i, runs at %i", (dueAt, otherAt, expectedAt) => {
  const timers = new Timers();
  const ran: number[] = [];
  timers.add("compare-with-neighbor", (now) => ran.push(now)).setWithSlack(0, dueAt);
  timers.add("probe-neighbors", () => {}).set(otherAt);
  while (timers.next < Infinity) timers.run(timers.next);
  expect(ran).toEqual([expectedAt]);
});
