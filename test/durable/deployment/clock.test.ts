/** The deployment's clock, when the messages that set it are late. */
import { expect, test } from "vitest";
import { DeploymentClock } from "../../../src/durable/deployment/clock.ts";

const start = 1_700_000_000_000;
const final = (now: number) => ({ now, unconfirmedMs: 0, isFinal: true });

function machine() {
  const time = { ms: 0 };
  return { time, clock: new DeploymentClock({ monotonicMs: () => time.ms, wallMs: () => start + time.ms }, 0) };
}

test("a follower that reads its leader's message after a stall does not set its clock back", () => {
  const { time, clock } = machine();
  clock.follow(1, final(start));
  time.ms = 20_000;
  clock.follow(1, final(start + 100));
  expect(start + 20_000 - clock.now).toBeLessThan(50);
});

test("a follower whose clock runs fast keeps to its leader's", () => {
  const { time, clock } = machine();
  clock.follow(1, final(start));
  time.ms = 86_400_000;
  clock.follow(1, final(start + time.ms - 4_000));
  expect(clock.now).toBe(start + time.ms - 4_000);
});

test("a replica that has restarted corrects the time that it took from a message of before a partition", () => {
  const { time, clock } = machine();
  time.ms = 9_000;
  clock.hear("b", final(start));
  clock.hear("b", final(start + 9_000));
  expect(clock.now).toBe(start + 9_000);
});

test("a leader that has stalled does not set its clock back for the old messages of its successor", () => {
  const { time, clock } = machine();
  clock.lead(2);
  time.ms = 8_000;
  clock.follow(2, final(start + 3_000));
  clock.follow(2, final(start + 4_000));
  expect(clock.now).toBe(start + 8_000);
});

test("a follower takes the clock of a new leader that stays behind", () => {
  const { time, clock } = machine();
  clock.follow(1, final(start));
  for (time.ms of [1_000, 2_000]) clock.follow(2, final(start + time.ms - 5_000));
  expect(clock.now).toBe(start - 3_000);
});
