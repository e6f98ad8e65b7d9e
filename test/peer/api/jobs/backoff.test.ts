/** The delays between the attempts of a dispatched job. */
import { expect, test } from "vitest";
import type { DispatchOptions } from "../../../../src/index.ts";
import { checkedBackoff, retryDelayMs } from "../../../../src/peer/api/options/retry-backoff.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { codeOf, peersOf } from "../calls/scene.ts";

/** For each of 20 jobs that always fail, the times between its attempts. */
async function delaysWith(options: DispatchOptions) {
  const { world, peers } = await peersOf(1, { isSettlingByItself: false });
  const starts = Array.from({ length: 20 }, (): number[] => []);
  peers[0].work("t", (job) => {
    starts[Number(job.text())]!.push(world.network.now);
    throw new Error("connection refused");
  });
  await world.until(Promise.all(starts.map((_, i) => codeOf(peers[0].dispatch("t", `${i}`, options)))));
  return starts.map((times) => times.slice(1).map((time, i) => time - times[i]!));
}

test("by default the delay doubles from 100 ms to 5 s, without jitter", async () => {
  for (const delays of await delaysWith({ attempts: 8 }))
    expect(delays).toEqual([100, 200, 400, 800, 1600, 3200, 5000]);
});

test("with backoff the delay doubles up to maxMs, and jobs that failed together spread out", async () => {
  const jobs = await delaysWith({ backoff: { initialMs: 2_000, maxMs: 6_000 } });
  for (const [retry, longest] of [2_000, 4_000, 6_000, 6_000].entries()) {
    const delays = jobs.map((job) => job[retry]!);
    expect(Math.min(...delays)).toBeGreaterThanOrEqual(0.75 * longest);
    expect(Math.max(...delays)).toBeLessThanOrEqual(longest);
    expect(new Set(delays).size).toBeGreaterThan(10);
  }
});

test("a longer backoff outlasts an outage that exhausts the default attempts", async () => {
  const { world, peers } = await peersOf(2);
  const backAt = world.network.now + 5_000;
  peers[1].work("t", () => {
    if (world.network.now < backAt) throw new Error("connection refused");
    return "sent";
  });
  const patient = peers[0].dispatch("t", "", { backoff: { initialMs: 2_000 } });
  expect(await world.until(codeOf(peers[0].dispatch("t")))).toBe("failed");
  expect((await world.until(patient)).text()).toBe("sent");
});

test.each([
  [1_000, "backoff must be { initialMs, maxMs }, not 1000"],
  [{ delay: 1 }, "there is no option delay"],
  [{ initialMs: -1 }, "backoff.initialMs must be a finite number of 0 or more, not -1"],
  [{ maxMs: "5" }, "backoff.maxMs must be a finite number of 0 or more, not string"],
  [{ initialMs: 2, maxMs: 1 }, "backoff.initialMs (2) must not exceed backoff.maxMs (1)"],
])("the backoff %j is rejected", async (backoff, message) => {
  const { world, peers } = await peersOf(1);
  const job = peers[0].dispatch("t", "", { backoff } as DispatchOptions);
  await expect(world.until(job)).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringContaining(message),
  });
});

test("a default backoff limit is adjusted if it conflicts with the limit that was given", () => {
  const defaults = { initialMs: 100, maxMs: 5_000 };
  expect(checkedBackoff({ initialMs: 9_000 }, defaults)).toEqual({ initialMs: 9_000, maxMs: 9_000 });
  expect(checkedBackoff({ maxMs: 10 }, defaults)).toEqual({ initialMs: 10, maxMs: 10 });
});

test("the delay stays in range after thousands of failures", () => {
  expect(retryDelayMs({ initialMs: 0, maxMs: 1 }, 5_000, seededRandom(1))).toBe(0);
  expect(retryDelayMs({ initialMs: 1, maxMs: 1 }, 5_000, seededRandom(1))).toBe(1);
});
