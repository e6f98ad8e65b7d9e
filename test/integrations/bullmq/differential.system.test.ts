/** BullMQ behaves on Hearsay as it does on a real Redis. */
import { once } from "node:events";
import { describe, expect, test } from "vitest";
import { hasRedisServer, startRedisServer } from "../redis/redis-server.ts";
import { testRandomCalls } from "./random-calls.ts";
import { bullOn, bullPeers } from "./world.ts";

/** Programs whose calls overlap, so that only their outcome can be compared. */
const programs: Record<string, (bull: ReturnType<typeof bullOn>) => Promise<unknown>> = {
  async "a result just below the limit arrives whole"({ queue, worker, events }) {
    let runs = 0;
    const listener = events();
    await listener.waitUntilReady();
    worker(async () => `${++runs}`.repeat(1_000_000));
    const job = await queue().add("report", 0, { attempts: 3 });
    const { length } = await job.waitUntilFinished(listener);
    return [runs, length, await job.getState()];
  },
  async "a listing misses no job while a worker runs"({ queue: open, worker }) {
    const queue = open();
    await queue.addBulk(Array.from({ length: 9_000 }, (_, data) => ({ name: "send", data })));
    const running = worker(async () => {}, { concurrency: 4 });
    await once(running, "completed");
    const listed = new Set(await queue.getRanges(["waiting"], 0, -1));
    await running.close();
    const left = await queue.getRanges(["waiting"], 0, -1);
    return [left.length > 4_096, left.filter((id) => !listed.has(id))];
  },
  async "unawaited calls take effect in order"({ queue: open, worker, events }) {
    const [queue, listener] = [open(), events()];
    await listener.waitUntilReady();
    await Promise.all([queue.upsertJobScheduler("s", { pattern: "0 0 1 1 *" }), queue.removeJobScheduler("s")]);
    worker(async (job) => {
      for (let row = 1; row <= 1_000; row++) void Promise.all([job.updateProgress(row), job.log(`row ${row}`)]);
    });
    const job = await queue.add("import", 0);
    await job.waitUntilFinished(listener);
    return [
      await queue.getJobSchedulersCount(),
      (await queue.getJob(job.id!))!.progress,
      await queue.getJobLogs(job.id!),
    ];
  },
};

describe.runIf(hasRedisServer)("BullMQ", () => {
  test.each(Object.entries(programs))("on Hearsay as on Redis, %s", async (_what, program) => {
    const redis = bullOn(undefined, { host: "127.0.0.1", port: (await startRedisServer()).port });
    const [client, replica] = await bullPeers({}, { store: true }, { store: true });
    await replica.queue().waitUntilReady();
    expect(await program(client)).toEqual(await program(redis));
    expect(client.errors).toEqual([]);
  });
});

testRandomCalls(1, 8);
