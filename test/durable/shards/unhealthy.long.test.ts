/** One host that stalls or can't open its shards harms only its own work. */
import { once } from "node:events";
import { describe, expect, test } from "vitest";
import type { OpenShard, Shard } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { type Host, loadsOf, Rooms } from "./rooms.ts";

const patient = { maxPauseMs: 30_000 };
const never = new Promise<never>(() => {});
const errorsOf = (...hosts: Host[]): string[] => hosts.flatMap(({ errors }) => errors.map(({ message }) => message));
const countsOf = ({ peer }: Host) => new Runtime(peer).countsOf("rooms");

describe("with atLeast, after a declared pause", () => {
  test("a task stops at once, and starts again", async () => {
    const rooms = await Rooms.start({ count: 3, atLeast: 2 });
    const events: string[] = [];
    const open: OpenShard = (_shard, { signal }) => {
      events.push("start");
      return once(signal, "abort").then(() => ({ onClose: () => events.push("closed") }));
    };
    const hosts = await rooms.hosts(3, { ...patient, open });
    events.length = 0;
    await rooms.stall(hosts[0]!, 8_000);
    await rooms.network.until(() => hosts[0]!.running.size === 0, { limitMs: 1 });
    await rooms.network.advance(1_000);
    expect([events, loadsOf(...hosts), errorsOf(...hosts)]).toEqual([["closed", "start"], [1, 1, 1], []]);
  });

  test("a host that was declared dead meanwhile never uses its old state, even if the newer one is lost", async () => {
    const rooms = await Rooms.start({ count: 5, atLeast: 3 });
    const [paused, ...others] = await rooms.hosts(5, patient);
    await rooms.countAll();
    await rooms.countAll();
    const [shard] = paused!.running;
    rooms.network.partition([paused!.peer]);
    rooms.network.freeze(paused!.peer);
    await rooms.network.until(() => others.some(({ running }) => running.has(shard!)));
    expect(await rooms.count(shard!)).toBe(1);
    const successor = others.find(({ running }) => running.has(shard!))!;
    rooms.network.crash(successor.peer);
    await rooms.network.until(() => others.some(({ running }) => running.has(shard!)));
    rooms.network.heal();
    rooms.network.thaw(paused!.peer);
    expect(await rooms.count(shard!, paused!.shards)).toBe(1);
    expect(paused!.errors).toMatchObject([{ code: "alone" }]);
  });

  test.each([
    ["is confirmed if the host still has the shard", false, 1],
    ["fails if the host was also cut off", true, "failed"],
  ])("a call that began before it %s", async (_what, isCutOff, outcome) => {
    const rooms = await Rooms.start({ count: 3, atLeast: 2 });
    const open: OpenShard = () => ({ answer: () => paused.sleep(100).then(() => "1") });
    const paused: Host = await rooms.host({ ...patient, open });
    await rooms.hosts(2);
    const call = paused.shards.request(rooms.keys[[...paused.running][0]!]!);
    await rooms.network.advance(50);
    if (isCutOff) rooms.network.partition([paused.peer]);
    await rooms.stall(paused, 12_000);
    expect(await rooms.network.until(call.then((answer) => answer.json()).catch(({ code }) => code))).toBe(outcome);
  });

  test("a stall beyond maxPauseMs ends the lease at once", async () => {
    const rooms = await Rooms.start({ count: 3, atLeast: 2 });
    const [paused] = await rooms.hosts(3, { maxPauseMs: 2_000 });
    await rooms.stall(paused!, 8_000);
    await rooms.network.advance(1);
    expect(paused!.errors).toMatchObject([{ code: "alone" }]);
  });
});

test("a host that resumes after it was declared dead closes no shard that the others keep", async () => {
  const rooms = await Rooms.start({ count: 6 });
  const [frozen, ...others] = await rooms.hosts(3);
  rooms.network.freeze(frozen!.peer);
  await rooms.network.until(() => loadsOf(...others).join() === "3,3");
  await rooms.countAll();
  rooms.network.thaw(frozen!.peer);
  await rooms.network.advance(5_000);
  expect([await rooms.countAll(), loadsOf(frozen!, ...others), errorsOf(...others)]).toEqual([[2], [2, 2, 2], []]);
});

test("a host that resumes after it was declared dead runs no call on its old memory", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const [frozen, other] = await rooms.hosts(2);
  const [shard] = frozen!.running;
  rooms.network.freeze(frozen!.peer);
  await rooms.network.advance(10_000);
  for (const count of [1, 2]) expect(await rooms.count(shard!)).toBe(count);
  rooms.network.thaw(frozen!.peer);
  expect([await rooms.count(shard!, frozen!.shards), errorsOf(other!)]).toEqual([3, []]);
});

test("the only host keeps its memory through a long freeze", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const host = await rooms.host();
  await rooms.countAll();
  await rooms.stall(host, 60_000);
  expect([await rooms.countAll(host.shards), errorsOf(host)]).toEqual([[2], []]);
});

test("while hosts pause in turns, a call waits only for its own host", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const [first, second] = await rooms.hosts(2, patient);
  await rooms.countAll();
  await rooms.stall(first!, 3_000);
  rooms.network.freeze(second!.peer);
  const call = rooms.client.request(rooms.keys[[...first!.running][0]!]!);
  expect((await rooms.network.until(call, { limitMs: 100 })).json()).toBe(2);
});

test("a stall does not change the order of calls", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const [host] = await rooms.hosts(2);
  const key = rooms.keys[[...host!.running][0]!]!;
  await rooms.countAll();
  await rooms.stall(host!, 2_600);
  const calls = [];
  for (; calls.length < 50; await rooms.network.advance(1)) calls.push(rooms.client.request(key));
  const answers = await rooms.network.until(Promise.all(calls));
  expect(answers.map((answer) => answer.json())).toEqual(calls.map((_, index) => index + 2));
});

describe("a host that computes in one long block after another", () => {
  test.each([
    ["with default options", 2_900, {}],
    ["within its declared pause", 6_000, patient],
  ])("answers its calls %s", async (_how, blockMs, plan) => {
    const rooms = await Rooms.start({ count: 2 });
    const [host] = await rooms.hosts(2, plan);
    const key = rooms.keys[[...host!.running][0]!]!;
    await rooms.countAll();
    const calls = [];
    for (; calls.length < 15; await rooms.network.advance(5)) {
      calls.push(rooms.client.request(key).catch(({ code }) => code));
      await rooms.stall(host!, blockMs);
    }
    const outcomes = await rooms.network.until(Promise.all(calls));
    expect(outcomes.filter((outcome) => typeof outcome === "string")).toEqual([]);
  });

  test("answers each call in the next gap, if a round trip fits into that", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [host] = await rooms.hosts(2);
    const key = rooms.keys[[...host!.running][0]!]!;
    await rooms.countAll();
    const counts: number[] = [];
    for (let blocks = 1; blocks <= 5; blocks++) {
      void rooms.client.request(key).then((answer) => counts.push(answer.json()));
      await rooms.stall(host!, 2_900);
      await rooms.network.advance(30);
      expect(counts).toHaveLength(blocks);
    }
  });
});

describe("a host that can open no shard", () => {
  test.each<[string, number, (host: Host) => Promise<never>]>([
    ["throws", 1_000, () => JSON.parse("{")],
    ["rejects after a while", 5_000, (host) => host.sleep(1_000).then(() => JSON.parse("{"))],
    ["hangs", 15_000, () => never],
  ])("because its open %s leaves them to the others, and gets them back when it works", async (_how, limitMs, fail) => {
    const rooms = await Rooms.start({ count: 6 });
    const healthy = await rooms.hosts(2);
    await rooms.countAll();
    let isBroken = true;
    const broken: Host = await rooms.host({
      open: (...given) => (isBroken ? fail(broken) : rooms.counters(...given)),
      timeoutMs: 2_000,
    });
    const shard = [0, 1, 2, 3, 4, 5].find((one) => healthy.every(({ running }) => !running.has(one))) ?? 0;
    const startedAt = rooms.network.now;
    expect(await rooms.count(shard)).toBe(2);
    expect(rooms.network.now - startedAt).toBeLessThan(limitMs);
    isBroken = false;
    await rooms.network.advance(15_000);
    expect([loadsOf(broken, ...healthy), await rooms.countAll(), errorsOf(...healthy)]).toEqual([
      [2, 2, 2],
      [2, 3],
      [],
    ]);
  });

  test("tries again less and less often", async () => {
    const rooms = await Rooms.start({ count: 2 });
    await rooms.host();
    const broken = await rooms.host({ open: () => JSON.parse("{") });
    await rooms.network.advance(160_000);
    // After 0, 10, 30, 70 and 150 s.
    expect(countsOf(broken)).toMatchObject({ moves: 5, open: 0 });
  });

  test("passes a shard that no host can open back and forth less and less often", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const hosts = await rooms.hosts(2, { open: () => JSON.parse("{") });
    await rooms.network.advance(160_000);
    for (const host of hosts) expect(countsOf(host).moves).toBeLessThanOrEqual(6);
  });

  test("leaves the checkpoints of the last healthy host intact", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const healthy = await rooms.host();
    await rooms.countAll();
    await rooms.host({ open: () => JSON.parse("{") });
    await rooms.network.until(healthy.peer.drain());
    await rooms.network.advance(3_000);
    rooms.add();
    expect([await rooms.countAll(), errorsOf(healthy)]).toEqual([[2], []]);
  });

  test("stays if only some of its shards fail", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const healthy = await rooms.host();
    let failing: number | undefined;
    await rooms.host({
      open(shard, context) {
        failing ??= shard;
        return shard === failing ? JSON.parse("{") : rooms.counters(shard, context);
      },
    });
    await rooms.network.advance(9_000);
    expect(healthy.running.size).toBe(2);
  });

  test.each<[string, OpenShard]>([
    ["that answer", () => ({ answer: () => "" })],
    ["that are tasks", (_shard, { signal }) => once(signal, "abort").then(() => {})],
  ])("stays during an outage of all hosts, and no shards %s move when that ends", async (_kind, working) => {
    const rooms = await Rooms.start({ count: 6 });
    let isDown = true;
    const hosts = await rooms.hosts(3, { open: (...given) => (isDown ? JSON.parse("{") : working(...given)) });
    await rooms.network.advance(20_000);
    const moves = hosts.map((host) => countsOf(host).moves);
    await rooms.network.advance(20_000);
    isDown = false;
    await rooms.network.advance(65_000);
    expect([loadsOf(...hosts), hosts.map((host) => countsOf(host).moves)]).toEqual([[2, 2, 2], moves]);
    await rooms.host({ open: () => JSON.parse("{") });
    expect(loadsOf(...hosts)).toEqual([2, 2, 2]);
  });

  test("stands back for a host that has recovered, although that one owns no shard to show it", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const owner = await rooms.host({ name: "a", open: () => JSON.parse("{") });
    let isDown = true;
    const other = await rooms.host({
      name: "b",
      open: (...given) => (isDown ? JSON.parse("{") : rooms.counters(...given)),
    });
    await rooms.network.advance(3_000);
    expect([countsOf(owner).failedOpens, countsOf(other).failedOpens].map(Math.sign)).toEqual([1, 1]);
    isDown = false;
    expect(await rooms.countAll()).toEqual([1]);
  });
});

test("a call that waits for an event learns that its shard is closing, and its update is in the checkpoint", async () => {
  const rooms = await Rooms.start({ count: 1 });
  const open: OpenShard = (shard, context) => {
    const { answer, onClose } = rooms.counters(shard, context) as Required<Shard>;
    const wait = () => once(context.closingSignal, "abort").then(() => expect(context.signal.aborted).toBe(false));
    return {
      answer: (question) => (question.text() === "wait" ? wait().then(() => answer(question)) : answer(question)),
      onClose,
    };
  };
  const first = await rooms.host({ open });
  const waiting = Array.from({ length: 20 }, () => rooms.client.request(rooms.keys[0]!, "wait"));
  await rooms.host();
  void first.withdraw();
  await rooms.network.until(Promise.all(waiting), { limitMs: 100 });
  expect([await rooms.countAll(), first.errors]).toEqual([[21], []]);
});
