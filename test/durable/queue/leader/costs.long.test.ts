/** The work per job must not grow with the size of the queue, and memory must be bounded. These tests count both. */

import { expect, onTestFinished, test, vi } from "vitest";
import { heapBudget } from "../../../../src/durable/queue/client/heap-budget.ts";
import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { Watchdog } from "../../../../src/durable/queue/file/watchdog.ts";
import { Group } from "../../../../src/durable/queue/group/group.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { jobReads } from "../../../../src/durable/queue/leader/commands/job-reads.ts";
import { Scheduler } from "../../../../src/durable/queue/leader/scheduler.ts";
import { RangeSet } from "../../../../src/durable/queue/model/range-set.ts";
import type { StateRecord } from "../../../../src/durable/queue/model/records.ts";
import { blockMax, SortedList } from "../../../../src/durable/queue/model/sorted-list.ts";
import { Store } from "../../../../src/durable/queue/model/store.ts";
import { jobOf } from "../../../../src/durable/queue/options.ts";
import { CopyPlan } from "../../../../src/durable/queue/placement/copy-plan.ts";
import { sample, seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { DirectoryWorld } from "../support/directory-world.ts";
import { hooksOf, numbers, queueWorld, sleep } from "../support/world.ts";

seededRuns("a sorted list of several blocks keeps its order through any changes", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const all = Array.from({ length: 5 * blockMax }, (_, index) => index);
  const list = new SortedList<number>((one, other) => one - other);
  for (const number of sample(random, all, all.length)) list.add(number);
  const isKept = (number: number) => number % 3 === 0 && (number < blockMax || number > 3 * blockMax);
  for (const number of sample(random, all, all.length)) if (!isKept(number)) list.delete(number);
  const kept = all.filter(isKept);
  expect([[...list], list.size, list.last]).toEqual([kept, kept.length, kept.at(-1)]);
  for (const least of [0, 100, 2 * blockMax, all.length]) {
    expect([...list.from((number) => number >= least)]).toEqual(kept.filter((number) => number >= least));
    expect(list.find((number) => number >= least)).toBe(kept.find((number) => number >= least));
  }
});

test("completing the lower of two priorities moves a bounded number of ranges per job", () => {
  const jobs = 40_000;
  const done = new RangeSet();
  const { splice } = Array.prototype;
  let movedMax = 0;
  onTestFinished(() => void Object.assign(Array.prototype, { splice }));
  Array.prototype.splice = function (this: unknown[], ...args: Parameters<typeof splice>) {
    movedMax = Math.max(movedMax, this.length - args[0]);
    return splice.apply(this, args);
  };
  for (const first of [1, 2]) for (let seq = first; seq <= jobs; seq += 2) done.add(seq, seq);
  expect(done.bounds).toEqual([1, jobs]);
  expect(movedMax).toBeLessThanOrEqual(blockMax);
});

test("a page of failed jobs reads hardly more jobs than it returns", () => {
  const store = new Store();
  const job = jobOf("p", "", {}, 100);
  let reads = 0;
  for (let seq = 1; seq <= 20_000; seq++) {
    store.apply({ ...job, seq });
    const state = { type: "state", producer: "p", seq, version: 1, attempts: 1, crashes: 0, detail: "" } as const;
    store.apply({
      ...state,
      phase: "failed",
      get at() {
        reads++;
        return -seq;
      },
    });
  }
  const commands = jobReads({ term: { copy: { store, now: 0 }, group: { pageBytes: 25_600 } } } as never);
  reads = 0;
  const { records = [], value } = commands.failed({ cursor: { producer: "p", seq: 10_001, at: -10_001, until: 0 } });
  expect(reads).toBeLessThan(200);
  const seqs = (records as StateRecord[]).filter(({ type }) => type === "state").map(({ seq }) => seq);
  expect([seqs, value.cursor !== undefined]).toEqual([Array.from({ length: 100 }, (_, index) => 10_000 - index), true]);
});

test("the oldest waiting job is found without reading every job, whatever its priority", () => {
  const store = new Store();
  const job = jobOf("p", "", {}, 100);
  let reads = 0;
  for (let seq = 1; seq <= 30_000; seq++) {
    store.apply({
      ...job,
      seq,
      priority: seq % 3,
      addedAt: seq,
      get dueAt() {
        reads++;
        return seq;
      },
    });
  }
  reads = 0;
  expect(store.index.oldestDueAt).toBe(1);
  expect(reads).toBeLessThan(3 * blockMax);
});

test.each([0, 2_600, 100_000])("pending adds of %i bytes to several queues stay within the heap", async (bytes) => {
  const { network, client } = await queueWorld();
  const queues = [client, await openQueue(network.peers[0]!, "other")];
  const heapBytes = 2_000_000;
  heapBudget.setHeap({ heapBytes, usedBytes: 0, maxBytes: 0 });
  onTestFinished(() => heapBudget.setHeap(undefined));
  const payload = Buffer.alloc(bytes);
  async function acceptedCalls(): Promise<number> {
    const calls = numbers(500).flatMap(() => queues.map((queue) => queue.add(payload).catch(({ code }) => code)));
    const codes = await network.until(Promise.all(calls));
    expect(new Set(codes)).toEqual(new Set(["timeout", "busy"]));
    return codes.filter((code) => code === "timeout").length;
  }
  const accepted = await acceptedCalls();
  expect(accepted * (3_100 + bytes)).toBeLessThan(heapBytes / 2);
  expect(await acceptedCalls()).toBe(accepted);
});

/** A queue whose first process leads, and whose last one claims jobs one at a time, as BullMQ's workers do. */
async function claimingWorld(machines: number) {
  const world = new DirectoryWorld(machines);
  const processes = [];
  const queues = [];
  for (let index = 0; index < Math.max(2, machines); index++) {
    processes.push(await world.start(index % machines));
    queues.push(await processes[index].open());
    await world.advance(1_000);
  }
  const { peer } = processes.at(-1);
  const endpoint = Endpoint.acquire(peer, hooksOf(peer), "mail");
  const { claims } = endpoint.worker;
  const claim = () =>
    claims.claim(world, { token: "t", claimer: "", leaseMs: 30_000, at: 0, maxCrashes: 1 }, () => true);
  async function work(count: number) {
    let { job } = await claim();
    for (let done = 0; done < count; done++) {
      const id = `${job.record.producer}.${job.record.seq}`;
      [, { job }] = await Promise.all([claims.finish(id, "t", { to: "completed", at: 0, keep: {} }, {}), claim()]);
    }
  }
  await world.until(claim());
  const fill = async (count: number) => {
    await world.until(Promise.all(numbers(count).map((one) => queues[0].add(one))));
    await world.advance(500);
  };
  onTestFinished(() => void vi.restoreAllMocks());
  /** The calls of each kind during `run`, divided by `count`. */
  async function costsOf(count: number, run: () => Promise<unknown>) {
    const [runs, plans, appends, syncs, calls] = [
      vi.spyOn(Scheduler.prototype, "run"),
      vi.spyOn(CopyPlan.prototype, "update"),
      vi.spyOn(Watchdog.prototype, "append"),
      vi.spyOn(Watchdog.prototype, "sync"),
      vi.spyOn(Group.prototype, "call"),
    ].map(({ mock }) => mock);
    const startedAt = world.now;
    await world.until(run());
    const sent = (op: string) => calls.calls.filter(([, request]) => request.op === op).length / count;
    return {
      runs: runs.calls.length / count,
      plans: plans.calls.length / count,
      syncs: (appends.calls.length + syncs.calls.length) / count,
      commands: sent("commands"),
      appends: sent("append"),
      events: sent("events"),
      confirms: sent("confirm"),
      sessions: sent("attach"),
      ms: (world.now - startedAt) / count,
    };
  }
  return { world, processes, queues, work, fill, costsOf };
}

test.each([1, 3])("an add on %i machines runs the scheduler once, and plans no copies", async (machines) => {
  const { queues, fill, costsOf } = await claimingWorld(machines);
  await fill(1);
  const costs = await costsOf(30, async () => {
    for (const one of numbers(30)) await queues[0].add(one);
  });
  expect(costs).toMatchObject({ runs: 1, plans: 0, commands: 1 });
});

// A round trip takes 2 ms and a write 3 ms. A virtual disk has no unsynced writes: see test/integrations/bullmq/unsynced.test.ts.
test.each([
  [1, { appends: 0, syncs: 1.1 }],
  [3, { appends: 1.2, syncs: 2.3 }],
])("a claimed job on %i machines takes one round trip and one run of the scheduler", async (machines, limits) => {
  const { world, queues, work, fill, costsOf } = await claimingWorld(machines);
  await world.until(queues[0].listen(() => {}));
  await fill(200);
  const costs = await costsOf(60, () => work(60));
  for (const [name, limit] of Object.entries({
    runs: 1.1,
    commands: 1.1,
    plans: 0,
    confirms: 0,
    events: 0.2,
    ms: 5.5,
    ...limits,
  }))
    expect(costs[name], name).toBeLessThanOrEqual(limit);
});

/** Slows down each write of a process's replica. */
function slowDown({ peer }, forMs: number) {
  const { storage } = Endpoint.acquire(peer, hooksOf(peer), "mail").slot.replica.settings;
  const append = storage.append.bind(storage);
  storage.append = (bytes) => sleep(peer, forMs).then(() => append(bytes));
}

test("a worker with a slow disk waits for it once, and keeps its claims", async () => {
  const { processes, work, fill, costsOf } = await claimingWorld(3);
  await fill(10);
  slowDown(processes[2], 2_000);
  const costs = await costsOf(1, () => work(10));
  expect(costs).toMatchObject({ commands: 11, confirms: 1, sessions: 0 });
  expect(costs.ms).toBeLessThan(200);
});

test("a worker gets no job until a second disk has its claim", async () => {
  const { processes, work, fill, costsOf } = await claimingWorld(3);
  await fill(1);
  for (const one of processes.slice(1)) slowDown(one, 500);
  expect((await costsOf(1, () => work(0))).ms).toBeGreaterThanOrEqual(500);
});

test.each([0, 2])(
  "results whose second copy is the worker's own replica survive the loss of machine %i",
  async (lost) => {
    const { world, processes, queues, work, fill } = await claimingWorld(3);
    await fill(8);
    await world.until(work(3).then(() => processes[lost].kill()));
    expect(await world.until(queues[1].count("completed"))).toBe(3);
  },
);
