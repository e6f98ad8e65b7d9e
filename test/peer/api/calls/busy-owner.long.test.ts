/** A keyed request whose owner is busy. */
import { expect, onTestFinished, test, vi } from "vitest";
import { RunQueue } from "../../../../src/peer/api/calls/run-queue.ts";
import { AnswerError } from "../../../../src/peer/api/errors.ts";
import { codeOf, peersOf } from "./scene.ts";

/** A caller and three responders, of which the owner of `key` refuses requests until `load.isBusy` is cleared. */
async function busyOwner() {
  const { world, peers } = await peersOf(4);
  const [caller, ...responders] = peers;
  const runs: string[] = [];
  for (const peer of responders) peer.answer("t", () => void runs.push(peer.id));
  const ask = (options = {}, payload: Uint8Array | string = "") =>
    caller.request("t", payload, { key: "key", ...options });
  const { id } = (await world.until(ask())).peer;
  runs.length = 0;
  const load = { isBusy: true, refusals: 0 };
  // In virtual time no handler is slow.
  const { add } = RunQueue.prototype;
  const owner = responders.find((peer) => peer.id === id)!;
  const spy = vi.spyOn(RunQueue.prototype, "add").mockImplementation(function (task, request) {
    if (!load.isBusy || this !== spy.mock.contexts[0]) return add.call(this, task, request);
    load.refusals++;
    return void task.refuse();
  });
  onTestFinished(() => spy.mockRestore());
  return { world, caller, owner, ask, runs, load };
}

test("a burst waits for its owner without multiplying its load, and runs there once", async () => {
  const { world, owner, ask, runs, load } = await busyOwner();
  const burst = Promise.all(Array.from({ length: 300 }, () => ask()));
  await world.until(world.sleep(5_000));
  expect(runs).toEqual([]);
  expect(load.refusals).toBeLessThan(350);
  load.isBusy = false;
  await world.until(burst);
  expect(runs).toEqual(Array(300).fill(owner.id));
});

test("a request rejects with busy at its timeout, and never runs", async () => {
  const { world, ask, runs, load } = await busyOwner();
  const begunAt = world.network.now;
  expect(await world.until(codeOf(ask({ timeoutMs: 2_000 })))).toBe("busy");
  expect(world.network.now - begunAt).toBeGreaterThanOrEqual(2_000);
  load.isBusy = false;
  await world.until(world.sleep(2_000));
  expect(runs).toEqual([]);
});

test("a waiting request can be aborted, and another one follows its key when the owner drains", async () => {
  const { world, owner, ask, runs } = await busyOwner();
  const stop = new AbortController();
  const [aborted, moved] = [codeOf(ask({ signal: stop.signal })), ask()];
  await world.until(world.sleep(1_000));
  stop.abort();
  await world.until(owner.drain());
  const { peer } = await world.until(moved);
  await world.until(world.sleep(1_000));
  expect([await aborted, runs]).toEqual(["aborted", [peer.id]]);
});

test("requests that were aborted while they waited don't hold up a later one", async () => {
  const { world, ask, load } = await busyOwner();
  const stop = new AbortController();
  const aborted = Promise.all(Array.from({ length: 1_500 }, () => codeOf(ask({ signal: stop.signal }))));
  const later = ask();
  await world.until(world.sleep(1_000));
  stop.abort();
  await world.until(aborted);
  load.isBusy = false;
  const freedAt = world.network.now;
  await world.until(later);
  // The longest pause between two rounds, and a round trip.
  expect(world.network.now - freedAt).toBeLessThan(300);
});

test("a request without a key still moves on from a busy responder", async () => {
  const { world, caller, owner, ask, runs, load } = await busyOwner();
  void codeOf(ask());
  await world.until(world.sleep(200));
  const { refusals } = load;
  await world.until(Promise.all(Array.from({ length: 30 }, () => caller.request("t", "", { timeoutMs: 500 }))));
  expect(load.refusals).toBeGreaterThan(refusals + 3);
  expect(runs).toHaveLength(30);
  expect(runs).not.toContain(owner.id);
});

test("a burst that overfills the outbox reaches the owner alone", async () => {
  const { world, owner, ask, runs, load } = await busyOwner();
  load.isBusy = false;
  await world.until(Promise.all(Array.from({ length: 24 }, () => ask({}, new Uint8Array(1_048_576)))));
  expect(runs).toEqual(Array(24).fill(owner.id));
});

test.each(["answers", "throws"])(
  "a request that waits is not starved by a caller that keeps its owner full, if the owner %s",
  async (outcome) => {
    const { world, peers } = await peersOf(2, { latencyMs: [1, 1] });
    const [caller, owner] = peers;
    // The owner has room for 10 requests, and finishes one each 10 ms.
    let queued = 0;
    let last: Promise<unknown> = Promise.resolve();
    owner.answer("t", async () => {
      last = last.then(() => world.sleep(10));
      await last;
      queued--;
      if (outcome === "throws") throw new AnswerError("no such user");
    });
    const { add } = RunQueue.prototype;
    const spy = vi.spyOn(RunQueue.prototype, "add").mockImplementation(function (task, request) {
      if (queued === 10) return void task.refuse();
      queued++;
      return add.call(this, task, request);
    });
    onTestFinished(() => spy.mockRestore());
    // In turns, each of 200 open requests takes two seconds.
    const codes = new Set<string>();
    let left = 1_000;
    const keepAsking = async () => {
      while (left-- > 0) codes.add(await codeOf(caller.request("t", "", { key: "key", timeoutMs: 4_000 })));
    };
    await world.until(Promise.all(Array.from({ length: 200 }, keepAsking)));
    expect([...codes]).toEqual([outcome === "throws" ? "failed" : "resolved"]);
  },
);
