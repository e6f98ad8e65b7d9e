/** The limits on lookups with thread pools of other sizes than the default. */
import { expect, onTestFinished, test, vi } from "vitest";

/** Starts the lookups of a list in a process with this pool. All of them hang. */
async function hanging(poolSize: string, count: number) {
  vi.resetModules();
  const { inLane, limitLookups } = await import("../../../../src/peer/net/addresses/lookup-lanes.ts");
  vi.stubEnv("UV_THREADPOOL_SIZE", poolSize);
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers().unstubAllEnvs());
  const names = Array.from({ length: count }, (_, index) => `pod-${index}.test`);
  limitLookups(names.map((name) => `${name}:7946` as never));
  const started = [];
  for (const name of names) void inLane(name, () => new Promise(() => started.push(name)));
  return started;
}

test.each([
  ["12", 6],
  ["11", 6],
  ["32", 6],
  ["32", 16],
])("with a pool of %s threads, %i names are resolved side by side", async (poolSize, count) => {
  expect(await hanging(poolSize, count)).toHaveLength(count);
});

test.each([
  ["8", 6, 3],
  ["32", 17, 15],
  [" 32 threads", 200, 15],
  ["5000", 600, 511],
])("with a pool of %s threads, %i names that hang leave the application a thread", async (poolSize, count, threads) => {
  const started = await hanging(poolSize, count);
  await vi.advanceTimersByTimeAsync(4_000);
  expect(started).toHaveLength(threads);
});

test.each(["1", "", "many"])("a pool of %j threads has the limits of the default pool", async (poolSize) => {
  expect(await hanging(poolSize, 6)).toHaveLength(2);
});
