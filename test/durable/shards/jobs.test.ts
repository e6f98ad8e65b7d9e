/** The jobs that a handler of `serve` adds together with its state. */
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue, type Queue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import type { StatefulCall } from "../../../src/durable/shards/index.ts";
import { json } from "../../../src/index.ts";
import { listed, numbers } from "../queue/support/world.ts";
import { keyAt, networkOf, outcomeOf, serve } from "./served.ts";

async function start(handler: (call: StatefulCall<number>, queue: Queue) => unknown, options?: QueueOptions) {
  const network = await networkOf("data");
  const peer = network.peers[0]!;
  const queue = await network.until(openQueue(peer, "events", options));
  const server = serve<number>(peer, async (call) => {
    await handler(call, queue);
    return json(call.state ?? 0);
  });
  const store = await network.until(openKeys(peer, "shards/rooms"));
  return {
    network,
    ...server,
    store,
    queue,
    call: (...payloads: string[]) =>
      network.until(Promise.all(payloads.map((payload) => outcomeOf(server.rooms.request("room", payload))))),
    /** The stored state, and the payloads of the waiting jobs. */
    stored: async () => [(await network.until(store.get("room"))).value, await network.until(listed(queue, "waiting"))],
  };
}

test("jobs are stored in order with a changed, an unchanged or a deleted state, and not if the handler throws", async () => {
  const { call, stored } = await start((call, queue) => {
    call.add(queue, call.text());
    if (call.text() === "count") call.state = (call.state ?? 0) + 1;
    if (call.text() === "delete") call.state = undefined;
    if (call.text() === "throw") throw new Error("no");
  });
  for (const payload of ["read", "count", "read", "throw", "count", "delete", "count"]) await call(payload);
  expect(await call("read", "count", "throw", "read")).toEqual([1, 2, "failed", 2]);
  expect(await stored()).toEqual([2, ["read", "count", "read", "count", "delete", "count", "read", "count", "read"]]);
});

test("a call whose state another host has changed adds no job, even if it only reads", async () => {
  const { call, stored, store, network } = await start((call, queue) => call.add(queue, call.text()));
  await call("first");
  await network.until(store.set("room", 7));
  expect([await call("outdated"), await call("next")]).toEqual([["gone"], [7]]);
  expect(await stored()).toEqual([7, ["first", "next"]]);
});

test("a full queue fails the call, and the state stays", async () => {
  const { call, stored } = await start(
    (call, queue) => {
      call.state = (call.state ?? 0) + 1;
      if (call.text() !== "") call.add(queue, call.text());
    },
    { maxJobs: 1 },
  );
  expect([await call("fits"), await call("full"), await call("")]).toEqual([[1], ["busy"], [2]]);
  expect(await stored()).toEqual([2, ["fits"]]);
});

test("calls that are too large together are written in turn, and one that is too large by itself fails alone", async () => {
  const { call, stored } = await start((call, queue) => {
    const [count, bytes] = call.json<[number, number]>();
    call.state = (call.state ?? 0) + 1;
    for (const _ of numbers(count)) call.add(queue, String(call.state).padEnd(bytes));
  });
  const sizes = [
    [1, 1],
    [600, 1],
    [999, 1],
    [1_000, 1],
    [1, 600_000],
    [2, 600_000],
    [1, 600_000],
    [0, 0],
  ];
  expect(await call(...sizes.map((size) => JSON.stringify(size)))).toEqual([
    1,
    2,
    3,
    "too-large",
    4,
    "too-large",
    5,
    6,
  ]);
  const [state, payloads] = await stored();
  expect([state, (payloads as string[]).map(Number).join("")]).toEqual([6, `1${"2".repeat(600)}${"3".repeat(999)}45`]);
});

test("add throws in the handler for a bad job, and once the handler has ended", async () => {
  let ended: StatefulCall<number> | undefined;
  const { call, queue } = await start((call, queue) => {
    ended = call;
    expect(() => call.add(queue, "", { delay: 5 } as never)).toThrow("there is no option delay");
    expect(() => call.add({} as never, "")).toThrow("add needs a queue");
  });
  expect(await call("")).toEqual([0]);
  expect(() => ended!.add(queue, "")).toThrow("add was called after the handler had ended");
});

test("a room's timer fires although its host crashes right after the reply", async () => {
  const network = await networkOf("a", "b", "c");
  const fired: string[] = [];
  const servers = [];
  for (const peer of network.peers) {
    const timers = await network.until(openQueue<string>(peer, "timers"));
    timers.work((job) => void fired.push(job.text()));
    servers.push(serve(peer, (call) => call.add(timers, call.key, { delayMs: 30_000 })));
  }
  await network.advance(5_000);
  const key = keyAt(servers[0]!);
  await network.until(servers[1]!.rooms.request(key));
  network.crash(servers[0]!.peer);
  await network.advance(29_000);
  expect(fired).toEqual([]);
  await network.advance(5_000);
  expect(fired).toEqual([key]);
});
