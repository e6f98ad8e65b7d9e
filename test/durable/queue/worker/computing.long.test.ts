/** A member of a queue whose event loop is blocked must not stall the others. */
import { expect, test, vi } from "vitest";
import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import type { Peer } from "../../../../src/index.ts";
import { empty, numbers, queueWorld, scheduleOf, sleep } from "../support/world.ts";

/** Makes a process leave the leader's requests unanswered while it stays alive, as with `maxPauseMs`. */
function computeFor(peer: Peer, forMs: number): void {
  const endpoint: Endpoint = Reflect.get(peer, Symbol.for("hearsay.queues")).byName.get("mail");
  const done = sleep(peer, forMs);
  vi.spyOn(endpoint, "respond").mockImplementation(async (...args) => {
    await done;
    return Endpoint.prototype.respond.apply(endpoint, args);
  });
}

/** Adds a job each second. @returns the longest time until one had started */
async function longestWaitMs({ network, add, runs }: Awaited<ReturnType<typeof queueWorld>>, seconds: number) {
  let longestMs = 0;
  for (const name of numbers(seconds)) {
    const addedAt = network.now;
    await add([name]);
    await network.until(() => runs.includes(name));
    longestMs = Math.max(longestMs, network.now - addedAt);
    await network.advance(1_000);
  }
  return longestMs;
}

test("a worker that is blocked beyond the timeout of a call holds back only the job that it was sent", async () => {
  const world = await queueWorld();
  const { network, replica, start, add, runs, counts } = world;
  const leader = await replica({ copies: 1 });
  const slow = await start();
  slow.work(0, 10);
  await network.advance(500);
  computeFor(slow.peer, 70_000);
  await add(["sent"]);
  await add(["assigned"]);
  leader.work();
  await network.advance(2_100);
  expect(runs).toEqual(["assigned"]);
  expect(await longestWaitMs(world, 60)).toBeLessThan(100);
  await network.advance(20_000);
  expect([runs.filter((name) => name === "sent"), await counts()]).toEqual([["sent"], empty]);
});

test("a worker that is blocked from its start does not delay the jobs of other workers", async () => {
  const world = await queueWorld();
  (await world.replica({ copies: 1 })).work();
  const slow = await world.start();
  computeFor(slow.peer, 20_000);
  slow.work();
  await world.network.advance(500);
  expect(await longestWaitMs(world, 5)).toBeLessThan(100);
});

test("a follower that is blocked beyond the timeout of a call does not delay jobs", async () => {
  const world = await queueWorld();
  const replicas = [];
  for (const dataDir of ["a", "b", "c"]) replicas.push(await world.replica({ dataDir }));
  replicas[0]!.work();
  await world.add(["first"]);
  computeFor(replicas[1]!.peer, 50_000);
  expect(await longestWaitMs(world, 45)).toBeLessThan(200);
});

test("a write of one queue waits for one blocking handler of another queue, and not for a whole batch", async () => {
  const { network, add, disk } = await queueWorld();
  const peer = network.addPeer({ dataDir: "a" });
  const [queue, other] = await network.until(
    Promise.all(["mail", "other"].map((name) => openQueue(peer, name, { copies: 1 }))),
  );
  await add(numbers(8));
  await network.until(other.counts());
  // The handlers take no virtual time, so only a sync that fits into the break after one ends as early as a real one.
  disk("a").volume.beforeCall = () => sleep(peer, 5);
  let computedMs = 0;
  Object.assign(scheduleOf(peer).runner, { monotonicMs: () => network.now + computedMs });
  const order: string[] = [];
  queue.work(
    () => {
      if (order.push("handler") === 1) void other.add("a").then(() => order.push("added"));
      computedMs += 200;
    },
    { concurrency: 8 },
  );
  await network.advance(1_000);
  expect(order).toEqual(["handler", "added", ...Array(7).fill("handler")]);
});
