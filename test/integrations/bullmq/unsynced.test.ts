/**
 * With one copy, claims and completions wait only for the write to the log. All other calls also wait for the sync.
 */
import { expect, test } from "vitest";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { sleep } from "../../durable/queue/support/world.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

const syncMs = 20;

async function world() {
  const { network, until, start } = await virtualWorld();
  const disk = diskOf(network, "disk");
  const startStore = () => start({ dataDir: "disk", copies: 1 });
  const store = await startStore();
  disk.volume.beforeCall = (call) => (call === "open" ? undefined : sleep(store.peer, syncMs));
  const [queue, worker] = [store.queue(), store.worker()];
  await until(queue.addBulk(jobsOf(3)));
  /** Crashes the store, and returns the counts after a restart. A power loss keeps only what was synced. */
  async function countsAfter(fault: "crash" | "power loss") {
    network.crash(store.peer);
    disk.volume.beforeCall = undefined;
    if (fault === "power loss") disk.losePower();
    return until((await startStore()).queue().getJobCounts("completed", "failed"));
  }
  return { network, until, store, disk, queue, ...worker, countsAfter };
}

test("a completion does not wait for the disk, and survives a crash", async () => {
  const { network, run, countsAfter } = await world();
  await run(1, "completed");
  const begunAt = network.now;
  await run(2, "completed");
  expect(network.now - begunAt).toBeLessThan(syncMs);
  expect(await countsAfter("crash")).toEqual({ completed: 3, failed: 0 });
});

test.each(["a read", "an add", "a failure", "a pause of 100 ms"])(
  "after %s, a power loss undoes no earlier completion",
  async (what) => {
    const { network, until, queue, run, countsAfter } = await world();
    await run(2, "completed");
    if (what === "a read") await until(queue.count());
    else if (what === "an add") await until(queue.add("job", 0));
    else if (what === "a failure") await run(1, "failed");
    else await network.advance(100);
    expect(await countsAfter("power loss")).toEqual({ completed: 2, failed: Number(what === "a failure") });
  },
);

test("jobs complete while the disk is full, and their results are stored", async () => {
  const { network, disk, run, countsAfter } = await world();
  await run(1, "completed");
  disk.fill();
  await network.advance(5_000);
  await run(2, "completed");
  await network.advance(100);
  expect(await countsAfter("power loss")).toEqual({ completed: 3, failed: 0 });
});
