import { expect, test } from "vitest";
import { partIo } from "../../../support/component/context.ts";

function scene() {
  const { io, run } = partIo();
  const { dials } = io.admission;
  const started = [];
  const request = (key, priority, isNeeded = true) =>
    dials.request(0, key, priority, () => isNeeded && started.push(key) > 0);
  return { io, dials, run, started, request };
}

test.each([
  ["check", 16],
  ["call", 64],
  ["broadcast", 32],
  ["maintenance", 32],
])("%s dials beyond %i wait, and all start in order", (priority, runningMax) => {
  const { dials, run, started, request } = scene();
  const keys = Array.from({ length: 100 }, (_, key) => key);
  for (const key of [...keys, 99]) request(key, priority);
  run(100_000);
  expect(started).toHaveLength(runningMax);
  for (const key of keys) {
    dials.release(100_000 + 2_000 * key, key);
    run(102_000 + 2_000 * key);
  }
  expect(started).toEqual(keys);
});

test("maintenance waits for other dials, unless a call needs the same link", () => {
  const { dials, run, started, request } = scene();
  request("call", "call");
  for (const key of ["spare", "needed"]) request(key, "maintenance");
  request("needed", "call");
  run(100);
  expect(started).toEqual(["call", "needed"]);
  for (const key of started) dials.release(100, key);
  run(10_000);
  expect(started).toEqual(["call", "needed", "spare"]);
});

test("a dial that is no longer needed takes no permit", () => {
  const { started, request } = scene();
  request("obsolete", "maintenance", false);
  request("next", "maintenance");
  expect(started).toEqual(["next"]);
});

test.each([
  ["check", 16],
  ["broadcast", 26],
])("of 100 %s dials that end at once, %i start within 100 ms", (priority, count) => {
  const { dials, run, started, request } = scene();
  for (let key = 0; key < 100; key++) request(key, priority);
  for (let now = 0; now <= 100; now++) {
    for (const key of started) dials.release(now, key);
    run(now);
  }
  expect(started).toHaveLength(count);
});

test("a dial in its backoff delays no other, and can be withdrawn", () => {
  const { dials, run, started, request } = scene();
  for (const key of ["later", "withdrawn"]) dials.request(0, key, "call", () => started.push(key) > 0, 500);
  request("now", "call");
  dials.withdraw("withdrawn");
  run(499);
  expect(started).toEqual(["now"]);
  run(500);
  expect(started).toEqual(["now", "later"]);
});

test("backoffs that end while no permit is free cause no wakeups", () => {
  const { io, dials, request } = scene();
  request("running", "call");
  for (let key = 1; key <= 90; key++) dials.request(0, key, "maintenance", () => true, 10 * key);
  expect(io.timers.next).toBe(1_000);
});

test("maintenance dials wait until long queues have drained, but dials for calls do not", () => {
  const { io, dials, run, started, request } = scene();
  io.load.penalize(0);
  for (const rttMs of [1, 2_000]) io.delays.measured(0, "neighbor", rttMs);
  request("spare", "maintenance");
  request("call", "call");
  dials.release(0, "call");
  run(1_900);
  expect(started).toEqual(["call"]);
  run(10_000);
  expect(started).toEqual(["call", "spare"]);
});

test("in a fleet that lacks links, maintenance dials continue one at a time despite long queues", () => {
  const { io, dials, run, started, request } = scene();
  io.load.penalize(0);
  for (const rttMs of [1, 800]) io.delays.measured(0, "neighbor", rttMs);
  for (const key of ["first", "second"]) request(key, "maintenance");
  run(1_000);
  expect(started).toEqual(["first"]);
  dials.release(1_000, "first");
  run(1_001);
  expect(started).toEqual(["first", "second"]);
});
