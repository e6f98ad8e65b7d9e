/** One host that stalls or can't open its shards harms only its own work. */
import { once } from "node:events";
import { describe, expect, test } from "vitest";
import { AnswerError, type Peer } from "../../src/index.js";
import type { OpenShard, Shard } from "../../src/shards/index.js";
import { refusals } from "../../src/shards/protocol.js";
import { Runtime } from "../../src/shards/runtime.js";
import { counters, type Host, loadsOf, Rooms } from "./rooms.js";

const patient = { maxPauseMs: 30_000 };
const never = new Promise<never>(() => {});
const errorsOf = (...hosts: Host[]): string[] => hosts.flatMap(({ errors }) => errors.map(({ message }) => message));
const countsOf = ({ peer }: Host) => new Runtime(peer).countsOf("rooms");

/** Runs code before a peer handles a request of this type from another host. */
function onRequest(peer: Peer, type: string, code: (origin: string) => unknown): void {
  peer.intercept({
    handling({ message }, handle) {
      const pause = message.text().startsWith(`{"type":"${type}"`) ? code(message.origin) : undefined;
      return pause instanceof Promise ? pause.then(handle) : handle();
    },
  });
}

describe("with atLeast, after a declared pause", () => {
  test("a task stops at once, and starts again with what it has saved", async () => {
    const rooms = await Rooms.start({ count: 3, atLeast: 2 });
    const events: string[] = [];
    const open: OpenShard = (_shard, { saved, signal }) => {
      events.push(`start ${saved?.text()}`);
      return once(signal, "abort").then(() => ({ save: () => "offset" }));
    };
    const hosts = await rooms.hosts(3, { ...patient, open });
    events.length = 0;
    await rooms.stall(hosts[0]!, 8_000);
    await rooms.network.until(() => hosts[0]!.running.size === 0, { limitMs: 1 });
    await rooms.network.advance(1_000);
    expect([events, loadsOf(...hosts), errorsOf(...hosts)]).toEqual([["start offset"], [1, 1, 1], []]);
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

describe("a host that resumes after it was declared dead", () => {
  test.each([2, 3])("answers with the updates that the others of %i hosts have confirmed", async (hosts) => {
    const rooms = await Rooms.start({ count: 6 });
    const [frozen, ...others] = await rooms.hosts(hosts);
    await rooms.countAll();
    const [shard] = frozen!.running;
    rooms.network.freeze(frozen!.peer);
    await rooms.network.until(() => others.some(({ running }) => running.has(shard!)));
    for (const count of [1, 2, 3]) expect(await rooms.count(shard!)).toBe(count);
    rooms.network.thaw(frozen!.peer);
    expect(await rooms.count(shard!, frozen!.shards)).toBe(4);
    await rooms.network.advance(10_000);
    expect([await rooms.count(shard!), errorsOf(...others)]).toEqual([5, []]);
  });

  test("yields to a replacement that it has never met", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const frozen = await rooms.host();
    await rooms.countAll();
    rooms.network.freeze(frozen.peer);
    await rooms.network.advance(10_000);
    await rooms.host();
    for (const count of [1, 2, 3]) expect(await rooms.count(0)).toBe(count);
    rooms.network.thaw(frozen.peer);
    expect(await rooms.count(0, frozen.shards)).toBe(4);
  });

  test("yields to such a replacement also after a stall within its declared pause", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const frozen = await rooms.host(patient);
    await rooms.countAll();
    rooms.network.partition([frozen.peer]);
    rooms.network.freeze(frozen.peer);
    await rooms.network.advance(15_000);
    await rooms.host();
    for (const count of [1, 2, 3]) expect(await rooms.count(0)).toBe(count);
    rooms.network.heal();
    rooms.network.thaw(frozen.peer);
    expect(await rooms.count(0, frozen.shards)).toBe(4);
  });

  test.each([
    ["stays", 0],
    ["stays", 1_500],
    ["drains", 1_500],
    ["drains", 3_500],
  ])("yields to such a replacement if it %s, and its links return %i ms after it", async (what, lateMs) => {
    const rooms = await Rooms.start({ count: 1 });
    const suspended = await rooms.host();
    await rooms.countAll();
    rooms.network.partition([suspended.peer]);
    rooms.network.freeze(suspended.peer);
    const replacement = rooms.add();
    await rooms.network.advance(20_000);
    for (const count of [1, 2, 3]) expect(await rooms.count(0)).toBe(count);
    rooms.network.thaw(suspended.peer);
    const call = suspended.shards.request(rooms.keys[0]!);
    if (what === "drains") void suspended.peer.drain();
    await rooms.network.advance(lateMs);
    rooms.network.heal();
    expect((await rooms.network.until(call)).json()).toBe(4);
    await rooms.network.advance(10_000);
    expect([await rooms.count(0), errorsOf(replacement)]).toEqual([5, []]);
  });

  test.each([
    ["keeps its state if that host was frozen", "freeze", 4],
    ["drops its state if that host has used the shard too", "split", 1],
  ])("and crashes before it has compared copies: its successor %s", async (_what, fault, next) => {
    const rooms = await Rooms.start({ count: 2 });
    const [gone, other] = await rooms.hosts(2);
    await rooms.countAll();
    const [shard] = gone!.running;
    if (fault === "freeze") rooms.network.freeze(gone!.peer);
    else rooms.network.partition([gone!.peer]);
    await rooms.network.until(() => other!.running.has(shard!));
    for (const count of [1, 2, 3]) expect(await rooms.count(shard!)).toBe(count);
    if (fault === "split") expect(await rooms.count(shard!, gone!.shards)).toBe(2);
    // Its own surveys get no reply, so that the successor is the one to find the duplicate.
    onRequest(other!.peer, "survey", () => never);
    let isAsked = false;
    onRequest(gone!.peer, "compare", () => {
      isAsked = true;
      return never;
    });
    rooms.network.heal();
    rooms.network.thaw(gone!.peer);
    await rooms.network.until(() => isAsked);
    rooms.network.crash(gone!.peer);
    await rooms.network.advance(10_000);
    expect(await rooms.count(shard!)).toBe(next);
  });

  test.each(["stays", "drains"])("answers its own call if its only peer was killed, and it %s", async (what) => {
    const rooms = await Rooms.start({ count: 1 });
    const frozen = await rooms.host();
    await rooms.countAll();
    rooms.network.freeze(frozen.peer);
    await rooms.network.advance(8_000);
    rooms.network.crash(rooms.network.peers[0]!);
    rooms.network.thaw(frozen.peer);
    const call = frozen.shards.request(rooms.keys[0]!);
    if (what === "drains") void frozen.peer.drain();
    expect((await rooms.network.until(call)).json()).toBe(2);
  });

  test.each([2_500, 3_500, 4_500])("yields to a known host if its links return %i ms after it", async (lateMs) => {
    const rooms = await Rooms.start({ count: 2 });
    const [suspended] = await rooms.hosts(2);
    await rooms.countAll();
    const [shard] = suspended!.running;
    rooms.network.partition([suspended!.peer]);
    rooms.network.freeze(suspended!.peer);
    await rooms.network.advance(12_000);
    for (const count of [1, 2, 3]) expect(await rooms.count(shard!)).toBe(count);
    rooms.network.thaw(suspended!.peer);
    const call = suspended!.shards.request(rooms.keys[shard!]!);
    await rooms.network.advance(lateMs);
    rooms.network.heal();
    expect((await rooms.network.until(call)).json()).toBe(4);
  });

  test.each<[string, number, (host: Host) => Promise<void>]>([
    ["drains", 500, ({ peer }) => peer.drain()],
    ["drains within 2 s", 3_000, ({ peer }) => peer.drain({ timeoutMs: 2_000 })],
    ["withdraws", 500, ({ withdraw }) => withdraw()],
  ])("answers its own call if it is the last one, and %s", async (_what, successorWaitMs, leave) => {
    const rooms = await Rooms.start({ count: 1 });
    const host = await rooms.host({ successorWaitMs });
    await rooms.countAll();
    await rooms.stall(host, 8_000);
    const [answer] = await rooms.network.until(Promise.all([host.shards.request(rooms.keys[0]!), leave(host)]));
    expect(answer.json()).toBe(2);
  });

  test("starts no call from before its death, even if it is then cut off for a while", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [frozen, other] = await rooms.hosts(2);
    const [shard] = frozen!.running;
    rooms.network.freeze(frozen!.peer);
    await expect(rooms.count(shard!)).rejects.toMatchObject({ code: "gone" });
    for (const count of [1, 2]) expect(await rooms.count(shard!)).toBe(count);
    rooms.network.partition([frozen!.peer]);
    rooms.network.thaw(frozen!.peer);
    await rooms.network.advance(8_000);
    rooms.network.heal();
    await rooms.network.advance(30_000);
    expect([await rooms.count(shard!), errorsOf(other!)]).toEqual([3, []]);
  });

  test("holds its calls for as long as another host replies that it is dead", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [frozen, other] = await rooms.hosts(2);
    const [shard] = frozen!.running;
    rooms.network.freeze(frozen!.peer);
    await rooms.network.until(() => other!.running.size === 2);
    for (const count of [1, 2]) expect(await rooms.count(shard!)).toBe(count);
    // The other host behaves as if the news of the return took 8 s to reach it.
    const remove = other!.peer.intercept({ sending: ({ headers }, next) => delay.then(() => next(headers)) });
    const delay = other!.sleep(8_000).then(remove);
    const endAt = rooms.network.now + 8_000;
    onRequest(other!.peer, "survey", () => {
      if (rooms.network.now < endAt) throw new AnswerError("unknown-host", refusals.unknownHost);
    });
    rooms.network.thaw(frozen!.peer);
    expect(await rooms.count(shard!, frozen!.shards)).toBe(3);
  });

  test("yields also if its successor has stalled since", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [frozen, other] = [await rooms.host(), await rooms.host(patient)];
    await rooms.countAll();
    const [shard] = frozen.running;
    rooms.network.freeze(frozen.peer);
    await rooms.network.until(() => other.running.size === 2);
    for (const count of [1, 2]) expect(await rooms.count(shard!)).toBe(count);
    await rooms.stall(other, 4_000);
    rooms.network.thaw(frozen.peer);
    await rooms.network.advance(10_000);
    expect(await rooms.count(shard!)).toBe(3);
  });

  test("keeps the state of a shard that nobody has called meanwhile", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const [frozen, other] = await rooms.hosts(2);
    await rooms.countAll();
    await rooms.stall(frozen!, 10_000);
    expect(other!.running.size).toBe(4);
    await rooms.network.advance(10_000);
    expect(await rooms.countAll()).toEqual([2]);
  });
});

test("a stall at the end of a partition does not hide that both sides have used a shard", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const hosts = await rooms.hosts(2, patient);
  const [shard] = hosts[0]!.running;
  rooms.network.partition([hosts[0]!.peer]);
  await rooms.network.until(() => hosts[1]!.running.size === 2);
  expect([await rooms.count(shard!), await rooms.count(shard!, hosts[0]!.shards)]).toEqual([1, 1]);
  await rooms.stall(hosts[0]!, 4_000);
  rooms.network.heal();
  await rooms.network.until(() => errorsOf(...hosts).length >= 2 && loadsOf(...hosts).join() === "1,1");
  expect(await rooms.count(shard!)).toBe(1);
});

test("after a stall, calls wait at most 5 s for another host that is stalled too", async () => {
  const rooms = await Rooms.start({ count: 2 });
  const [first, second] = await rooms.hosts(2, patient);
  await rooms.countAll();
  rooms.network.freeze(second!.peer);
  await rooms.stall(first!, 4_000);
  const resumedAt = rooms.network.now;
  expect(await rooms.count([...first!.running][0]!)).toBe(2);
  expect(rooms.network.now - resumedAt).toBeLessThan(5_100);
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

describe("a call that a host holds after a stall", () => {
  test.each([
    ["closes", "close", 2],
    ["is the last one, and drains", "drain", 1],
  ] as const)("runs if the stall was short, and the host %s", async (_what, how, hosts) => {
    const rooms = await Rooms.start({ count: 2 });
    const [host] = await rooms.hosts(hosts, patient);
    await rooms.countAll();
    const call = rooms.client.request(rooms.keys[[...host!.running][0]!]!);
    await rooms.stall(host!, 4_000);
    await rooms.network.advance(1);
    void host!.peer[how]();
    expect((await rooms.network.until(call)).json()).toBe(2);
  });

  test("goes to the next host if its own has a reason for doubt, and closes", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [host, other] = await rooms.hosts(2, patient);
    await rooms.countAll();
    onRequest(other!.peer, "survey", (origin) => {
      if (origin === host!.peer.id) throw new AnswerError("unknown-host", refusals.unknownHost);
    });
    const call = rooms.client.request(rooms.keys[[...host!.running][0]!]!);
    await rooms.stall(host!, 4_000);
    await rooms.network.advance(1_000);
    void host!.peer.close();
    expect((await rooms.network.until(call)).json()).toBe(1);
  });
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

  test("holds no call anew if a long gap was not enough for a survey", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [host, silent] = await rooms.hosts(2, patient);
    await rooms.countAll();
    rooms.network.freeze(silent!.peer);
    await rooms.stall(host!, 4_000);
    const held = rooms.client.request(rooms.keys[[...host!.running][0]!]!);
    await rooms.network.advance(2_500);
    await rooms.stall(host!, 4_000);
    const next = rooms.client.request(rooms.keys[[...host!.running][0]!]!);
    const answers = await rooms.network.until(Promise.all([held, next]), { limitMs: 100 });
    expect(answers.map((answer) => answer.json())).toEqual([2, 3]);
  });

  test("holds its calls again once another host replies that it is dead", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const [host, other] = await rooms.hosts(2, patient);
    const [shard, another] = host!.running;
    await rooms.countAll();
    await rooms.stall(host!, 2_900);
    expect(await rooms.count(shard!)).toBe(2);
    const endAt = rooms.network.now + 5_000;
    onRequest(other!.peer, "survey", () => {
      if (rooms.network.now < endAt) throw new AnswerError("unknown-host", refusals.unknownHost);
    });
    await rooms.stall(host!, 2_900);
    // The host notices a stall at its next request, which here is a call to another shard.
    await rooms.count(another!);
    await rooms.network.advance(100);
    expect([await rooms.count(shard!), rooms.network.now >= endAt]).toEqual([3, true]);
  });

  test("still yields after one that is far too long", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [host] = await rooms.hosts(2);
    const [shard] = host!.running;
    await rooms.countAll();
    await rooms.stall(host!, 2_600);
    expect(await rooms.count(shard!, host!.shards)).toBe(2);
    rooms.network.freeze(host!.peer);
    await rooms.network.advance(15_000);
    for (const count of [1, 2, 3]) expect(await rooms.count(shard!)).toBe(count);
    rooms.network.thaw(host!.peer);
    await rooms.network.advance(1);
    expect(await rooms.count(shard!, host!.shards)).toBe(4);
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
      open: (...given) => (isBroken ? fail(broken) : counters(...given)),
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
    expect(countsOf(broken)).toMatchObject({ moves: 5, open: 0, lostStates: 0 });
  });

  test("passes a shard that no host can open back and forth less and less often", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const hosts = await rooms.hosts(2, { open: () => JSON.parse("{") });
    await rooms.network.advance(160_000);
    for (const host of hosts) expect(countsOf(host).moves).toBeLessThanOrEqual(6);
  });

  test("takes the states of the last healthy host", async () => {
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
        return shard === failing ? JSON.parse("{") : counters(shard, context);
      },
    });
    await rooms.network.advance(9_000);
    expect(healthy.running.size).toBe(2);
  });

  test.each<[string, OpenShard]>([
    ["that answer", counters],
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
    const other = await rooms.host({ name: "b", open: (...given) => (isDown ? JSON.parse("{") : counters(...given)) });
    await rooms.network.advance(3_000);
    expect([countsOf(owner).failedOpens, countsOf(other).failedOpens].map(Math.sign)).toEqual([1, 1]);
    isDown = false;
    expect(await rooms.countAll()).toEqual([1]);
  });
});

describe("a drain while a third host is stalled", () => {
  test.each([20_000, 3_000])(
    "loses no state within %i ms, and the healthy owners serve their shards",
    async (timeoutMs) => {
      const rooms = await Rooms.start({ count: 24 });
      const [stalled, leaving, ...healthy] = await rooms.hosts(4, patient);
      await rooms.countAll();
      rooms.network.freeze(stalled!.peer);
      const drained = leaving!.peer.drain({ timeoutMs });
      await rooms.network.advance(4_000);
      expect(Math.min(...loadsOf(...healthy))).toBeGreaterThan(6);
      await rooms.network.advance(21_000);
      rooms.network.thaw(stalled!.peer);
      await rooms.network.until(drained);
      expect([await rooms.countAll(), errorsOf(stalled!, leaving!, ...healthy)]).toEqual([[2], []]);
    },
  );

  test("passes the states on again if their keeper drains too, also empty ones", async () => {
    const rooms = await Rooms.start({ count: 8 });
    const opened: (string | undefined)[] = [];
    const open: OpenShard = (_shard, { saved }) => {
      opened.push(saved?.text());
      return { answer: () => "1", save: () => "" };
    };
    const [stalled, first, second] = await rooms.hosts(4, { ...patient, open });
    opened.length = 0;
    rooms.network.freeze(stalled!.peer);
    for (const { peer } of [first!, second!]) await rooms.network.until(peer.drain({ timeoutMs: 10_000 }));
    rooms.network.thaw(stalled!.peer);
    expect([await rooms.countAll(), new Set(opened)]).toEqual([[1], new Set([""])]);
  });

  test("offers no state that the stalled host has already fetched", async () => {
    const rooms = await Rooms.start({ count: 12 });
    const [stalled, leaving, healthy] = await rooms.hosts(3, patient);
    await rooms.countAll();
    let isFetching = false;
    onRequest(leaving!.peer, "fetch", (origin) => {
      isFetching ||= origin === stalled!.peer.id;
    });
    const drained = leaving!.peer.drain({ timeoutMs: 10_000 }).catch(() => {});
    await rooms.network.until(() => isFetching);
    rooms.network.freeze(stalled!.peer);
    await rooms.network.until(drained);
    rooms.network.thaw(stalled!.peer);
    expect([await rooms.countAll(), errorsOf(stalled!, healthy!)]).toEqual([[2], []]);
  });

  test.each(["leaves", "stays"])("keeps its states from a survey that reaches it late, if it then %s", async (how) => {
    const rooms = await Rooms.start({ count: 12 });
    const [slow, leaving, healthy] = await rooms.hosts(3, patient);
    await rooms.countAll();
    // The slow host's survey is answered by the keeper before the offer, and by the leaving host after the release.
    const startedAt = rooms.network.now;
    const isLate = (origin: string): boolean => origin === slow!.peer.id && rooms.network.now < startedAt + 1_000;
    onRequest(
      leaving!.peer,
      "survey",
      (origin) => isLate(origin) && (how === "leaves" ? never : leaving!.sleep(4_000)),
    );
    onRequest(slow!.peer, "survey", (origin) => origin === leaving!.peer.id && slow!.sleep(3_000));
    let releases = 0;
    onRequest(leaving!.peer, "release", () => how === "stays" && ++releases === 1 && leaving!.sleep(2_000));
    const withdrawn = leaving!.withdraw();
    if (how === "leaves") void withdrawn.then(() => leaving!.peer.close());
    await rooms.network.advance(100);
    expect([await rooms.countAll(), errorsOf(slow!, healthy!)]).toEqual([[2], []]);
  });
});

test("a call that waits for an event learns that its shard is closing, and its update is saved", async () => {
  const rooms = await Rooms.start({ count: 1 });
  const open: OpenShard = (shard, context) => {
    const { answer, save } = counters(shard, context) as Required<Shard>;
    const wait = () => once(context.closingSignal, "abort").then(() => expect(context.signal.aborted).toBe(false));
    return {
      answer: (question) => (question.text() === "wait" ? wait().then(() => answer(question)) : answer(question)),
      save,
    };
  };
  const first = await rooms.host({ open });
  const waiting = Array.from({ length: 20 }, () => rooms.client.request(rooms.keys[0]!, "wait"));
  await rooms.host();
  void first.withdraw();
  await rooms.network.until(Promise.all(waiting), { limitMs: 100 });
  expect([await rooms.countAll(), first.errors]).toEqual([[21], []]);
});

test.each(["crash", "drain"] as const)("the counts show moves, and what a %s has lost", async (how) => {
  const rooms = await Rooms.start({ count: 4 });
  const [first, second] = await rooms.hosts(2);
  await rooms.countAll();
  expect(countsOf(first!)).toEqual({ open: 2, moves: 4, failedOpens: 0, lostStates: 0 });
  if (how === "crash") rooms.network.crash(second!.peer);
  else await rooms.network.until(second!.peer.drain());
  await rooms.network.advance(10_000);
  expect(countsOf(first!)).toEqual({ open: 4, moves: 6, failedOpens: 0, lostStates: how === "drain" ? 0 : 2 });
});
