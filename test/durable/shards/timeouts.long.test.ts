/** A handler that has timed out, or whose caller has given up, is told, and the calls that it waits for never start. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { openShards, type Shards } from "../../../src/durable/shards/index.ts";
import { createPeer, createTestNetwork, json, type Peer, type TestNetwork } from "../../../src/index.ts";
import { counter, keyAt, networkOf, outcomeOf, type Server, serve } from "./served.ts";

const never = (): Promise<never> => new Promise(() => {});

/** Shards whose key `busy` runs no call until `open` is called, and which record the calls that start. */
async function gated(network: TestNetwork, host: Peer) {
  const gate = Promise.withResolvers<void>();
  const started: string[] = [];
  const { rooms } = serve(host, (call) => (call.text() === "block" ? gate.promise : void started.push(call.text())), {
    timeoutMs: 100_000,
  });
  await network.until(rooms.request("other", "block", { timeoutMs: 5_000 }).catch(() => {}));
  void rooms.request("busy", "block", { timeoutMs: 100_000 }).catch(() => {});
  await network.advance(100);
  return { started, open: gate.resolve };
}

const roomsOf = (peer: Peer): Shards => openShards(peer, "rooms", { count: 12 });

/** Each starts a handler that must give up after 1 s. */
const handlers: Record<
  string,
  (network: TestNetwork, handle: (call: { signal: AbortSignal }) => Promise<never>) => unknown
> = {
  serve({ peers: [caller, host] }, handle) {
    openShards(host!, "slow", { count: 1 }).serve(handle, { timeoutMs: 1_000, onError() {} });
    return openShards(caller!, "slow", { count: 1 }).request("key");
  },
  "serve, whose caller times out"({ peers: [caller, host] }, handle) {
    openShards(host!, "slow", { count: 1 }).serve(handle, { onError() {} });
    return openShards(caller!, "slow", { count: 1 }).request("key", "", { timeoutMs: 1_000 });
  },
  "host, whose caller times out"({ peers: [caller, host] }, handle) {
    openShards(host!, "slow", { count: 1 }).host(() => ({ answer: handle }));
    return openShards(caller!, "slow", { count: 1 }).request("key", "", { timeoutMs: 1_000 });
  },
  "host, which outlasts the closing of its shard"({ peers: [caller, host] }, handle) {
    const answer = (call: { signal: AbortSignal }): Promise<never> => {
      void stop();
      return handle(call);
    };
    const stop = openShards(host!, "slow", { count: 1 }).host(() => ({ answer }), { timeoutMs: 1_000, onError() {} });
    return openShards(caller!, "slow", { count: 1 }).request("key");
  },
  "host, which does not open its shard"({ peers: [caller, host] }, handle) {
    const options = { timeoutMs: 1_000, onError() {} };
    let opens = 0;
    openShards(host!, "slow", { count: 1 }).host((_shard, context) => (opens++ === 0 ? handle(context) : {}), options);
    return openShards(caller!, "slow", { count: 1 }).request("key");
  },
  request({ peers: [caller, host] }, handle) {
    host!.answer("slow", handle);
    return caller!.request("slow", "", { timeoutMs: 1_000 });
  },
  ask({ peers: [caller, host] }, handle) {
    host!.answer("slow", handle);
    return caller!.ask("slow", "", { timeoutMs: 1_000 });
  },
  async "a stream"({ peers: [caller, host] }, handle) {
    host!.answer("slow", async function* (question) {
      yield "first";
      await handle(question);
    });
    await Array.fromAsync(caller!.requestStream("slow", "", { timeoutMs: 1_000 }));
  },
  dispatch({ peers: [caller, host] }, handle) {
    host!.work("slow", handle);
    return caller!.dispatch("slow", "", { timeoutMs: 1_000 });
  },
  async "a queue"({ peers: [, host] }, handle) {
    const queue = await openQueue(host!, "slow");
    host!.on("handler-error", () => {});
    queue.work(handle);
    await queue.add("", { timeoutMs: 1_000, attempts: 1 });
  },
};

test.each(Object.keys(handlers))("a handler of %s is told, and its waiting call never starts", async (name) => {
  const network = await networkOf("data", "data");
  const { started, open } = await gated(network, network.peers[0]!);
  const signals: AbortSignal[] = [];
  const outcomes: unknown[] = [];
  const handle = async ({ signal }: { signal: AbortSignal }): Promise<never> => {
    signals.push(signal);
    outcomes.push(await outcomeOf(roomsOf(network.peers[1]!).request("busy", "pending", { signal })));
    return never();
  };
  Promise.try(() => handlers[name]!(network, handle)).catch(() => {});
  await network.until(() => signals.length > 0);
  await network.advance(500);
  expect(signals[0]!.aborted).toBe(false);
  await network.advance(1_000);
  expect([signals[0]!.aborted, outcomes]).toEqual([true, ["aborted"]]);
  open();
  await network.until(roomsOf(network.peers[1]!).request("busy", "later"));
  expect(started).toEqual(["later"]);
});

test("the signal of serve fires with the timeout, and the key goes on in order without the hung handler", async () => {
  const network = await networkOf("data");
  const signals: AbortSignal[] = [];
  const events: unknown[] = [];
  const { rooms, peer } = serve<number>(
    network.peers[0]!,
    async (call) => {
      signals.push(call.signal);
      return call.text() === "hang" ? never() : counter(call);
    },
    { timeoutMs: 1_000 },
  );
  peer.on("handler-error", ({ error }) => events.push(error));
  await network.until(rooms.request("room"));
  const calls = ["hang", "", ""].map((payload) => outcomeOf(rooms.request("room", payload)));
  expect(await network.until(Promise.all(calls), { limitMs: 1_500 })).toEqual(["failed", 2, 3]);
  await network.advance(2_000);
  expect(signals.map(({ reason }) => reason?.code)).toEqual([undefined, "timeout", undefined, undefined]);
  expect(events).toMatchObject([{ code: "timeout" }]);
});

describe.each([1, 20, 60])("with a latency of %i ms", (latencyMs) => {
  test.each([0, 1, 15, 40, 80])("two keys that wait for each other, %i ms apart, change nothing", async (apartMs) => {
    const network = await createTestNetwork({ dataDir: ["data", "data"], latencyMs: [latencyMs, latencyMs] });
    onTestFinished(() => network.close());
    const servers: Server[] = network.peers.map((peer, index) =>
      serve<number>(peer, async (call) => {
        const { add, payee } = call.json<{ add: number; payee?: string }>();
        call.state = (call.state ?? 100) + add;
        if (payee === undefined) return json(call.state);
        await servers[index]!.sleep(500);
        return servers[index]!.rooms.request(payee, json({ add: -add }), { signal: call.signal });
      }),
    );
    await network.advance(15_000);
    const [ann, bob] = servers.map(keyAt) as [string, string];
    const change = (at: number, key: string, add: number, payee?: string): Promise<unknown> =>
      outcomeOf(servers[at]!.rooms.request(key, json({ add, payee })));
    const balances = (): Promise<unknown[]> => network.until(Promise.all([change(0, ann, 0), change(1, bob, 0)]));
    await balances();
    const first = change(0, ann, -30, bob);
    await network.advance(apartMs);
    expect(await network.until(Promise.all([first, change(1, bob, -50, ann)]))).toEqual(["failed", "failed"]);
    await network.advance(5_000);
    expect(await balances()).toEqual([100, 100]);
  });
});

// In virtual time, a turn of the event loop is as short as a microtask, so this needs a real peer.
test("a call to the same process never starts, even if its key is free right after the abort", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "hearsay-shards-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  await using peer = await createPeer({ dataDir });
  const gate = Promise.withResolvers<void>();
  const started: string[] = [];
  const { rooms } = serve(peer, (call) => (started.push(call.text()) === 1 ? gate.promise : undefined), { count: 1 });
  const blocked = rooms.request("busy", "block");
  await expect.poll(() => started).toEqual(["block"]);
  const controller = new AbortController();
  const call = outcomeOf(rooms.request("busy", "pending", { signal: controller.signal }));
  await rooms.request("other", "behind it");
  controller.abort();
  gate.resolve();
  await Promise.all([blocked, rooms.request("busy", "later")]);
  expect([await call, started]).toEqual(["aborted", ["block", "behind it", "later"]]);
});

test.each(["its key", "its shard"])(
  "a call that has timed out waiting for %s never starts, even if its cancellation is late",
  async (what) => {
    const network = await networkOf("data", "data");
    const [host, caller] = network.peers as [Peer, Peer];
    const gate = Promise.withResolvers<void>();
    const started: string[] = [];
    const answer = (call: { text(): string }) =>
      call.text() === "block" ? gate.promise : void started.push(call.text());
    if (what === "its key") serve(host, answer);
    else roomsOf(host).host(() => gate.promise.then(() => ({ answer })));
    await network.advance(3_000);
    const blocked = roomsOf(host).request("busy", "block");
    const call = outcomeOf(roomsOf(caller).request("busy", "pending", { timeoutMs: 500 }));
    await network.advance(100);
    network.partition([caller]);
    await network.advance(500);
    gate.resolve();
    await network.until(blocked);
    network.heal();
    await network.until(roomsOf(caller).request("busy", "later"));
    expect([await call, started]).toEqual(["timeout", ["later"]]);
  },
);

test.each(["before", "after"])(
  "a call that is aborted %s its shard begins to move starts at neither host",
  async (when) => {
    const network = await networkOf("data", "data", "data");
    const [first, second, caller] = network.peers as [Peer, Peer, Peer];
    const gate = Promise.withResolvers<void>();
    const started: string[] = [];
    const [leaving] = [first, second].map((peer) =>
      serve(peer, (call) => (call.text() === "block" ? gate.promise : void started.push(call.text()))),
    ) as [Server, Server];
    const rooms = roomsOf(caller);
    await network.advance(5_000);
    const key = keyAt(leaving);
    const controller = new AbortController();
    const blocked = rooms.request(key, "block");
    const call = outcomeOf(rooms.request(key, "pending", { signal: controller.signal }));
    await network.advance(100);
    if (when === "before") controller.abort();
    const stopped = leaving.stop();
    await network.advance(1_000);
    controller.abort();
    gate.resolve();
    await network.until(Promise.all([blocked, stopped, rooms.request(key, "later")]));
    expect([await call, started]).toEqual(["aborted", ["later"]]);
  },
);
