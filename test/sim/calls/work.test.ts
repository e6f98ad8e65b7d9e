/** `work` and `dispatch`, in virtual time. */
import { expect, test } from "vitest";
import type { Job } from "../../../src/api/calls/question.js";
import { deferred } from "../../../src/api/waiting.js";
import { stateOf } from "../../support/api-world.js";
import { codeOf, peersOf } from "./scene.js";

test("jobs wait for a worker, begin in order, and never exceed its concurrency", async () => {
  const { world, peers } = await peersOf(2);
  const jobs = Array.from({ length: 20 }, (_, i) => peers[0].dispatch("t", `${i}`));
  await world.run(60_000);
  expect(peers[0].ownTopics()).toMatchObject([{ topic: "t", waitingJobs: 20 }]);
  const begun: string[] = [];
  const gate = deferred();
  const worker = (job: Job) => {
    begun.push(job.text());
    return gate.promise.then(() => `done ${job.text()}`);
  };
  peers[1].work("t", worker, { concurrency: 4 });
  await world.until(world.sleep(1_000));
  expect(begun).toEqual(["0", "1", "2", "3"]);
  gate.resolve();
  expect((await world.until(Promise.all(jobs))).map((answer) => answer.text())).toEqual(
    jobs.map((_, i) => `done ${i}`),
  );
});

test("dispatchers share a worker's slots in turn", async () => {
  const { world, peers } = await peersOf(4, { isSettlingByItself: false });
  const order: string[] = [];
  const load = { now: 0, most: 0 };
  const worker = async (job: Job) => {
    order.push(job.origin);
    load.most = Math.max(load.most, ++load.now);
    await world.sleep(20);
    load.now--;
  };
  peers[3].work("t", worker, { concurrency: 2 });
  const dispatchers = peers.slice(0, 3);
  const start = world.network.now;
  await world.until(Promise.all(dispatchers.flatMap((peer) => Array.from({ length: 100 }, () => peer.dispatch("t")))));
  expect([order.length, load.most]).toEqual([300, 2]);
  for (const { id } of dispatchers) expect(order.slice(0, 90).filter((one) => one === id).length).toBeGreaterThan(20);
  // Each job takes 20 ms, and one round trip of at most 10.
  expect(world.network.now - start).toBeLessThan(150 * 30);
});

test("no job waits behind another dispatcher's long one while a worker is free", async () => {
  const { world, peers } = await peersOf(4);
  for (const peer of peers.slice(2)) peer.work("t", (job) => (job.text() === "long" ? new Promise(() => {}) : ""));
  void codeOf(peers[0].dispatch("t", "long"));
  await world.until(world.sleep(500));
  const short = Promise.all(Array.from({ length: 20 }, () => peers[1].dispatch("t", "short")));
  await world.until(world.sleep(2_000));
  expect(await stateOf(short)).toHaveLength(20);
});

test.each(["killed", "frozen"])("the job of a %s worker goes to another the moment it is known dead", async (how) => {
  const { world, peers } = await peersOf(4, { latencyMs: [10, 10], bandwidth: "unlimited" });
  const runs: { place: number; attempt: number; at: number }[] = [];
  for (const place of [1, 2]) {
    peers[place]!.work("t", ({ attempt }) => {
      runs.push({ place, attempt, at: world.network.now });
      return attempt === 1 ? new Promise(() => {}) : "";
    });
  }
  // Links to both workers stand, so the job needs no dial.
  await world.until(peers[0].ask("load"));
  const job = peers[0].dispatch("t");
  await world.until(world.sleep(500));
  const first = world.members[runs[0]!.place]!;
  if (how === "killed") first.crash();
  else first.process.freeze();
  await world.until(peers[0].once("dead"));
  const deadAt = world.network.now;
  await world.until(job);
  expect(runs.map(({ attempt }) => attempt)).toEqual([1, 2]);
  expect(runs[1]!.at - deadAt).toBe(10);
});

test("a job that always fails ends after its attempts, with the worker's error", async () => {
  const { world, peers } = await peersOf(2);
  const attempts: number[] = [];
  peers[1].work("t", ({ attempt }) => {
    attempts.push(attempt);
    throw new Error("bad picture");
  });
  const error = await world.until(peers[0].dispatch("t", "", { attempts: 3 }).catch((error) => error));
  expect([error.code, error.message, attempts]).toEqual(["failed", "bad picture", [1, 2, 3]]);
});

test("a finished job does not run again because its result is no payload, or too large", async () => {
  const { world, peers } = await peersOf(2);
  const runs: string[] = [];
  // As in JavaScript, where an arrow function returns whatever its last call gives.
  peers[1].work("t", (job) => (runs.push(job.text()) === 1 ? ({ rows: 1 } as never) : new Uint8Array(1_048_577)));
  const jobs = ["a", "b"].map((name) => peers[0].dispatch("t", name).catch((error) => error));
  const [first, second] = await world.until(Promise.all(jobs));
  expect(first.text()).toBe("");
  expect(second).toMatchObject({ code: "failed", message: expect.stringMatching(/^the job is done, .* the limit is/) });
  expect(runs).toEqual(["a", "b"]);
});

test("a job that is given up leaves the queue, or fires its worker's signal and keeps the slot until it ends", async () => {
  const { world, peers } = await peersOf(2);
  const jobs: Job[] = [];
  const gate = deferred();
  peers[1].work("t", (job) => (jobs.push(job) > 0 ? gate.promise : ""));
  const outcomes = [{ timeoutMs: 1_000 }, { timeoutMs: 500 }, { expiresInMs: 500 }].map((options, i) =>
    codeOf(peers[0].dispatch("t", `${i}`, options)),
  );
  const last = peers[0].dispatch("t", "last");
  expect(await world.until(Promise.all(outcomes))).toEqual(["timeout", "timeout", "expired"]);
  await world.run(20_000);
  expect(jobs.map(({ signal }) => signal.aborted)).toEqual([true]);
  gate.resolve();
  await world.until(last);
  expect(jobs.map((job) => job.text())).toEqual(["0", "last"]);
});

test("the queue is bounded, and a closed peer rejects what is in it", async () => {
  const { world, peers } = await peersOf(1);
  const mebibyte = new Uint8Array(1_048_576);
  const outcomes = Array.from({ length: 257 }, () => codeOf(peers[0].dispatch("t", mebibyte)));
  expect(await outcomes.pop()).toBe("busy");
  await world.until(peers[0].close());
  expect(new Set(await Promise.all(outcomes))).toEqual(new Set(["closed"]));
});

test("a draining peer finishes its own jobs, also as their only worker", async () => {
  const { world, peers } = await peersOf(2, { isSettlingByItself: false });
  peers[0].work("t", () => world.sleep(100));
  const jobs = Array.from({ length: 10 }, () => codeOf(peers[0].dispatch("t")));
  await world.until(peers[0].drain());
  expect(new Set(await Promise.all(jobs))).toEqual(new Set(["resolved"]));
});

test("a worker that always throws does not use up the attempts of a backlog", async () => {
  const { world, peers } = await peersOf(5);
  for (const peer of peers.slice(1, 3)) peer.work("t", () => Promise.reject(new Error("disk full")));
  for (const peer of peers.slice(3)) peer.work("t", () => world.sleep(500), { concurrency: 2 });
  const jobs = Array.from({ length: 100 }, () => codeOf(peers[0].dispatch("t", "", { attempts: 3 })));
  expect(new Set(await world.until(Promise.all(jobs)))).toEqual(new Set(["resolved"]));
});

test("idle workers take turns", async () => {
  const { world, peers } = await peersOf(4);
  for (const peer of peers.slice(1)) peer.work("t", () => {});
  const workers: unknown[] = [];
  for (let i = 0; i < 6; i++) workers.push((await world.until(peers[0].dispatch("t"))).peer.id);
  expect([new Set(workers.slice(0, 3)).size, workers.slice(3)]).toEqual([3, workers.slice(0, 3)]);
});

test.each(["dispatcher", "worker"])(
  "an attempt that a false death of the %s has cut short is repeated",
  async (who) => {
    const { world, peers } = await peersOf(3);
    const jobs: Job[] = [];
    const worker = (job: Job) => {
      jobs.push(job);
      return job.attempt > 1
        ? "whole"
        : new Promise<string>((end) => job.signal.addEventListener("abort", () => end("half")));
    };
    peers[1].work("t", worker);
    const result = peers[0].dispatch("t");
    await world.until(world.sleep(500));
    const { process } = world.members[who === "worker" ? 1 : 0]!;
    process.freeze();
    await world.until(world.sleep(10_000));
    process.thaw();
    expect([(await world.until(result)).text(), jobs.length]).toEqual(["whole", 2]);
  },
);
