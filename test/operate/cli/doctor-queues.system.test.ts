/** What `hearsay doctor` says about durable queues. */
import { expect, onTestFinished, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { HeapShare } from "../../../src/durable/queue/model/heap-share.ts";
import { numbers, scheduleOf } from "../../durable/queue/support/world.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

test("doctor names each queue in trouble with its remedy, and counts the healthy ones", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const open = (name: string, more = {}) => openQueue(peer, name, { store: true, copies: 1, ...more });
  await open("healthy");
  await open("alone", { copies: 2 });
  await (await open("full", { maxJobs: 1 })).add("later", { delayMs: 3_600_000 });
  await (await open("on hold")).pause();
  await (await open("slip")).add("due");
  peer.work("slip", () => {});
  const doctor = new Workshop().run(["doctor", "--json", "--timeout", "30s", "--peer", peer.address]);
  expect(await doctor.exit()).toBe(1);
  expect(doctor.events().filter(({ check }) => check === "queues")).toMatchObject([
    { status: "problem", cause: "missing-copies", text: expect.stringContaining('"alone" has only 1 of the 2') },
    { status: "warning", cause: "nearly-full", text: expect.stringContaining('"full" is full') },
    { status: "warning", cause: "paused", remedy: expect.stringContaining("hearsay queue resume 'on hold'") },
    { status: "problem", cause: "no-worker", remedy: expect.stringContaining("instead of peer.work()") },
    { status: "ok", text: "1 of 5 queues can accept and run jobs" },
  ]);
});

test("doctor reports a heap once if several queues fill it together", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" }, dataDir: tempFolder(), insecure: true });
  const queues = await Promise.all(numbers(3).map((name) => openQueue(peer, name)));
  const heap = HeapShare.of(scheduleOf(peer));
  const { heapBytes } = heap;
  onTestFinished(() => void Object.assign(heap, { heapBytes }));
  heap.heapBytes = 5_000_000;
  for (const queue of queues) await queue.add("x".repeat(0.3 * heap.ownBytes), { delayMs: 3_600_000 });
  const doctor = new Workshop().run(["doctor", "--json", "--timeout", "30s", "--peer", peer.address, "--insecure"]);
  expect(await doctor.exit()).toBe(0);
  expect(doctor.events().filter(({ check }) => check === "queues")).toMatchObject([
    { status: "warning", cause: "nearly-full", text: expect.stringContaining("shares its capacity") },
  ]);
});
