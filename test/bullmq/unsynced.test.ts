/**
 * With one copy, claims and completions wait only for the write to the file. All other calls also wait for the sync.
 */
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { sleep, TestDisk } from "../queue/support/world.js";
import { jobsOf, virtualWorld } from "./virtual-world.js";
import { alone } from "./world.js";

const syncMs = 20;

/** A disk with a page cache. */
class CachedDisk extends TestDisk {
  synced = Buffer.alloc(0);
  wasEmpty = false;
  peek = async () => undefined;
  isHeld = () => true;
  isFree = () => true;

  write(bytes: Uint8Array) {
    if (this.isFull) throw Object.assign(new Error("no space"), { code: "ENOSPC" });
    this.content = Buffer.concat([this.content, bytes]);
  }
  async sync() {
    const { content } = this;
    await this.stall();
    this.synced = content;
  }
  override async replace(chunks: AsyncIterable<Uint8Array>) {
    await super.replace(chunks);
    this.synced = this.content;
  }
}

async function world() {
  const { network, until, start } = await virtualWorld();
  async function startOn(content: Buffer) {
    const disk = Object.assign(new CachedDisk(), { content });
    const store = await start(alone);
    await until(openQueue(store.peer, "bull:mail", { copies: 1, file: disk }));
    disk.stall = () => sleep(store.peer, syncMs);
    return { ...store, disk };
  }
  const store = await startOn(Buffer.alloc(0));
  const [queue, worker] = [store.queue(), store.worker()];
  await until(queue.addBulk(jobsOf(3)));
  /** Crashes the store, and returns the counts after a restart. A power loss keeps only what was synced. */
  async function countsAfter(fault: "crash" | "power loss") {
    const content = fault === "crash" ? store.disk.content : store.disk.synced;
    network.crash(store.peer);
    return until((await startOn(content)).queue().getJobCounts("completed", "failed"));
  }
  return { network, until, store, queue, ...worker, countsAfter };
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

test("jobs complete while the disk is full, and reach the file once the disk has space", async () => {
  const { network, store, run, countsAfter } = await world();
  await run(1, "completed");
  store.disk.isFull = true;
  await run(2, "completed");
  store.disk.isFull = false;
  await network.advance(15_000);
  expect(store.warnings.map(({ message }) => message)).toEqual([
    expect.stringContaining("cannot write"),
    expect.stringContaining("can be written again"),
  ]);
  expect(await countsAfter("power loss")).toEqual({ completed: 3, failed: 0 });
});
