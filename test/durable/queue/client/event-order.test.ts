import { expect, test } from "vitest";
import type { AddOptions } from "../../../../src/durable/queue/index.ts";
import { numbers, queueWorld, sleep } from "../support/world.ts";

/** A queue whose `add` takes as long as an interceptor delays its ID, while its jobs start at once. */
async function slowAdds() {
  const world = await queueWorld();
  const { network, client } = world;
  await world.replica({ copies: 1, dataDir: "a" });
  const worker = await world.start();
  const log: string[] = [];
  const names = new Map<string, string>();
  await network.until(
    client.listen((event) => void log.push("id" in event ? `${event.type} ${names.get(event.id)}` : event.type)),
  );
  return {
    ...world,
    log,
    worker,
    slowDown: (ms: number) => {
      const peer = network.peers[0]!;
      peer.intercept({ sending: (call, next) => next(call.headers).then((id) => sleep(peer, ms).then(() => id)) });
    },
    add: async (name: string, options?: AddOptions) => void names.set(await client.add(name, options), name),
  };
}

test.each([20, 2_000])("the events of a job follow its add, in order, if that takes %i ms", async (ms) => {
  const { network, worker, log, slowDown, add } = await slowAdds();
  worker.work();
  await network.advance(500);
  slowDown(ms);
  await network.until(add("a"));
  await network.advance(1_000);
  expect(log).toEqual(["added a", "waiting a", "running a", "completed a", "drained"]);
});

test("the events of other jobs overtake those of a slow add", async () => {
  const { network, worker, log, slowDown, add } = await slowAdds();
  worker.work(1_000);
  await network.until(add("early"));
  await network.advance(500);
  slowDown(5_000);
  const adding = add("slow");
  await network.advance(1_000);
  expect(log).toEqual(["added early", "waiting early", "running early", "completed early"]);
  await network.until(adding);
  await network.advance(100);
  expect(log.filter((line) => line.endsWith("slow"))).toHaveLength(4);
});

test("drained does not wait for the slow add of a job that has not finished", async () => {
  const { network, worker, log, slowDown, add } = await slowAdds();
  worker.work(1_000);
  await network.until(add("early"));
  await network.advance(500);
  slowDown(5_000);
  const adding = add("slow", { delayMs: 60_000 });
  await network.advance(1_000);
  expect(log.slice(-2)).toEqual(["completed early", "drained"]);
  await network.until(adding);
});

test.each(["key", "dedupeKey"])("an add that resolves with the job of the same %s precedes its end", async (name) => {
  const { network, worker, log, slowDown, add } = await slowAdds();
  worker.work(1_000);
  await network.until(worker.queue.add("first", { [name]: "same" }));
  await network.advance(500);
  slowDown(5_000);
  await network.until(Promise.all([add("other", { delayMs: 60_000 }), add("duplicate", { [name]: "same" })]));
  await network.advance(100);
  expect(log).toContain("completed duplicate");
});

test("the events of a job whose add has timed out still arrive", async () => {
  const { network, worker, log, disk, add } = await slowAdds();
  worker.work();
  await network.advance(500);
  disk("a").volume.beforeCall = () => sleep(worker.peer, 2_000);
  await expect(network.until(add("a", { waitMs: 1_000 }))).rejects.toMatchObject({ code: "timeout" });
  await network.advance(10_000);
  expect(log).toContain("completed undefined");
});

test("the events of a job follow an add that waits for a slow disk", async () => {
  const { network, worker, log, disk, add } = await slowAdds();
  worker.work();
  disk("a").volume.beforeCall = () => sleep(worker.peer, 2_000);
  await network.until(add("a"));
  await network.advance(10_000);
  expect(log).toEqual(["added a", "waiting a", "running a", "completed a", "drained"]);
});

test("the events of several slow adds all wait for their IDs", async () => {
  const { network, worker, log, slowDown, add } = await slowAdds();
  slowDown(1_000);
  worker.work();
  await network.until(Promise.all(numbers(3).map((name) => add(name))));
  await network.advance(100);
  expect(log.filter((line) => line.startsWith("completed")).sort()).toEqual(numbers(3).map((n) => `completed ${n}`));
});
