/**
 * Every kind of work that a peer can have open, against a drain. The rows follow the table in docs/operate/shutdown.md.
 * The handlers of adapters need real time, and have their table in test/integrations/adapters/drain.system.test.ts.
 */
import { Queue as BullQueue, Worker as BullWorker } from "bullmq";
import { describe, expect, test } from "vitest";
import type { Keys } from "../../../../src/durable/keys/index.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { openShards } from "../../../../src/durable/shards/index.ts";
import type { Peer, TestNetworkOptions } from "../../../../src/index.ts";
import { createBackendFactory } from "../../../../src/integrations/bullmq/index.ts";
import { deployment } from "../../../durable/keys/support.ts";
import { sleep } from "../../../durable/queue/support/world.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { peerWithWarnings } from "../membership/warnings.ts";

/** Longer than a lock's lease, and than any wait of a drain that is not for running work. */
const workMs = 9_000;

interface Scene {
  /** The peer that drains. */
  readonly own: Peer;
  /** A peer that stays. It is `own` in a deployment of one process. */
  readonly other: Peer;
  readonly keys: Keys;
  /** The application's work. The drain starts when it has begun, and at its end it still uses the peer. */
  work(): Promise<undefined>;
}

const ignore = (): void => {};
const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

/** Each starts `work` in one way. Its promise must not reject. */
const runningWork: Record<string, (scene: Scene) => unknown> = {
  async "a responder"({ own, other, work }) {
    own.answer("task", work);
    await other.request("task", "", { timeoutMs: 60_000 });
  },
  "a responder whose caller has given up"({ own, other, work }) {
    own.answer("task", work);
    other.request("task", "", { timeoutMs: 1_000 }).catch(ignore);
  },
  async "a responder's stream"({ own, other, work }) {
    own.answer("task", async function* () {
      yield "first";
      await work();
      yield "last";
    });
    const pieces = await Array.fromAsync(other.requestStream("task", "", { timeoutMs: 60_000 }), (one) => one.text());
    expect(pieces).toEqual(["first", "last"]);
  },
  async "a worker of dispatch"({ own, other, work }) {
    own.work("task", work);
    await other.dispatch("task");
  },
  async "a handler of listen"({ own, other, work }) {
    await own.listen("task", work).ready();
    await other.publish("task", "");
  },
  async "a handler of a direct message"({ own, other, work }) {
    await own.listen("task", work).ready();
    await other.send(own.id, "task", "");
  },
  "a listener of an event"({ own, work }) {
    own.on("handler-error", work);
    own.answer("fault", () => Promise.reject(new Error("planned")));
    own.request("fault").catch(ignore);
  },
  "a listener of follow"({ own, work }) {
    let isFirst = true;
    own.follow("key", async () => {
      if (!isFirst) return;
      isFirst = false;
      await work();
    });
  },
  "an elected task"({ own, work }) {
    own.elect("task", work);
  },
  async "a call of a shard"({ own, other, work }) {
    openShards(own, "rooms", { count: 1 }).host(() => ({ answer: work }));
    await openShards(other, "rooms", { count: 1 }).request("room", "", { timeoutMs: 60_000 });
  },
  async "a handler of serve"({ own, other, work }) {
    openShards(own, "rooms", { count: 1 }).serve(async (call) => {
      await work();
      call.state = "done";
    });
    await openShards(other, "rooms", { count: 1 }).request("room", "", { timeoutMs: 60_000 });
  },
  async "a function of whenStored"({ own, other, work }) {
    openShards(own, "rooms", { count: 1 }).serve((call) => {
      call.state = "done";
      call.whenStored(work);
    });
    await openShards(other, "rooms", { count: 1 }).request("room");
  },
  async "a queue's job"({ own, work }) {
    const queue = await openQueue(own, "jobs");
    queue.work(work);
    await queue.add("job");
  },
  async "a job of BullMQ"({ own, work }) {
    const [options, backend] = [{ connection: {} }, createBackendFactory(own)];
    const queue = new BullQueue("jobs", options, backend);
    const worker = new BullWorker("jobs", work, options, backend);
    atEnd(() => Promise.allSettled([worker.close(true), queue.close()]));
    await queue.add("job", {});
  },
  async "the holder of a lock"({ keys, work }) {
    await using lock = await keys.lock("account");
    await work();
    expect([lock.closingSignal.aborted, lock.signal.aborted]).toEqual([true, false]);
  },
  async "the holder of a lock that awaits a job of its own worker"({ own, keys, work }) {
    const queue = await openQueue(own, "jobs");
    queue.work(() => "result");
    await using _lock = await keys.lock("account");
    await work();
    await queue.waitFor(await queue.add("job", { keepResultMs: 60_000 }));
  },
  async "the holder of a lock that calls its own responder"({ own, keys, work }) {
    own.answer("price", () => "3");
    await using _lock = await keys.lock("account");
    await work();
    expect((await own.request("price")).text()).toBe("3");
  },
  async "a responder that takes a lock during the drain"({ own, other, keys, work }) {
    own.answer("task", async () => {
      await work();
      await using lock = await keys.lock("account");
      await sleep(own, 100);
      return String([lock.closingSignal.aborted, lock.signal.aborted]);
    });
    expect((await other.request("task", "", { timeoutMs: 60_000 })).text()).toBe("true,false");
  },
};

/** Work that the drain itself starts. */
const closingWork: Record<string, (scene: Scene) => unknown> = {
  "a drain hook": ({ own, work }) => own.onDrain(work),
  "the end of an elected task": ({ own, work }) => own.elect("task", (signal) => aborted(signal).then(work)),
  async "the onClose of a shard"({ own, work }) {
    const rooms = openShards(own, "rooms", { count: 1 });
    rooms.host(() => ({ answer: () => "", onClose: work }));
    await rooms.request("room");
  },
  async "the end of a lock that is held for life"({ keys, work }) {
    const lock = await keys.lock("leader");
    void aborted(lock.closingSignal)
      .then(work)
      .then(() => lock.release());
  },
};

const layouts: [string, TestNetworkOptions, index: number][] = [
  ["a lone process", { dataDir: "a", peers: 1 }, 0],
  ["the first process of a directory", { dataDir: "a", peers: 2 }, 0],
  ["the second process of a directory", { dataDir: "a", peers: 2 }, 1],
  ["one of three directories", { dataDir: ["a", "b", "c"] }, 0],
];

describe.each(layouts)("the drain of %s", (_name, layout, index) => {
  async function setUp() {
    const world = await deployment(layout);
    const own = world.peers[index]!;
    const other = world.peers.find((peer) => peer !== own) ?? own;
    const keys = await world.open(own);
    const results = await world.until(openQueue(own, "results"));
    const begun = Promise.withResolvers<void>();
    const steps: string[] = [];
    async function work(): Promise<undefined> {
      begun.resolve();
      await sleep(own, workMs);
      await keys.set("result", 1);
      await results.add("result");
      await own.publish("result", "");
      steps.push("finished");
    }
    const drain = () => world.until(own.drain().then(() => steps.push("drained")));
    await world.network.advance(3_000);
    return { ...world, scene: { own, other, keys, work }, begun: begun.promise, steps, drain };
  }

  test.each(Object.keys(runningWork))("finishes %s", async (kind) => {
    const { scene, until, begun, steps, drain } = await setUp();
    const outcome = Promise.try(runningWork[kind]!, scene).then(() => "resolved", String);
    await until(begun);
    await drain();
    expect(steps).toEqual(["finished", "drained"]);
    expect(await until(outcome)).toBe("resolved");
  });

  test.each(Object.keys(closingWork))("waits for %s", async (kind) => {
    const { scene, until, network, steps, drain } = await setUp();
    await until(Promise.try(closingWork[kind]!, scene));
    await network.advance(10_000);
    await drain();
    expect(steps).toEqual(["finished", "drained"]);
  });

  test("completes the writes that nobody has awaited", async () => {
    const { scene, until, open, start, contentOf, drain } = await setUp();
    const { own, keys } = scene;
    const queue = await until(openQueue(own, "jobs"));
    await until(keys.set("old", 0));
    const calls = [keys.set("new", 1), keys.increment("count"), keys.delete("old"), queue.add("job")];
    own.latest("settings").set("color", "green");
    await drain();
    await until(Promise.all(calls));
    const next = start("a");
    expect(await contentOf(await open(next))).toEqual({ count: 1, new: 1 });
    expect(await until((await until(openQueue(next, "jobs"))).counts())).toMatchObject({ waiting: 1 });
    await until(next.latest("settings").ready());
    expect(next.latest("settings").get("color")?.text()).toBe("green");
  });

  test.each(["on", "follow"] as const)("does not wait for a listener of %s that awaits it", async (method) => {
    const { scene, network, until } = await setUp();
    const { own } = scene;
    const drained = Promise.withResolvers<void>();
    const listener = async () => {
      await sleep(own, 10);
      await own.drain();
      drained.resolve();
    };
    const startedAt = network.now;
    if (method === "follow") own.follow("key", listener);
    else runningWork["a listener of an event"]!({ ...scene, work: listener as Scene["work"] });
    await until(drained.promise);
    expect(network.now - startedAt).toBeLessThan(workMs);
  });
});

test("a drain that gives up on a listener resolves, and its warning names the remedy", async () => {
  const { until, network } = await deployment({ peers: 1 });
  const [own, warnings] = peerWithWarnings(network);
  own.follow("key", () => Array.fromAsync(own.latest("settings").changes()));
  await network.advance(1_000);
  await until(own.drain({ timeoutMs: 2_000 }));
  expect(warnings).toEqual([expect.stringMatching(/a listener of follow.*In a listener, don't await/)]);
});

describe("the drain of a caller", () => {
  const calls: Record<string, (own: Peer, other: Peer) => Promise<unknown>> = {
    request: (own) => own.request("task", "", { timeoutMs: 60_000 }),
    requestStream: (own) => Array.fromAsync(own.requestStream("task", "", { timeoutMs: 60_000 })),
    dispatch: (own) => own.dispatch("task"),
    "request to a shard": (own) => openShards(own, "rooms", { count: 1 }).request("room", "", { timeoutMs: 60_000 }),
    publish: (own) => own.publish("task", ""),
    send: (own, other) => own.send(other.id, "task", ""),
    enqueue: (own) => own.enqueue("task", ""),
  };

  test.each(Object.keys(calls))("completes its open %s", async (kind) => {
    const { peers, network, until } = await deployment({ dataDir: ["a", "b", "c"] });
    const [own, other] = peers as [Peer, Peer];
    let runs = 0;
    const handler = async (): Promise<string> => {
      runs++;
      await sleep(other, workMs);
      return "done";
    };
    other.answer("task", handler);
    other.work("task", handler);
    other.listen("task", handler);
    openShards(other, "rooms", { count: 1 }).host(() => ({ answer: handler }));
    await network.advance(10_000);
    await until(Promise.all([calls[kind]!(own, other), own.drain()]));
    expect(runs).toBe(1);
  });
});
