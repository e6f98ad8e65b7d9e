/** The capacity of BullMQ's queues in memory that have no limits of their own. */
import { expect, test } from "vitest";
import { sharedMemoryOf } from "../../../../src/durable/engine/memory/shared-memory.ts";
import { jobsOf, virtualWorld } from "../../../integrations/bullmq/virtual-world.ts";
import { scheduleOf } from "../../queue/support/world.ts";

const limitBytes = 4_000_000;
const mail = "x".repeat(10_000);

async function smallProcess(options = {}) {
  const { network, until, start } = await virtualWorld();
  const { peer, queue } = await start({ store: true, copies: 1, ...options });
  const memory = sharedMemoryOf(scheduleOf(peer));
  memory.limitBytes = limitBytes;
  /** Adds jobs until the queue is full. @returns it, and the bytes that it has taken */
  async function fill(name: string) {
    const filled = queue(name);
    for (;;) {
      const error = await until(filled.addBulk(jobsOf(10, mail))).then(() => undefined, Object);
      await network.advance(100);
      if (error === undefined) continue;
      expect(error.code).toBe("busy");
      return { queue: filled, bytes: mail.length * (await until(filled.count())) };
    }
  }
  return { network, until, memory, fill };
}

test("each queue may fill only a part of what the others leave, and an obliterated one frees its part", async () => {
  const { network, until, memory, fill } = await smallProcess();
  const first = await fill("first");
  const leftBytes = limitBytes - memory.usedBytes;
  const second = await fill("second");
  expect(first.bytes / limitBytes).toBeCloseTo(3 / 8, 1);
  expect(second.bytes / leftBytes).toBeCloseTo(3 / 8, 1);
  for (const { queue } of [first, second]) await until(queue.obliterate().then(() => queue.close()));
  await network.advance(2_000);
  expect(memory.usedBytes).toBe(0);
});

test("a queue with its own maxBytes takes nothing of the shared memory", async () => {
  const { memory, fill } = await smallProcess({ maxBytes: 3_000_000 });
  expect([(await fill("mail")).bytes, memory.usedBytes]).toEqual([2_900_000, 0]);
});
