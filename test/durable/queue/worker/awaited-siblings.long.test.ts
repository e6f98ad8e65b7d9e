/** Which jobs a drain starts besides the awaited ones, and in which order. */
import { StatementSync } from "node:sqlite";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { JobWaits } from "../../../../src/durable/queue/client/job-waits.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { kept, run, shop } from "../support/shop.ts";
import { numbers, sleep } from "../support/world.ts";

/**
 * Runs one order, which adds parcels, and drains when the order calls `drain`. The parcels' worker starts only then, so
 * all jobs from before the drain are still waiting.
 */
async function drainDuring(order, { peers = 1, concurrency = 1, parcelMs = 100 } = {}) {
  const world = await shop({ peers });
  const { network, app, orders, parcels, work } = world;
  const starts: string[] = [];
  let [running, mostRunning] = [0, 0];
  let draining: Promise<void> | undefined;
  let begunAt = 0;
  async function pack(text: string): Promise<void> {
    starts.push(text);
    mostRunning = Math.max(mostRunning, ++running);
    await sleep(app, parcelMs);
    running--;
  }
  function drain(): Promise<void> {
    work(parcels, pack, concurrency);
    begunAt = network.now;
    draining = app.drain({ timeoutMs: 20_000 });
    return sleep(app, 100);
  }
  work(orders, () => order({ ...world, drain }));
  await network.until(orders.add("order"));
  await network.until(() => draining !== undefined);
  await network.until(draining!);
  expect(world.done).toContain("order");
  return { starts, mostRunning, tookMs: network.now - begunAt, warnings: world.warnings };
}

const addAll = (queue, count: number) => Promise.all(numbers(count).map((text) => queue.add(text, kept)));

describe.each([
  ["the leader", 1],
  ["a client", 2],
])("the drain of %s", (_name, peers) => {
  test("runs a handler's steps in order, although only the last is awaited", async () => {
    async function order({ parcels, drain }) {
      await drain();
      await parcels.add("create");
      await parcels.add("charge");
      await run(parcels, "send");
    }
    expect(await drainDuring(order, { peers })).toMatchObject({ starts: ["create", "charge", "send"], warnings: [] });
  });

  test.each(["before", "during"])("uses all slots for a loop over jobs that were added %s it", async (when) => {
    async function order({ parcels, drain }) {
      if (when === "during") await drain();
      const ids = await addAll(parcels, 20);
      if (when === "before") await drain();
      for (const id of ids) await parcels.waitFor(id);
    }
    const { tookMs, ...outcome } = await drainDuring(order, { peers, concurrency: 10, parcelMs: 1_500 });
    expect([outcome, tookMs < 4_000]).toEqual([{ starts: numbers(20), mostRunning: 10, warnings: [] }, true]);
  });

  test("warns once if it overtakes steps from before its start", async () => {
    async function order({ parcels, drain }) {
      await parcels.add("create");
      await drain();
      await parcels.add("charge");
      await run(parcels, "send");
    }
    expect(await drainDuring(order, { peers })).toMatchObject({
      starts: ["charge", "send"],
      warnings: [expect.stringMatching(/queue "parcels" ahead of earlier jobs.*await each step/)],
    });
  });
});

test("a loop runs its jobs concurrently behind a backlog, which stays", async () => {
  async function order({ parcels, drain }) {
    await parcels.add("backlog", kept);
    const ids = await addAll(parcels, 100);
    await drain();
    ids.push(...(await Promise.all(numbers(100).map((text) => parcels.add(`${100 + Number(text)}`, kept)))));
    for (const id of ids) await parcels.waitFor(id);
  }
  const { starts, tookMs } = await drainDuring(order, { concurrency: 20, parcelMs: 1_000 });
  expect([starts, tookMs < 11_000]).toEqual([numbers(200), true]);
});

test("a sibling that starts early does not overtake the steps before it", async () => {
  async function order({ parcels, drain }) {
    await drain();
    const first = await parcels.add("first", kept);
    await parcels.add("between");
    const second = await parcels.add("second", kept);
    await parcels.add("after");
    for (const id of [first, second]) await parcels.waitFor(id);
  }
  const outcome = await drainDuring(order, { concurrency: 4 });
  expect(outcome).toMatchObject({ starts: ["first", "between", "second"], warnings: [] });
});

test.each([false, true])("siblings start by priority (behind a backlog: %s)", async (hasBacklog) => {
  async function order({ parcels, drain }) {
    if (hasBacklog) await parcels.add("backlog");
    await drain();
    await parcels.add("low", { priority: 3 });
    const ids = [await parcels.add("middle", { ...kept, priority: 2 })];
    ids.push(await parcels.add("high", { ...kept, priority: 1 }));
    for (const id of ids) await parcels.waitFor(id);
  }
  expect((await drainDuring(order)).starts).toEqual(["high", "middle"]);
});

test("a job of another process, or one that is added after the wait began, is no sibling", async () => {
  async function order({ all, parcels, drain }) {
    await drain();
    const id = await parcels.add("awaited", kept);
    await all[0][1].add("of another process", kept);
    await Promise.all([parcels.waitFor(id), parcels.add("later", kept)]);
  }
  expect(await drainDuring(order, { peers: 2, concurrency: 3 })).toMatchObject({ starts: ["awaited"], warnings: [] });
});

test("steps keep their order if they get the numbers of refused jobs", async () => {
  async function order({ parcels, drain }) {
    await Promise.all(numbers(4).map(() => parcels.add("duplicate", { key: "k", delayMs: 60_000 })));
    await drain();
    await parcels.add("create");
    await parcels.add("charge");
    await run(parcels, "send");
  }
  expect((await drainDuring(order)).starts).toEqual(["create", "charge", "send"]);
});

test.each([0, 1_050, 2_500])("a drain goes on with the siblings if the leader crashes after %i ms", async (afterMs) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, latencyMs: [1, 2] }));
  const [app] = network.peers;
  const replicas = ["a", "b", "c"].map((dataDir) => network.addPeer({ dataDir }));
  await network.until(Promise.all(replicas.map((peer) => openQueue(peer, "parcels"))));
  const parcels = await network.until(openQueue(app, "parcels"));
  const starts: string[] = [];
  async function pack(job): Promise<void> {
    starts.push(job.text());
    await sleep(app, 1_000);
  }
  parcels.work(pack, { concurrency: 3 });
  const added = Promise.withResolvers();
  app.answer("ship", async () => {
    await sleep(app, 500);
    await parcels.add("create");
    const ids = await addAll(parcels, 14);
    added.resolve();
    for (const id of ids) await parcels.waitFor(id);
  });
  await network.advance(5_000);
  const { leader } = await network.until(parcels.status());
  const answered = app.request("ship", "", { timeoutMs: 60_000 });
  await network.advance(100);
  const begunAt = network.now;
  const draining = app.drain();
  await network.until(added.promise);
  await network.advance(afterMs);
  network.crash(replicas.find(({ id }) => id === leader));
  await network.until(Promise.all([draining, answered]));
  expect([starts, network.now - begunAt < 12_000]).toEqual([["create", ...numbers(14)], true]);
});

describe.each([
  ["at once", (parcels, ids) => Promise.all(ids.map((id) => parcels.waitFor(id)))],
  [
    "in a loop",
    async (parcels, ids) => {
      for (const id of ids) await parcels.waitFor(id);
    },
  ],
])("thousands of jobs that are awaited %s", (_name, awaitAll) => {
  /** How many waits the worker lists, and how many jobs the leader looks up, for each job. */
  async function workPerJob(count: number, hasBacklog: boolean): Promise<number> {
    let work = 0;
    const origins = Object.getOwnPropertyDescriptor(JobWaits.prototype, "origins")!.get!;
    const { get } = StatementSync.prototype;
    const spy = vi.spyOn(JobWaits.prototype, "origins", "get").mockImplementation(function (this: JobWaits) {
      const all = origins.call(this);
      work += all.length;
      return all;
    });
    // A spy would record each of the calls.
    StatementSync.prototype.get = function (...values) {
      work++;
      return get.apply(this, values);
    };
    const restore = (): void => {
      spy.mockRestore();
      StatementSync.prototype.get = get;
    };
    onTestFinished(restore);
    async function order({ parcels, drain }) {
      if (hasBacklog) await parcels.add("backlog");
      const ids = await addAll(parcels, count);
      await drain();
      await awaitAll(parcels, ids);
    }
    const { starts } = await drainDuring(order, { concurrency: 4, parcelMs: 1 });
    restore();
    expect(starts).toEqual(numbers(count));
    return work / count;
  }

  test.each([false, true])("run in order, at a constant cost each (behind a backlog: %s)", async (hasBacklog) => {
    const [few, many] = [await workPerJob(500, hasBacklog), await workPerJob(3_000, hasBacklog)];
    expect(many).toBeLessThan(1.5 * few);
  });
});
