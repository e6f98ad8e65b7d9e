/** Graceful moves, and an application that fails in them. */
import { once } from "node:events";
import { describe, expect, test } from "vitest";
import { type OpenShard, openShards } from "../../../src/durable/shards/index.ts";
import { createPeer, type HearsayError } from "../../../src/index.ts";
import { type Host, loadsOf, Rooms } from "./rooms.ts";

const never = new Promise<never>(() => {});
const codesOf = ({ errors }: Host): string[] => errors.map(({ code }) => code);

describe("a graceful move", () => {
  test("finishes the running call, aborts, awaits onClose and opens in this order, while a later call waits", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const steps: string[] = [];
    const old: Host = await rooms.host({
      open(_shard, { signal }) {
        signal.addEventListener("abort", () => steps.push("aborted"));
        return {
          answer: () => old.sleep(2_000).then(() => void steps.push("answered")),
          onClose: () => old.sleep(1_000).then(() => steps.push("closed")),
        };
      },
    });
    const running = rooms.client.request("key");
    await rooms.network.advance(100);
    const drained = old.peer.drain();
    await rooms.host({ open: () => ({ answer: () => String(steps) }) });
    const [, , later] = await rooms.network.until(Promise.all([running, drained, rooms.client.request("key")]));
    expect(later.text()).toBe("answered,aborted,closed");
  });

  test("brings the same shards back to a stable name after a rolling restart", async () => {
    const rooms = await Rooms.start({ count: 12 });
    const hosts = [];
    for (const name of ["a", "b", "c"]) hosts.push(await rooms.host({ name }));
    const before = hosts.map(({ running }) => new Set(running));
    for (const [index, name] of ["a", "b", "c"].entries()) {
      await rooms.network.until(hosts[index]!.peer.drain());
      hosts[index] = await rooms.host({ name });
      expect(await rooms.countAll()).toEqual([index + 1]);
    }
    expect(hosts.map(({ running }) => running)).toEqual(before);
  });

  test("follows a withdrawal, after which the process can host again", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const [first, second] = [await rooms.host(), await rooms.host()];
    await rooms.countAll();
    await rooms.network.until(first.withdraw());
    expect(await rooms.countAll(first.shards)).toEqual([2]);
    expect(loadsOf(first, second)).toEqual([0, 4]);
    expect(loadsOf(await rooms.host({ peer: first.peer }), second)).toEqual([2, 2]);
    expect(await rooms.countAll()).toEqual([3]);
  });

  test("never overlaps two tasks that run until their signal", async () => {
    const rooms = await Rooms.start({ count: 6 });
    const consumers = [0, 0, 0, 0, 0, 0];
    let most = 0;
    const start = async (): Promise<Host> => {
      const host: Host = await rooms.host({
        async open(shard, { signal }) {
          most = Math.max(most, ++consumers[shard]!);
          await new Promise((resolve) => signal.addEventListener("abort", resolve));
          await host.sleep(300);
          consumers[shard]!--;
        },
      });
      return host;
    };
    const hosts = [await start(), await start(), await start()];
    await rooms.network.advance(20_000);
    expect(loadsOf(...hosts)).toEqual([2, 2, 2]);
    await rooms.network.until(hosts[0]!.peer.drain());
    await rooms.network.advance(1_000);
    expect([loadsOf(...hosts), consumers, most]).toEqual([[0, 3, 3], [1, 1, 1, 1, 1, 1], 1]);
    expect(hosts.flatMap(codesOf)).toEqual([]);
  });

  test("never overlaps two runs of a task that is called by mistake", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const runs = { started: 0, now: 0, most: 0 };
    const host: Host = await rooms.host({
      async open(_shard, { signal }) {
        runs.started++;
        runs.most = Math.max(runs.most, ++runs.now);
        await once(signal, "abort");
        await host.sleep(500);
        runs.now--;
      },
    });
    await expect(rooms.network.until(rooms.client.request("key"))).rejects.toMatchObject({ code: "timeout" });
    await rooms.network.advance(20_000);
    expect(runs.started).toBeGreaterThan(1);
    expect(runs).toMatchObject({ now: 1, most: 1 });
  });

  test("of shards that only answer is quick and reports nothing, also if several hosts start at once", async () => {
    const rooms = await Rooms.start({ count: 12 });
    const open: OpenShard = () => ({ answer: () => "1" });
    const hosts = [await rooms.host({ open }), await rooms.host({ open })];
    await rooms.countAll();
    hosts.push(rooms.add({ open }), rooms.add({ open }));
    await rooms.network.advance(500);
    expect([loadsOf(...hosts), hosts.flatMap(codesOf)]).toEqual([[3, 3, 3, 3], []]);
  });

  test("gives each onClose its own timeout, however long those before it have blocked the process", async () => {
    await using peer = await createPeer({ listen: "127.0.0.1" });
    const shards = openShards(peer, "rooms", { count: 30, atLeast: 1 });
    const codes: string[] = [];
    let closed = 0;
    const onClose = async () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      closed++;
    };
    const onError = (error: Error): void => void codes.push((error as HearsayError).code);
    const withdraw = shards.host(() => ({ onClose }), { timeoutMs: 100, onError });
    await expect.poll(() => shards.placement()[0]?.shards.length).toBe(30);
    await withdraw();
    expect([closed, codes]).toEqual([30, []]);
  });

  test("is followed by silence", async () => {
    const rooms = await Rooms.start({ count: 12 });
    const hosts = [await rooms.host(), await rooms.host(), await rooms.host()];
    const topics: string[] = [];
    for (const { peer } of hosts) {
      peer.intercept({ sending: ({ topic, headers }, next) => (topics.push(topic) ? next(headers) : never) });
    }
    await rooms.network.advance(30_000);
    expect(topics).toEqual([]);
  });
});

describe("a drain", () => {
  test.each([0, 5, 20, 2_500])("hands over to a host that begins %i ms after it", async (laterMs) => {
    const rooms = await Rooms.start({ count: 4 });
    const old = await rooms.host();
    await rooms.countAll();
    const drained = old.peer.drain();
    await rooms.network.advance(laterMs);
    rooms.add();
    expect(await rooms.countAll()).toEqual([2]);
    await rooms.network.until(drained);
    expect(old.errors).toEqual([]);
  });

  test("of the last host serves its own calls to the end, and reports nothing", async () => {
    const rooms = await Rooms.start({ count: 3 });
    const last = await rooms.host({ open: () => ({ answer: () => "7" }) });
    last.peer.onDrain(() => last.sleep(1_000));
    const drained = last.peer.drain();
    await rooms.network.advance(500);
    expect(await rooms.countAll(last.shards)).toEqual([7]);
    await rooms.network.until(drained, { limitMs: 1_000 });
    expect([last.running.size, last.errors]).toEqual([0, []]);
    const call = rooms.client.request("key", "", { timeoutMs: 1_000 });
    await expect(rooms.network.until(call)).rejects.toMatchObject({ code: "no-responder" });
  });

  test("of a caller that has not joined yet finds the hosts, or else fails its call at once", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const callAndDrain = async (): Promise<unknown> => {
      const peer = rooms.network.addPeer();
      const call = openShards(peer, "rooms", { count: 1 }).request("key");
      const outcome = call.then((answer) => answer.json()).catch(({ code }) => code);
      return (await rooms.network.until(Promise.all([outcome, peer.drain()]), { limitMs: 2_000 }))[0];
    };
    expect(await callAndDrain()).toBe("no-responder");
    await rooms.host();
    expect(await callAndDrain()).toBe(1);
  });

  test("of a caller waits for its call to a shard that is moving", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const old: Host = await rooms.host({ open: () => ({ onClose: () => old.sleep(3_000) }) });
    void old.peer.drain();
    await rooms.network.advance(100);
    const call = rooms.client.request("key");
    const drained = rooms.network.peers[0]!.drain();
    await rooms.network.advance(1_000);
    rooms.add();
    const [answer] = await rooms.network.until(Promise.all([call, drained]));
    expect(answer.json()).toBe(1);
  });
});

describe("an application that fails", () => {
  test.each<[string, string, () => unknown]>([
    ["throws", "failed", () => JSON.parse("{")],
    ["rejects", "failed", async () => JSON.parse("{")],
    ["hangs", "timeout", () => never],
  ])("with an onClose that %s is told so, and its shard moves", async (_what, code, onClose) => {
    const rooms = await Rooms.start({ count: 1 });
    const first = await rooms.host({ open: () => ({ onClose }), timeoutMs: 2_000 });
    rooms.add();
    await rooms.network.until(first.peer.drain());
    expect([await rooms.countAll(), codesOf(first)]).toEqual([[1], [code]]);
  });

  test.each<[string, string[], OpenShard]>([
    ["throws", ["failed"], () => JSON.parse("{")],
    ["hangs until its signal", ["timeout"], (_shard, { signal }) => once(signal, "abort").then(() => {})],
    ["hangs for good", ["timeout", "timeout"], () => never],
  ])("with an open that %s is called again, while calls wait", async (_what, codes, broken) => {
    const rooms = await Rooms.start({ count: 1 });
    const first = await rooms.host();
    await rooms.countAll();
    let tries = 0;
    void first.peer.drain();
    const second = rooms.add({
      open: (...given) => (++tries < 3 ? broken : rooms.counters)(...given),
      timeoutMs: 2_000,
    });
    expect([await rooms.countAll(), codesOf(second)]).toEqual([[2], [...codes, ...codes]]);
  });

  test("to open for good makes calls time out with the cause, until another host takes over", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const first = await rooms.host();
    await rooms.countAll();
    void first.peer.drain();
    const broken = await rooms.host({ open: () => Promise.reject(new Error("no database")) });
    await expect(rooms.network.until(rooms.client.request("key", "", { timeoutMs: 1_000 }))).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringContaining("no database"),
    });
    void broken.peer.drain();
    rooms.add();
    expect(await rooms.countAll()).toEqual([2]);
  });

  test("to finish a call in time loses the shard, and the call is not confirmed", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const slow: Host = await rooms.host({
      open: () => ({ answer: () => slow.sleep(5_000) }),
      timeoutMs: 1_000,
    });
    const late = rooms.client.request("key").catch((error) => error);
    await rooms.network.advance(100);
    void slow.peer.drain();
    rooms.add();
    expect(await rooms.countAll()).toEqual([1]);
    expect(await rooms.network.until(late)).toMatchObject({
      code: "failed",
      message: expect.stringContaining("closed"),
    });
    expect(codesOf(slow)).toEqual(["timeout"]);
  });

  test("to open in time never runs the calls that have timed out or were aborted", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const host: Host = rooms.add({ open: (...given) => host.sleep(5_000).then(() => rooms.counters(...given)) });
    const controller = new AbortController();
    const calls = [{ timeoutMs: 2_000 }, { signal: controller.signal }].map((options) =>
      rooms.client.request(rooms.keys[0]!, "", options).catch(({ code }) => code),
    );
    await rooms.network.advance(1_000);
    controller.abort();
    expect(await rooms.network.until(Promise.all(calls))).toEqual(["timeout", "aborted"]);
    expect(await rooms.countAll()).toEqual([1]);
  });
});
