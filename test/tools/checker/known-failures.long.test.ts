/**
 * The failures that `docs/internals/tests.md` lists, each in a scenario that needs no lucky seed. A test here expects
 * the failure. If it fails because the product has improved, make it a regression test, and shorten that list.
 */
import { expect, test } from "vitest";
import { localQueues, openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { simulatePeers } from "../../../tools/checker/common/virtual-cluster.ts";
import { simulateStore } from "../../../tools/checker/keys/simulate.ts";
import { play } from "../../../tools/checker/stories/play.ts";
import { virtualWorld } from "../../integrations/bullmq/virtual-world.ts";

// The stalled caller had no connection for the goodbye, and no other peer was left to tell it.
test("a request fails with gone if its caller has stalled through the only responder's drain", async () => {
  const { violations } = await simulatePeers({
    randomSeed: 1,
    latencyMaxMs: 10,
    seeds: 0,
    contacts: 2,
    slots: [{ concurrency: 0, maxPauseMs: 20_000 }, { concurrency: 4 }],
    steps: [
      { atMs: 6_000, slot: 0, do: "freeze", forMs: 15_000 },
      { atMs: 14_000, slot: 1, do: "drain", downMs: 300 },
      { atMs: 15_000, slot: 0, do: "calls", stages: [[{ kind: "request" }]] },
    ],
  });
  expect(violations).toMatchObject([{ promise: "result or stated error", message: expect.stringContaining("gone") }]);
});

// The new processes wait for the frozen one to tell them which members there are.
test("a takeover takes seconds if the only process that a directory's new ones can join is frozen", async () => {
  const { violations } = await simulateStore({
    randomSeed: 1,
    latencyMaxMs: 2,
    pipeLatencyMaxMs: 0,
    seeds: 0,
    contacts: 0,
    directories: [1],
    slots: [0, 0, 38_777].map((startMs) => ({ directory: 0, concurrency: 0, startMs })),
    store: "keys",
    steps: [
      { atMs: 14_403, slot: 0, do: "crash", downMs: 0 },
      { atMs: 22_420, slot: 0, do: "freeze", forMs: 80_000 },
      { atMs: 37_976, slot: 1, do: "crash", downMs: 50 },
      { atMs: 42_000, slot: 2, do: "calls", stages: [[{ kind: "get", key: "a" }]] },
    ],
  });
  expect(violations).toMatchObject([{ promise: "prompt takeover" }]);
});

// With `copies: 1`, each replica is a quorum. To rule that out, every new queue would have to wait for all peers.
test("two factories with copies: 1 that create a queue at the same moment read only their own jobs at first", async () => {
  const { start, until, network } = await virtualWorld();
  const [one, other] = [await start({ store: true, copies: 1 }), await start({ store: true, copies: 1 })];
  await network.advance(3_000);
  await until(one.queue("new").add("job", 0));
  const queue = other.queue("new");
  expect(await until(queue.count())).toBe(0);
  await network.advance(100);
  expect(await until(queue.count())).toBe(1);
});

const directories = { storage: "directory", hasLastingDisks: true, processesPerMachine: 1, isLazy: false };
const start = (process: string) => ({ do: "start", process, service: process.split("-")[0], machine: process });
const stop = (process: string) => ({ do: "stop", processes: [process] });
const wait = (forMs: number) => ({ do: "wait", forMs });
const check = (process: string) => ({ do: "check", process, queue: "mail" });

// Passing the votes on keeps a deployment of two machines running, also one that has had a third.
test("machines that close their workers more than ten minutes apart need the one that stopped last", async () => {
  const services = [
    { ...directories, name: "shop", isNamed: false, api: "bullmq", shutdown: "exit", queues: ["mail"] },
  ];
  const shutdown = [stop("shop-1"), wait(660_000), stop("shop-2"), wait(300), stop("shop-3")];
  const chapters = [
    { title: "start", actions: [...["shop-1", "shop-2", "shop-3"].map(start), wait(20_000), check("shop-1")] },
    {
      title: "stop and start",
      actions: [...shutdown, start("shop-1"), start("shop-2"), wait(20_000), check("shop-1")],
    },
  ];
  const library = { createTestNetwork, openQueue, recoverQueue, localQueues, createBackendFactory };
  const { fault, recoveries } = await play({ randomSeed: 1, isOneMachine: false, services, chapters }, library);
  expect([fault, recoveries]).toEqual([undefined, [1]]);
});
