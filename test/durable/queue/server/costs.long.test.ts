/** What a call costs in requests, in waits for disks, and in memory. */

import { expect, onTestFinished, test, vi } from "vitest";
import { heapBudget } from "../../../../src/durable/queue/client/heap-budget.ts";
import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { Group } from "../../../../src/durable/queue/group/group.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { DirectoryWorld } from "../support/directory-world.ts";
import { hooksOf, numbers, queueWorld } from "../support/world.ts";

test.each([0, 2_600, 100_000])("pending adds of %i bytes to several queues stay within the heap", async (bytes) => {
  const { network, client } = await queueWorld();
  const queues = [client, await openQueue(network.peers[0]!, "other")];
  const heapBytes = 2_000_000;
  const before = heapBudget.heapBytes;
  heapBudget.heapBytes = heapBytes;
  onTestFinished(() => void Object.assign(heapBudget, { heapBytes: before }));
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
  /** The requests and the time of `run`, divided by `count`. */
  async function costsOf(count: number, run: () => Promise<unknown>) {
    const { mock } = vi.spyOn(Group.prototype, "call");
    const startedAt = world.now;
    await world.until(run());
    const sent = (op: string) => mock.calls.filter(([, request]) => request.op === op).length / count;
    return { commands: sent("commands"), ms: (world.now - startedAt) / count };
  }
  return { world, processes, queues, work, fill, costsOf };
}

test.each([1, 3])("an add on %i machines takes one request", async (machines) => {
  const { queues, fill, costsOf } = await claimingWorld(machines);
  await fill(1);
  const costs = await costsOf(30, async () => {
    for (const one of numbers(30)) await queues[0].add(one);
  });
  expect(costs.commands).toBe(1);
});

// A round trip takes 2 ms, and a write to a second disk 3 ms.
test.each([1, 3])("a claimed job on %i machines takes one round trip", async (machines) => {
  const { world, queues, work, fill, costsOf } = await claimingWorld(machines);
  await world.until(queues[0].listen(() => {}));
  await fill(200);
  const { commands, ms } = await costsOf(60, () => work(60));
  expect(commands).toBeLessThanOrEqual(1.1);
  expect(ms).toBeLessThanOrEqual(5.5);
});

test("a worker does not wait for its own slow disk", async () => {
  const { world, work, fill, costsOf } = await claimingWorld(3);
  await fill(10);
  world.setDiskMs(2_000, 2);
  const costs = await costsOf(1, () => work(10));
  expect(costs).toMatchObject({ commands: 11 });
  expect(costs.ms).toBeLessThan(200);
});

test("a worker gets no job until a second disk has its claim", async () => {
  const { world, work, fill, costsOf } = await claimingWorld(3);
  await fill(1);
  for (const directory of [1, 2]) world.setDiskMs(500, directory);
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
