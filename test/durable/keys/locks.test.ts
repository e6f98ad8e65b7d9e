import { describe, expect, test } from "vitest";
import { type Keys, type Lock, localStores } from "../../../src/durable/keys/index.ts";
import { sleep } from "../queue/support/world.ts";
import { deployment, layouts, threeMachines } from "./support.ts";

describe.each(layouts)("on %s", (_name, layout) => {
  test("a lock has one holder at a time, processes take turns, and tokens rise", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const turns: { by: number; token: number }[] = [];
    let holders = 0;
    async function work(keys: Keys, by: number) {
      await using lock = await keys.lock("report");
      expect(++holders).toBe(1);
      turns.push({ by, token: lock.token });
      await sleep(peers[by]!, 20);
      holders--;
    }
    const all = [await open(peers[0]!), await open(peers[1]!)];
    await until(all[0]!.get("ready"));
    const startedAt = network.now;
    await until(Promise.all(all.flatMap((keys, by) => Array.from({ length: 10 }, () => work(keys, by)))));
    expect(turns.map(({ token }) => token)).toEqual([...new Set(turns.map(({ token }) => token))].sort());
    expect(turns.slice(0, 10).filter(({ by }) => by === 0).length).toBeGreaterThanOrEqual(4);
    expect(turns.slice(0, 10).filter(({ by }) => by === 1).length).toBeGreaterThanOrEqual(4);
    // Each release wakes the next holder, which would otherwise ask again only after a second.
    expect(network.now - startedAt).toBeLessThan(2_000);
  });

  test("a lock renews itself, and others fail at once, after their wait or at their signal", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const [one, other] = [await open(peers[0]!), await open(peers[1]!)];
    const lock = await until(one.lock("report"));
    await network.advance(60_000);
    await expect(until(other.lock("report", { waitMs: 0 }))).rejects.toMatchObject({
      code: "timeout",
      detail: { code: "held" },
      message: 'the lock "report" of the store "app" is held by another caller',
    });
    await expect(until(other.lock("report", { waitMs: 2_500 }))).rejects.toThrow("also after 2500 ms");
    const controller = new AbortController();
    const aborted = other.lock("report", { signal: controller.signal }).catch((error) => error.code);
    await network.advance(500);
    controller.abort();
    expect(await until(aborted)).toBe("aborted");
    // An abort does not wait for the message that gives up the place.
    await network.advance(10);
    expect(lock.signal.aborted).toBe(false);
    await until(lock.release());
    expect(lock.signal.aborted).toBe(true);
    // The callers that have given up have left no place in the line.
    expect((await until(one.lock("report", { waitMs: 0 }))).token).toBeGreaterThan(lock.token);
  });

  test.each([0, 1])("the lock of killed process %i is free within ten seconds of the failover", async (killed) => {
    const { peers, open, until, network } = await deployment(layout);
    const lock = await until((await open(peers[killed]!)).lock("report"));
    const next = (await open(peers[1 - killed]!)).lock("report");
    await network.advance(3_000);
    network.crash(peers[killed]!);
    const killedAt = network.now;
    expect((await until(next)).token).toBeGreaterThan(lock.token);
    expect(network.now - killedAt).toBeLessThan(10_000);
  });

  test.each(["drain", "close"] as const)("a %s frees a lock that is held for life, after its signals", async (end) => {
    const { peers, open, until, network } = await deployment(layout);
    for (const [holder, waiter] of [peers.slice(0, 2)]) {
      const lock = await until((await open(holder!)).lock("report"));
      if (end === "drain") lock.closingSignal.addEventListener("abort", () => void lock.release());
      const next = (await open(waiter!)).lock("report").then(() => lock.closingSignal.aborted && lock.signal.aborted);
      await network.advance(3_000);
      const endedAt = network.now;
      await until(holder![end]());
      expect(await until(next)).toBe(true);
      expect(network.now - endedAt).toBeLessThan(3_000);
    }
  });

  test("a drain lets the callers in line behind its holder take their turns", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const peer = peers[1]!;
    const handles = [await open(peer), await open(peer)];
    let finished = 0;
    const turns = [0, 1, 0, 1].map(async (handle) => {
      await using _lock = await handles[handle]!.lock("report");
      await sleep(peer, 4_000);
      finished++;
    });
    await network.advance(1_000);
    await until(Promise.all([peer.drain(), ...turns]));
    expect(finished).toBe(4);
  });

  test("a drain waits a moment for another process's lock, but not for a standby's turn", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const [one, other] = [await open(peers[0]!), await open(peers[1]!)];
    const [brief] = await until(Promise.all([one.lock("brief"), one.lock("leader")]));
    const outcomes = ["brief", "leader"].map((name) =>
      other.lock(name).then(
        (lock) => new Promise((resolve) => lock.closingSignal.addEventListener("abort", () => resolve(lock.release()))),
        ({ code }) => code,
      ),
    );
    void sleep(peers[0]!, 2_000).then(() => brief.release());
    const startedAt = network.now;
    await until(peers[1]!.drain());
    expect(await Promise.all(outcomes)).toEqual([undefined, "closed"]);
    expect(network.now - startedAt).toBeLessThan(10_000);
  });

  test("a drain that times out names the lock and the remedy, and then frees the lock", async () => {
    const { peers, open, until } = await deployment(layout);
    const lock = await until((await open(peers[0]!)).lock("report"));
    await expect(until(peers[0]!.drain({ timeoutMs: 12_000 }))).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringMatching(/waiting for the lock "report" of the store "app"\. Release .* closingSignal/),
    });
    expect(lock.signal.reason).toMatchObject({ code: "closed" });
    await until((await open(peers[1]!)).lock("report", { waitMs: 3_000 }));
  });
});

test.each([0, 500, 5_000])(
  "with waitMs: %i, each caller in a line can tell a held lock from an outage",
  async (waitMs) => {
    const { peers, open, until, network } = await deployment(threeMachines);
    const keys = await open(peers[0]!);
    const attempt = () => keys.lock("report", { waitMs }).catch(({ code, detail }) => `${code} ${detail.code}`);
    await until((await open(peers[1]!)).lock("report"));
    expect(await until(Promise.all([attempt(), attempt()]))).toEqual(["timeout held", "timeout held"]);
    for (const peer of peers.slice(1)) network.crash(peer);
    await network.advance(10_000);
    expect(await until(Promise.all([attempt(), attempt()]))).toEqual(["timeout unavailable", "timeout unavailable"]);
  },
);

test.each([
  ["before", 2_000],
  ["during", 0],
])(
  "a standby does not fail the drain of the last machine, if it asks in vain %s that drain",
  async (_when, pauseMs) => {
    const { peers, open, until, network } = await deployment(threeMachines);
    await until((await open(peers[0]!)).lock("leader"));
    const outcome = (await open(peers[2]!)).lock("leader").catch(({ code }) => code);
    await network.advance(500);
    for (const peer of peers.slice(0, 2)) network.crash(peer);
    await network.advance(pauseMs);
    const startedAt = network.now;
    await until(peers[2]!.drain());
    expect(await outcome).toBe("closed");
    expect(network.now - startedAt).toBeLessThan(15_000);
  },
);

test("a lock outlasts the crash of the store's leader", async () => {
  const { peers, open, until, network, leader } = await deployment(threeMachines);
  await until((await open(peers[0]!)).get("ready"));
  const first = leader();
  const [holder, waiter] = peers.filter((peer) => peer !== first);
  const lock = await until((await open(holder!)).lock("report"));
  const other = await open(waiter!);
  network.crash(first);
  await expect(until(other.lock("report", { waitMs: 40_000 }))).rejects.toThrow("held by another caller");
  expect(lock.signal.aborted).toBe(false);
});

test.each([0, 1, 2])(
  "the signal of holder %i aborts before the other side of a partition gets the lock",
  async (cut) => {
    const { peers, open, until, network } = await deployment(threeMachines);
    const others = peers.filter((_peer, index) => index !== cut);
    const lock = await until((await open(peers[cut]!)).lock("report"));
    let hasAborted = false;
    lock.signal.addEventListener("abort", () => {
      hasAborted = true;
    });
    const keys = await open(others[0]!);
    network.partition([peers[cut]!], others);
    const take = (): Promise<Lock> => keys.lock("report").catch(take);
    expect(await until(take().then(() => hasAborted))).toBe(true);
    expect(lock.signal.reason).toMatchObject({ code: "expired" });
  },
);

test("a holder that was frozen finds its signal aborted at its first look", async () => {
  const { start, open, until, network } = await deployment(threeMachines);
  const frozen = start(undefined);
  const lock = await until((await open(frozen)).lock("report", { ttlMs: 8_000 }));
  network.freeze(frozen);
  await until((await open(network.peers[0]!)).lock("report"));
  network.thaw(frozen);
  expect(lock.signal.aborted).toBe(true);
});

test("the lock of a killed holder that nobody asks for is deleted", async () => {
  const { start, open, until, network, leader } = await deployment(threeMachines);
  const holder = start(undefined);
  await until((await open(holder)).lock("report"));
  network.crash(holder);
  await network.advance(30_000);
  expect(localStores(leader())[0]!.status).toMatchObject({ keys: 0, locks: 0 });
});

test("closing a handle releases its locks, and ends its waits", async () => {
  const { peers, open, until } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  const lock = await until(keys.lock("report"));
  const waiting = keys.lock("report").catch((error) => error.code);
  await until(keys.close());
  expect([lock.signal.aborted, await waiting]).toEqual([true, "closed"]);
  await expect(keys.get("x")).rejects.toMatchObject({ code: "closed" });
  await until((await open(peers[1]!)).lock("report", { waitMs: 0 }));
});

test("a lock that is granted while its handle closes is free at once", async () => {
  const { start, peers, open, until } = await deployment(threeMachines);
  const keys = await open(start(undefined));
  await until(keys.get("x"));
  const taking = keys.lock("report").catch((error) => error.code);
  await until(keys.close());
  expect(await taking).toBe("closed");
  await until((await open(peers[1]!)).lock("report", { waitMs: 0 }));
});

test.each(layouts)("on %s, a holder can close its peer while no time passes", async (_name, layout) => {
  const { peers, open, until } = await deployment(layout);
  for (const peer of peers.slice(0, 2)) {
    const lock = await until((await open(peer)).lock(peer.id));
    await peer.close();
    expect(lock.signal.aborted).toBe(true);
  }
});

test("the only process of a directory frees its locks when it closes, while no time passes", async () => {
  const { peers, start, open, until } = await deployment({ dataDir: "a", peers: 1 });
  await until((await open(peers[0]!)).lock("report"));
  await peers[0]!.close();
  await until((await open(start("a"))).lock("report", { waitMs: 0 }));
});

test("without a majority, a release neither delays nor fails a drain", async () => {
  const { network, peers, open, until } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  const lock = await until(keys.lock("released"));
  for (const peer of peers.slice(1)) network.crash(peer);
  await network.advance(2_000);
  peers[0]!.onDrain(() => void lock.release());
  const startedAt = network.now;
  await until(peers[0]!.drain({ timeoutMs: 1_500 }));
  expect(network.now - startedAt).toBeLessThan(1_000);
});

test.each([
  ["waits for a holder that loses its lock meanwhile", 0, true],
  ["does not wait for a lock that was lost before", 10_000, false],
])("a drain %s", async (_what, beforeMs, isAwaited) => {
  const { network, start, open, until } = await deployment(threeMachines);
  const holder = start(undefined);
  const lock = await until((await open(holder)).lock("report"));
  network.partition([holder]);
  await network.advance(beforeMs);
  let isReleased = false;
  void sleep(holder, 15_000).then(() => {
    isReleased = true;
    return lock.release();
  });
  await until(holder.drain());
  expect([lock.signal.reason.code, isReleased]).toEqual(["expired", isAwaited]);
});
