/** Responders and workers that compute, on the real event loop. */
import { expect, onTestFinished, test, vi } from "vitest";
import { linkedPeers } from "../support/api/loopback.ts";
import { patienceMs } from "../support/patience.ts";

const block = (ms: number) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/**
 * Stops the clocks, except for the time that a handler spends in `work`. A busy host could otherwise use up a request's
 * timeout, or make a turn of the event loop so slow that the next time slice is longer.
 */
function workClock() {
  const realNow = performance.now.bind(performance);
  const origin = Date.now() - realNow();
  let stoppedAt: number | undefined;
  let lagMs: number | undefined;
  const read = () => (lagMs === undefined ? (stoppedAt ?? realNow()) : realNow() - lagMs);
  vi.spyOn(performance, "now").mockImplementation(read);
  vi.spyOn(Date, "now").mockImplementation(() => Math.floor(origin + read()));
  onTestFinished(() => void vi.restoreAllMocks());
  return {
    work(ms: number) {
      stoppedAt = read() + ms;
      block(ms);
    },
    resume() {
      lagMs = realNow() - read();
    },
  };
}

test.each(["request", "dispatch"] as const)("a peer yields to the event loop during a burst of %s", async (call) => {
  const [caller, server] = await linkedPeers(2);
  const clock = workClock();
  const inTurn = { now: 0, most: 0 };
  const handle = async () => {
    await undefined;
    clock.work(12);
    inTurn.most = Math.max(inTurn.most, ++inTurn.now);
    setImmediate(() => (inTurn.now = 0));
  };
  server!.answer("t", handle);
  server!.work("t", handle, { concurrency: 20 });
  await Promise.all(Array.from({ length: 20 }, () => caller![call]("t")));
  clock.resume();
  expect(inTurn.most).toBeLessThanOrEqual(3);
});

test("a request behind a backlog fails as busy or goes to another responder, and cancelled requests never start", async () => {
  const [caller, slow, other] = await linkedPeers(3);
  const measured = Promise.withResolvers();
  const clock = workClock();
  let runs = 0;
  slow!.answer("t", () => {
    clock.work(20);
    if (++runs === 10) measured.resolve();
  });
  const stop = new AbortController();
  const how = { timeoutMs: Number.POSITIVE_INFINITY, signal: stop.signal };
  // Twenty seconds of work.
  const backlog = Promise.allSettled(Array.from({ length: 1_000 }, () => caller!.request("t", "", how)));
  await measured.promise;
  await expect(caller!.request("t", "", { timeoutMs: 10_000 })).rejects.toMatchObject({ code: "busy" });
  other!.answer("t", () => "");
  await caller!.findPeers({ answers: "t", timeoutMs: patienceMs });
  const moved = Array.from({ length: 20 }, () => caller!.request("t", "", { timeoutMs: 5_000 }));
  expect(new Set((await Promise.all(moved)).map(({ peer }) => peer.id))).toEqual(new Set([other!.id]));
  clock.resume();
  stop.abort();
  await backlog;
  await slow!.drain();
  expect(runs).toBeLessThan(500);
});
