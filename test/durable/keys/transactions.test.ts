import { describe, expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import { json, type TestNetworkOptions } from "../../../src/index.ts";
import { listed, numbers } from "../queue/support/world.ts";
import { deployment, layouts, oneMachine, threeMachines } from "./support.ts";

async function shop(layout: TestNetworkOptions = oneMachine, queueOptions?: QueueOptions) {
  const world = await deployment(layout);
  const peer = world.peers[1]!;
  const [keys, billing] = await world.until(
    Promise.all([openKeys(peer, "app"), openQueue(peer, "billing", queueOptions)]),
  );
  return {
    ...world,
    peer,
    keys,
    billing,
    /** The keys, and the payloads of the waiting jobs. */
    content: async () => [await world.contentOf(keys), await world.until(listed(billing, "waiting"))],
  };
}

describe.each(layouts)("on %s", (_name, layout) => {
  test("all steps take effect, or none if a check fails", async () => {
    const { keys, billing, until, content } = await shop(layout);
    await until(keys.set("cart/ann", ["book"]));
    const order = (value: string) =>
      keys.atomic([
        { delete: "cart/ann" },
        { add: billing, payload: value, group: "ann" },
        { set: "order/7", value },
        { set: "recent", value, ttlMs: 60_000 },
        { check: "order/7", version: 0 },
      ]);
    const [done, refused] = await until(Promise.all([order("first"), order("second")]));
    expect(refused).toBeUndefined();
    expect(await content()).toEqual([{ "order/7": "first", recent: "first" }, ["first"]]);
    expect(await until(keys.get("order/7"))).toEqual({ value: "first", version: done!.version });
    expect(await until(keys.get("recent"))).toMatchObject({ version: done!.version, ttlMs: expect.any(Number) });
    expect(await until(billing.get(done!.ids[0]!))).toMatchObject({ group: "ann" });
  });

  test("transactions that are sent as soon as the queue is opened reach an idle worker in order", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const keys = await open(peers[1]!);
    await until(keys.set("warm", 1));
    const events = await until(openQueue(peers[1]!, "events"));
    const send = (payload: string) => keys.atomic([{ add: events, payload, group: "all" }]);
    const sent = numbers(20).map(send);
    const runs: string[] = [];
    events.work((job) => void runs.push(job.text()), { concurrency: 4 });
    await until(Promise.all(sent));
    await network.advance(5_000);
    await until(events.add("20", { group: "all" }).then(() => send("21")));
    await network.advance(5_000);
    await until(send("22"));
    await network.advance(100);
    expect(runs).toEqual(numbers(23));
  });
});

test("conditions see the store as it was before, and the last write of a key counts", async () => {
  const { keys, until, contentOf } = await shop();
  const version = (await until(keys.set("a", 0)))!;
  for (const step of [
    { set: "a", value: 1, ifVersion: 0 },
    { delete: "a", ifVersion: version + 1 },
  ])
    expect(await until(keys.atomic([{ set: "b", value: 1 }, step]))).toBeUndefined();
  const done = await until(
    keys.atomic([
      { delete: "a", ifVersion: version },
      { set: "a", value: 2, ifVersion: version },
      { set: "b", value: 2, ifVersion: 0 },
      { delete: "b" },
      { delete: "absent" },
    ]),
  );
  expect([done!.version > version, done!.ids, await contentOf(keys)]).toEqual([true, [], { a: 2 }]);
  expect((await until(keys.atomic([])))!.version).toBeGreaterThan(done!.version);
});

test("jobs get the options of add and the defaults of their handles, and a duplicate gives the ID of the stored job", async () => {
  const { keys, billing, peer, until, content } = await shop(oneMachine, { defaults: { attempts: 3 } });
  const mail = await until(openQueue(peer, "mail"));
  const taken = await until(billing.add("stored", { key: "k" }));
  const { ids } = (await until(
    keys.atomic([
      { add: billing, payload: "duplicate", key: "k" },
      { add: mail, payload: new Uint8Array([0, 255]), delayMs: 5_000, headers: { a: "b" } },
      { add: billing, payload: "new", dedupeKey: "d", priority: -1 },
      { add: billing, payload: "second", dedupeKey: "d" },
    ]),
  ))!;
  expect([ids[0], ids[3], await content()]).toEqual([taken, ids[2], [{}, ["new", "stored"]]]);
  expect(await until(billing.get(ids[2]!))).toMatchObject({ maxAttempts: 3, priority: -1 });
  const delayed = { state: "delayed", headers: { a: "b" }, payload: Buffer.of(0, 255) };
  expect(await until(mail.get(ids[1]!))).toMatchObject(delayed);
});

test("a job that replaces a running one fires its signal, and listeners hear of a job only after its ID is known", async () => {
  const { keys, billing, until, network } = await shop();
  const seen: unknown[] = [];
  billing.work(({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve)));
  await until(billing.add("old", { key: "k" }));
  await network.advance(100);
  let id: string | undefined;
  await until(billing.listen((event) => "id" in event && seen.push([event.type, event.id === id])));
  await until(
    keys.atomic([{ add: billing, payload: "new", key: "k", replace: true }]).then((done) => (id = done!.ids[0])),
  );
  await network.advance(100);
  expect(seen).toEqual([
    ["removed", false],
    ["added", true],
    ["waiting", true],
    ["running", true],
  ]);
  expect((await until(billing.status())).totals.added).toBe(2);
});

test("interceptors see each job, and can give it headers or refuse the transaction", async () => {
  const { keys, billing, peer, until, content } = await shop();
  const results: unknown[] = [];
  peer.intercept({
    async sending({ topic, payloadBytes }, next) {
      if (payloadBytes > 1) await undefined;
      if (payloadBytes > 2) throw new Error("not allowed");
      results.push(await next({ topic }));
    },
  });
  const send = (...payloads: string[]) =>
    keys.atomic([{ set: payloads.join(), value: 1 }, ...payloads.map((payload) => ({ add: billing, payload }))]);
  const { ids } = (await until(send("a", "bb")))!;
  await expect(until(send("c", "ddd"))).rejects.toThrow("not allowed");
  expect([results, await content()]).toEqual([ids, [{ "a,bb": 1 }, ["a", "bb"]]]);
  for (const id of ids) expect((await until(billing.get(id)))!.headers).toEqual({ topic: "billing" });
});

test("a read waits for the handle's earlier transaction on that key", async () => {
  const { keys, billing, until, contentOf } = await shop(threeMachines);
  await until(keys.set("b", 0));
  void keys.atomic([{ set: "a", value: 1 }, { set: "a", value: 2 }, { delete: "b" }, { add: billing, payload: "" }]);
  const [a, b, all] = await until(Promise.all([keys.get("a"), keys.get("b"), Array.fromAsync(keys.list())]));
  expect([a.value, b.value, all.length, await contentOf(keys)]).toEqual([2, undefined, 1, { a: 2 }]);
});

test("a full queue refuses the whole transaction, unless its jobs are duplicates", async () => {
  const { keys, billing, peer, until, content } = await shop(oneMachine, { maxJobs: 2, maxBytes: 1_000 });
  const mail = await until(openQueue(peer, "mail"));
  await until(billing.add("stored", { key: "k" }));
  const send = (...jobs: { payload: string; key?: string; replace?: boolean }[]) =>
    until(
      keys.atomic([
        { set: "a", value: 1 },
        { add: mail, payload: "" },
        ...jobs.map((job) => ({ add: billing, ...job })),
      ]),
    );
  const busy = { code: "busy", message: expect.stringMatching(/^the queue "billing" is full: it has 1 jobs/) };
  await expect(send({ payload: "1" }, { payload: "2" })).rejects.toMatchObject(busy);
  await expect(send({ payload: "x".repeat(1_000), key: "k", replace: true })).rejects.toMatchObject(busy);
  expect([await content(), await until(mail.count("waiting"))]).toEqual([[{}, ["stored"]], 0]);
  await send({ payload: "1" }, { payload: "2", key: "k" });
  expect(await content()).toEqual([{ a: 1 }, ["stored", "1"]]);
});

test("jobs that exceed the limits of an empty queue are refused without blaming its disk", async () => {
  const { keys, billing, until } = await shop(oneMachine, { maxJobs: 2, maxBytes: 1_000 });
  const steps = ["1", "2", "3"].map((payload) => ({ add: billing, payload }));
  await expect(until(keys.atomic(steps))).rejects.toThrow(/maxJobs is 2, and maxBytes is 1000; the call adds 3 jobs$/);
  await expect(until(billing.add("x".repeat(1_001)))).rejects.toThrow(/maxBytes is 1000$/);
});

test("a full store counts the steps together, and evicts none of the keys that they name", async () => {
  const { billing, peer, open, until, contentOf } = await shop();
  const keys = await open(peer, "small", { maxBytes: 3 * 162 });
  for (const key of "abc") await until(keys.set(key, 1));
  const steps = [
    { set: "d", value: 1 },
    { add: billing, payload: "" },
  ];
  await expect(until(keys.atomic(steps))).rejects.toMatchObject({ code: "busy" });
  expect(await until(billing.count("waiting"))).toBe(0);
  await until(keys.atomic([...steps, { delete: "c" }]));
  const cache = await open(peer, "small", { evict: true });
  const { version } = await until(keys.get("a"));
  await until(
    cache.atomic([
      { check: "a", version },
      { set: "e", value: 1 },
      { set: "f", value: 1 },
    ]),
  );
  expect(await contentOf(keys)).toEqual({ a: 1, e: 1, f: 1 });
});

test("a transaction waits for the copies of its queue, without holding up the store", async () => {
  const { keys, billing, network, peers, start, until, contentOf } = await shop(threeMachines, { copies: 3 });
  await until(billing.add("first"));
  network.crash(peers[2]!);
  await network.advance(20_000);
  const send = (key: string, waitMs?: number) =>
    keys.atomic(
      [
        { set: key, value: 1 },
        { add: billing, payload: key },
      ],
      { waitMs },
    );
  const [givenUp, patient] = [send("given up", 2_000), send("patient")];
  const timeout = expect(givenUp).rejects.toThrow('2000 ms: the queue "billing" needs 3 copies, and lacks 1');
  await network.until(keys.set("other", 1), { limitMs: 100 });
  await until(timeout);
  start("c");
  await until(patient);
  expect([await contentOf(keys), await until(listed(billing, "waiting"))]).toEqual([
    { other: 1, patient: 1 },
    ["first", "patient"],
  ]);
});

test("a transaction is not confirmed before the copies of its queue have it", async () => {
  const { keys, billing, network, peers, peer, leader, until } = await shop(threeMachines, { copies: 3 });
  await until(billing.add("first"));
  const follower = peers.find((one) => one !== leader() && one !== peer)!;
  network.freeze(follower);
  let isConfirmed = false;
  const sent = keys.atomic([{ add: billing, payload: "" }]).then(() => (isConfirmed = true));
  await network.advance(500);
  expect(isConfirmed).toBe(false);
  network.thaw(follower);
  await until(sent);
});

test.each([1, 2, 3].flatMap((afterMs) => (["crash", "freeze"] as const).map((fault) => [fault, afterMs] as const)))(
  "a transaction takes effect once after a %s of the leader %i ms into it",
  async (fault, afterMs) => {
    const { network, start, open, leader, until, contentOf } = await deployment({
      ...threeMachines,
      latencyMs: [1, 1],
    });
    const peer = start(undefined);
    const [keys, billing] = [await open(peer), await until(openQueue(peer, "billing"))];
    await until(billing.add("first").then(() => keys.set("warm", 1)));
    const sent = keys.atomic([
      { set: "order", value: 1, ifVersion: 0 },
      { add: billing, payload: "second" },
    ]);
    await network.advance(afterMs);
    network[fault](leader());
    const done = await until(sent);
    expect((await until(billing.get(done!.ids[0]!)))!.text()).toBe("second");
    expect([await contentOf(keys), await until(listed(billing, "waiting"))]).toEqual([
      { order: 1, warm: 1 },
      ["first", "second"],
    ]);
  },
);

test("a queue in memory, of another deployment or of another network is refused", async () => {
  const { open, start, until, network, contentOf } = await deployment({ peers: 1 });
  const startService = (service: string) => numbers(3).map((number) => start(service + number, { service }))[0]!;
  const [peer, mailer] = [startService("shop"), startService("mailer")];
  const keys = await open(peer);
  await until(keys.set("warm", 1));
  await until(openQueue(mailer, "mail").then((queue) => queue.add("")));
  await network.advance(1_000);
  const stranger = await deployment({ ...oneMachine, randomSeed: 2 });
  const queues = {
    "belongs to another deployment": await until(openQueue(peer, "mail")),
    "is kept in memory": await until(openQueue(start(undefined), "scratch", { store: true, copies: 1 })),
    "was opened in another network": await stranger.until(openQueue(stranger.peers[0]!, "billing")),
  };
  for (const [cause, add] of Object.entries(queues))
    await expect(
      until(
        keys.atomic([
          { set: "a", value: 1 },
          { add, payload: "" },
        ]),
      ),
    ).rejects.toMatchObject({
      code: "bad-option",
      message: expect.stringContaining(`the queue "${add.name}" ${cause}`),
    });
  expect(await contentOf(keys)).toEqual({ warm: 1 });
});

test("a transaction may be as large as its limits, and no larger", async () => {
  const { keys, billing, until, contentOf } = await shop();
  const jobs = (count: number) => numbers(count).map((payload) => ({ add: billing, payload }));
  await expect(keys.atomic(jobs(1_001))).rejects.toThrow("has 1001 steps, and the limit is 1000");
  expect(new Set((await until(keys.atomic(jobs(1_000))))!.ids).size).toBe(1_000);
  const maxBytes = 1_048_576 - 10_240;
  const sized = (bytes: number) => {
    const small = [...jobs(499), ...numbers(499).map((key) => ({ delete: key, ifVersion: 0 }))];
    const usedBytes = 999 * 320 + 499 * "billing".length + 2 * numbers(499).join("").length + 'a""'.length;
    return keys.atomic([...small, { set: "a", value: "x".repeat(bytes - usedBytes) }]);
  };
  const message = expect.stringContaining(`has ${maxBytes + 1} bytes, and the limit is ${maxBytes}`);
  await expect(sized(maxBytes + 1)).rejects.toMatchObject({ code: "too-large", message });
  await until(sized(maxBytes));
  expect([Object.keys(await contentOf(keys)), await until(billing.count("waiting"))]).toEqual([["a"], 1_499]);
});

test("a bad step is refused with its cause, and nothing is written", async () => {
  const { keys, billing, peer, until, content } = await shop();
  const closed = await until(openQueue(peer, "closed"));
  await until(closed.close());
  const cases: [step: unknown, code: string, message: string][] = [
    [null, "bad-option", "steps[2] must be an object with exactly one of check, set, delete, add"],
    [{ set: "a", value: 1, delete: "a" }, "bad-option", "exactly one of"],
    [{ check: "a" }, "bad-option", "steps[2] needs a version"],
    [{ check: "a", version: null }, "bad-option", "steps[2].version must be an integer"],
    [{ delete: "a", ifVersion: undefined }, "bad-option", "steps[2].ifVersion is undefined"],
    [{ delete: "\0lock" }, "bad-option", "can't begin with"],
    [{ set: "a", value: 1, ttl: 5 }, "bad-option", "no option steps[2].ttl"],
    [{ set: "a", value: 1, ttlMs: 0 }, "bad-option", "ttlMs must be"],
    [{ set: "a" }, "bad-payload", "undefined"],
    [{ add: "billing", payload: "" }, "bad-option", "add needs a queue"],
    [{ add: billing, payload: { a: 1 } }, "bad-payload", "json("],
    [{ add: billing, payload: json(1), waitMs: 5 }, "bad-option", "no option steps[2].waitMs"],
    [{ add: billing, payload: "", attempts: 0 }, "bad-option", "attempts must be"],
    [{ add: closed, payload: "" }, "closed", '"closed"'],
  ];
  for (const [step, code, message] of cases)
    await expect(
      keys.atomic([{ set: "b", value: 1 }, { add: billing, payload: "" }, step as never]),
    ).rejects.toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  await expect(keys.atomic({ set: "a", value: 1 } as never)).rejects.toThrow("the steps must be an array");
  expect(await content()).toEqual([{}, []]);
});
