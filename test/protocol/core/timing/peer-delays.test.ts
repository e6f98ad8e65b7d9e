import { expect, test } from "vitest";
import { createTiming } from "../../../../src/protocol/core/timing/timing.ts";
import { impose } from "../../../support/component/loads.ts";
import { idOf } from "../../../support/numbered.ts";

const [slow, quick, third, stranger] = [1, 2, 3, 4].map(idOf);

function scene() {
  const timing = createTiming();
  for (const id of [slow, quick, third]) timing.delays.measured(0, id, 0);
  return { ...timing, timeoutOf: (id, since = 1_000) => timing.delays.timeoutMs(id, since, 600) };
}

test.each([
  [100, 600],
  [800, 900],
  [60_000, 2_400],
])("a reply after %i ms sets the timeout to %i ms for that peer only", (rttMs, timeoutMs) => {
  const { delays, timeoutOf } = scene();
  delays.measured(1_000, slow, rttMs);
  expect([slow, quick, stranger].map((id) => timeoutOf(id))).toEqual([timeoutMs, 600, 600]);
});

test("one stall of a peer is forgotten within seconds", () => {
  const { delays, timeoutOf } = scene();
  delays.measured(2_000, slow, 2_000);
  for (const now of [5_000, 8_000]) delays.measured(now, slow, 1);
  expect(timeoutOf(slow, 8_000)).toBe(600);
});

test("late replies from three peers count as an overload, but from two do not", () => {
  const { delays, load } = scene();
  const factors = [slow, quick, third].map((id) => {
    delays.measured(1_000, id, 300);
    return load.scale(1);
  });
  expect(factors).toEqual([1, 1, 4]);
  expect(delays.pathTimeoutMs(400, 4)).toBe(400);
});

test.each([
  ["a large, running network", 20, 60_000, [2_400, 2_400, 600]],
  ["a fleet that has just started", 20, 2_000, [2_400, 600, 600]],
  ["a small network", 5, 60_000, [600, 600, 600]],
])("a newcomer to %s gets timeouts that don't affect other peers", (_name, peerCount, uptimeMs, expected) => {
  const { delays, timeoutOf } = scene();
  delays.joined(0, slow, peerCount, uptimeMs);
  expect([1_000, 29_000, 30_000].map((since) => timeoutOf(slow, since))).toEqual(expected);
  expect(timeoutOf(quick)).toBe(600);
});

test("an unanswered probe reveals a queue before its reply arrives", () => {
  const { delays, load, timers } = scene();
  delays.probed(1_000, slow);
  load.penalize(2_000);
  timers.run(2_000);
  expect(delays.queueingMs).toBe(1_000);
});

test.each([
  ["a mass start", 50, 0, "busy", 2_400],
  ["a mass start on other machines", 50, 0, "calm", 600],
  ["a rollout", 1_000, 0, "busy", 600],
  ["joining an old fleet", 0, 60_000, "busy", 600],
] as const)("after %s, timeouts follow the load of the whole machine", (_name, everyMs, ageMs, state, timeoutMs) => {
  const { delays, load, timeoutOf } = scene();
  for (let count = 0; count <= 30; count++) {
    impose(state, load, count * everyMs);
    delays.started(count * everyMs, count * everyMs - ageMs);
  }
  expect(timeoutOf(quick, 30 * everyMs)).toBe(timeoutMs);
});
