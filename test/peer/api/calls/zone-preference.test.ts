import { expect, test } from "vitest";
import { Provider } from "../../../../src/peer/api/calls/providers.ts";
import { ZonePreference } from "../../../../src/peer/api/calls/zone-preference.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** A caller in zone `a` that makes one request at a time, and one responder for each letter. */
function service(letters: string, randomSeed = 1) {
  const all = [...letters].map((zone) => new Provider({ zone }));
  const preference = new ZonePreference("a");
  const random = seededRandom(randomSeed);
  /** @returns the share of the requests that each responder has answered */
  return (count: number, latencyOf: (index: number) => number): number[] => {
    const answers = all.map(() => 0);
    for (let request = 0; request < count; request++) {
      const choices = preference.narrow(0, all);
      const provider = choices[random.below(choices.length)];
      const index = all.indexOf(provider);
      preference.onAnswered(provider, latencyOf(index));
      answers[index]++;
    }
    return answers.map((answered) => answered / count);
  };
}

test("a service that answers within 20 ms sends nothing to other zones", () => {
  expect(service("abbcc")(1_000, () => 20)[0]).toBe(1);
});

seededRuns("a healthy service sends at most 1% to other zones, however its latencies vary", 5, (randomSeed) => {
  const random = seededRandom(randomSeed + 1_000);
  const steady = () => 400;
  const twoKinds = () => (random.below(10) < 3 ? 200 : 5);
  const spreadOut = () => 2 ** random.below(11);
  for (const latencyOf of [steady, twoKinds, spreadOut])
    expect(service("abbcc", randomSeed)(5_000, latencyOf)[0]).toBeGreaterThanOrEqual(0.99);
});

test("a slow responder gets only its share of all zones' requests, until it answers promptly again", () => {
  const run = service("abbcc");
  run(200, (index) => (index === 0 ? 400 : 40));
  expect(run(1_000, (index) => (index === 0 ? 400 : 40))[0]).toBeLessThan(0.25);
  run(50, () => 40);
  expect(run(1_000, () => 40)[0]).toBeGreaterThanOrEqual(0.995);
});

test("a responder stays preferred while other zones would save less than half of its time", () => {
  expect(service("abbcc")(1_000, (index) => (index === 0 ? 100 : 40))[0]).toBeGreaterThanOrEqual(0.99);
});

test("a slow responder beside a healthy one of the same zone gets just enough requests to recover", () => {
  const run = service("aabbcc");
  run(300, (index) => (index === 0 ? 400 : 40));
  const [slow, healthy] = run(1_000, (index) => (index === 0 ? 400 : 40));
  expect([slow < 0.04, slow + healthy >= 0.995]).toEqual([true, true]);
  run(200, () => 40);
  expect(run(500, () => 40)[0]).toBeGreaterThan(0.4);
});

test("one slow answer from another zone does not hide a slow responder for long", () => {
  const run = service("abbcc");
  let remoteAnswers = 0;
  const latencyOf = (index: number) => (index === 0 ? 400 : remoteAnswers++ === 0 ? 5_000 : 40);
  run(700, latencyOf);
  expect(run(200, latencyOf)[0]).toBeLessThan(0.3);
});

test.each([
  ["it was overtaken", 30, false],
  ["the next one waited", 505, true],
])("a long request counts as a queue, unless one as long has lately caused none: %s", (_name, at, isBusy) => {
  const { load } = new Provider({ zone: "a" });
  const answer = (clockMs: number, sentAt: number): void => {
    load.onAnswered(clockMs, sentAt, "topic", 30_000);
    load.onEnded();
  };
  const quickOnes = (from: number): void => {
    for (let sentAt = from; sentAt < from + 200; sentAt += 10) {
      load.onSent(sentAt);
      answer(sentAt + 5, sentAt);
    }
  };
  quickOnes(-200);
  for (const sentAt of [0, 25]) load.onSent(sentAt);
  const answers = [
    [500, 0],
    [at, 25],
  ];
  for (const [clockMs, sentAt] of answers.sort(([one], [other]) => one - other)) answer(clockMs, sentAt);
  quickOnes(1_000);
  load.onSent(2_000);
  expect([2_400, 2_600].map((clockMs) => load.isSaturated(clockMs))).toEqual([isBusy, true]);
  answer(2_600, 2_000);
  quickOnes(61_000);
  load.onSent(62_000);
  expect(load.isSaturated(62_400)).toBe(true);
});
