/** `work` and `dispatch`, in virtual time. */
import { expect, test } from "vitest";
import type { Job } from "../../../../src/peer/api/calls/inbound-call.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { codeOf, pause, peersOf } from "../calls/scene.ts";

test("jobs wait for a worker, begin in order, and never exceed its concurrency", async () => {
  const { world, peers } = await peersOf(2);
  const jobs = Array.from({ length: 20 }, (_, i) => peers[0].dispatch("t", `${i}`));
  await world.run(60_000);
  expect(peers[0].ownTopics()).toMatchObject([{ topic: "t", waitingJobs: 20 }]);
  const begun: string[] = [];
  const gate = Promise.withResolvers();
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

test("a distant dispatcher gets as many turns as a near one", async () => {
  const { world, peers } = await peersOf(3);
  const far = peers[0].address;
  world.network.setLatencyDraw((...path) => (path.includes(far) ? 80 : 1));
  const order: string[] = [];
  peers[2].work("t", (job) => world.sleep(20 + (order.push(job.origin) % 7)), { concurrency: 8 });
  await world.until(Promise.all(peers.slice(0, 2).map((peer) => peer.ask("links"))));
  const jobs = peers.slice(0, 2).flatMap((peer) => Array.from({ length: 200 }, () => peer.dispatch("t")));
  await world.until(Promise.all(jobs));
  // From its first job on.
  const shared = order.slice(order.indexOf(peers[0].id)).slice(0, 160);
  expect(shared.filter((id) => id === peers[0].id).length).toBeGreaterThan(70);
});

test("quick jobs of many dispatchers travel in groups, and all get the same share", async () => {
  const { world, peers } = await peersOf(5, { latencyMs: [2, 2] });
  const order: string[] = [];
  peers[4].work("t", async (job) => void order.push(job.origin), { concurrency: 8 });
  const dispatchers = peers.slice(0, 4);
  await world.until(Promise.all(dispatchers.map((peer) => peer.ask("links"))));
  await world.until(Promise.all(dispatchers.flatMap((peer) => Array.from({ length: 80 }, () => peer.dispatch("t")))));
  // By then the handler has proved to be cheap, and its calls begin in groups.
  const later = order.slice(64, 128);
  expect(later.filter((id, i) => id !== later[i - 1]).length).toBeLessThanOrEqual(1 + later.length / 8);
  for (const { id } of dispatchers) expect(later.filter((one) => one === id)).toHaveLength(16);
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
  // Links to both workers are open, so the job needs no dial.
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
  // The demand, the credit, and the job.
  expect(runs[1]!.at - deadAt).toBe(30);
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

test("a finished job does not run again because its result is invalid or too large", async () => {
  const { world, peers } = await peersOf(2);
  const runs: string[] = [];
  // As in JavaScript, where an arrow function returns whatever its last call gives.
  peers[1].work("t", (job) => (runs.push(job.text()) === 1 ? ({ rows: 1 } as never) : new Uint8Array(1_048_577)));
  const jobs = ["a", "b"].map((name) => peers[0].dispatch("t", name).catch((error) => error));
  const [first, second] = await world.until(Promise.all(jobs));
  expect(() => first.text()).toThrow("the job is done, but its result can't be sent");
  expect(second).toMatchObject({ code: "failed", message: expect.stringMatching(/^the job is done, .* the limit is/) });
  expect(runs).toEqual(["a", "b"]);
});

test("a job that returns the dropped result of another job succeeds, and has no result either", async () => {
  const { world, peers } = await peersOf(2);
  let runs = 0;
  peers[1].work("inner", () => ++runs as never);
  peers[1].work("outer", () => peers[1].dispatch("inner", ""));
  const answer = await world.until(peers[0].dispatch("outer", ""));
  expect(() => answer.text()).toThrow("the job is done, but its result can't be sent");
  expect(runs).toBe(1);
});

test("a cancelled job leaves the queue or, if running, is aborted and keeps its slot until it ends", async () => {
  const { world, peers } = await peersOf(2);
  const jobs: Job[] = [];
  const gate = Promise.withResolvers();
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

test("the job queue is bounded, and closing the peer rejects the queued jobs", async () => {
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

test.each([
  ["dispatcher", 10_000, 5_000],
  ["dispatcher", 10_000, 15_000],
  ["dispatcher", 50_000, 5_000],
  ["worker", 40_000, 5_000],
  ["worker", 40_000, 45_000],
])("a pause of the %s for %i ms neither aborts nor repeats a job of %i ms", async (who, pauseMs, jobMs) => {
  const { world, peers } = await peersOf(3);
  const jobs: Job[] = [];
  peers[1].work("t", (job) => {
    jobs.push(job);
    return world.sleep(jobMs, world.members[1]).then(() => (job.signal.aborted ? "half" : "whole"));
  });
  const dead = peers[2].once("dead");
  const result = peers[0].dispatch("t", "", { attempts: who === "worker" ? 2 : 1 });
  await world.until(world.sleep(500));
  await pause(world, who === "worker" ? 1 : 0, pauseMs);
  expect(await stateOf(dead)).not.toBe("pending");
  expect([(await world.until(result)).text(), jobs.length]).toEqual(["whole", 1]);
});

test("the result of a worker that was declared dead counts, and the second attempt is aborted", async () => {
  const { world, peers } = await peersOf(4);
  const runs: { place: number; job: Job }[] = [];
  for (const place of [1, 2]) {
    peers[place]!.work("t", (job) => {
      runs.push({ place, job });
      return job.attempt === 1 ? world.sleep(1_000, world.members[place]).then(() => "first") : new Promise(() => {});
    });
  }
  const result = peers[0].dispatch("t");
  await world.until(world.sleep(500));
  await pause(world, runs[0]!.place, 40_000);
  expect((await world.until(result)).text()).toBe("first");
  await world.run(100);
  expect(runs.map(({ job }) => job.signal.aborted)).toEqual([false, true]);
});

test.each([
  ["killed", 0, 2_000],
  ["frozen", 60_000, 70_000],
])("the signal of a job fires when its dispatcher is %s", async (how, fromMs, toMs) => {
  const { world, peers } = await peersOf(3);
  const aborted = Promise.withResolvers();
  peers[1].work("t", ({ signal }) => new Promise(() => signal.addEventListener("abort", () => aborted.resolve())));
  void codeOf(peers[0].dispatch("t"));
  await world.run(500);
  if (how === "killed") world.members[0]!.crash();
  else world.members[0]!.process.freeze();
  await world.run(fromMs);
  expect(await stateOf(aborted.promise)).toBe("pending");
  await world.run(toMs - fromMs);
  expect(await stateOf(aborted.promise)).toBeUndefined();
});

test("a frozen dispatcher with a backlog does not keep a worker idle", async () => {
  const { world, peers } = await peersOf(3);
  peers[2].work("t", () => world.sleep(50));
  for (let i = 0; i < 20; i++) void codeOf(peers[0].dispatch("t"));
  await world.run(200);
  world.members[0]!.process.freeze();
  const start = world.network.now;
  await world.until(Promise.all(Array.from({ length: 10 }, () => peers[1].dispatch("t"))));
  // Its one credit holds the slot for 500 ms, and each job takes 50 ms and a round trip.
  expect(world.network.now - start).toBeLessThan(500 + 12 * 60);
});

test("a burst spreads over free workers, although the first has capacity for all of it", async () => {
  const { world, peers } = await peersOf(4);
  for (const peer of peers.slice(1)) peer.work("t", () => world.sleep(500), { concurrency: 100 });
  await world.until(peers[0].ask("links"));
  const answers = await world.until(Promise.all(Array.from({ length: 12 }, () => peers[0].dispatch("t"))));
  const shares = peers.slice(1).map(({ id }) => answers.filter(({ peer }) => peer.id === id).length);
  expect(shares).toEqual([4, 4, 4]);
});

test.each([2, 5])("a job that crashes its workers fails alone, with %i attempts for all", async (attempts) => {
  const { world, peers } = await peersOf(4);
  let crashes = 0;
  const serve = (place: number) => {
    const member = world.members[place]!;
    const work = async (job: Job) => {
      await world.sleep(job.text() === "poison" ? 100 : 700);
      if (job.text() !== "poison") return;
      crashes++;
      member.crash();
      void world.sleep(500).then(() => world.start(place) && serve(place));
    };
    member.peer.work("t", work, { concurrency: 4 });
  };
  for (const place of [2, 3]) serve(place);
  const names = Array.from({ length: 30 }, (_, i) => (i === 9 ? "poison" : "healthy"));
  const outcomes = names.map((name, i) => codeOf(peers[i % 2]!.dispatch("t", name, { attempts })));
  expect(await world.until(Promise.all(outcomes))).toEqual(
    names.map((one) => (one === "poison" ? "gone" : "resolved")),
  );
  expect(crashes).toBe(attempts);
});

test("a job does not lose an attempt when another job crashes its worker", async () => {
  const { world, peers } = await peersOf(3);
  peers[1].work("t", () => new Promise(() => {}), { concurrency: 2 });
  const result = peers[0].dispatch("t", "", { attempts: 2 });
  await world.run(500);
  peers[2].work("t", ({ attempt }) => (attempt === 2 ? Promise.reject(new Error("once")) : `${attempt}`));
  world.members[1]!.crash();
  expect((await world.until(result)).text()).toBe("3");
});

test("an isolated job waits ten seconds at most for a job that never ends", async () => {
  const { world, peers } = await peersOf(3);
  peers[2].work("t", (job) => (job.text() === "endless" ? new Promise(() => {}) : ""), { concurrency: 2 });
  void codeOf(peers[0].dispatch("t", "endless"));
  await world.run(500);
  peers[1].work("t", () => new Promise(() => {}));
  await world.run(500);
  const result = peers[0].dispatch("t", "", { attempts: 2 });
  await world.run(500);
  world.members[1]!.crash();
  await world.run(9_000);
  expect(await stateOf(result)).toBe("pending");
  await world.run(3_000);
  expect(await stateOf(codeOf(result))).toBe("resolved");
});

test("jobs emit one event if their topic has no worker, and none if its worker is just busy", async () => {
  const { world, peers } = await peersOf(2);
  const events: unknown[] = [];
  peers[0].on("no-worker", (event) => events.push(event));
  peers[1].work("mail", () => new Promise(() => {}));
  for (const topic of ["mail", "mail", "mial", "mial"]) void codeOf(peers[0].dispatch(topic));
  void codeOf(peers[0].dispatch("brief", "", { timeoutMs: 1_000 }));
  await world.run(4_000);
  expect(events).toEqual([]);
  await world.run(20_000);
  expect(events).toMatchObject([{ topic: "mial", waitingJobs: 2 }]);
});
