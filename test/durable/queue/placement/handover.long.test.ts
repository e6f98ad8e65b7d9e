/** Replicas that leave: what they send, how long they stay, and what they report as lost. */
import { describe, expect, test } from "vitest";
import { openQueue, recoverQueue } from "../../../../src/durable/queue/index.ts";
import { decodeMessage, type Reply, type Request } from "../../../../src/durable/queue/protocol/messages.ts";
import { transition } from "../../../../src/durable/queue/replication/replica-life-cycle.ts";
import { AnswerError, createTestNetwork, type Peer } from "../../../../src/index.ts";
import { empty, hooksOf, numbers, queueWorld, sleep, TestDisk } from "../support/world.ts";

const later = { delayMs: 1e9 };
/** Four of them fill a page. */
const largeJobs = (count: number) => numbers(count).map((one) => one.padEnd(60_000));

/** A world that counts the jobs that each replica receives from others, and can slow their transfer down. */
async function countingWorld() {
  const world = await queueWorld();
  const received = new Map<string, number>();
  const transfer = { pageMs: 0 };
  async function count(from: Peer, to: string, bytes: Uint8Array | undefined) {
    const records = bytes && decodeMessage<Request | Reply>(Buffer.from(bytes))?.records;
    const jobs = records?.filter(({ type }) => type === "job").length ?? 0;
    received.set(to, (received.get(to) ?? 0) + jobs);
    if (jobs > 0 && transfer.pageMs > 0) await sleep(from, transfer.pageMs);
  }
  async function replica() {
    const one = await world.start();
    const hooks = hooksOf(one.peer);
    const ask = hooks.ask.bind(hooks);
    hooks.ask = async (to, topic, payload, timeoutMs) => {
      await count(one.peer, to, payload);
      const answer = await ask(to, topic, payload, timeoutMs);
      await count(one.peer, one.peer.id, answer);
      return answer;
    };
    await openQueue(one.peer, "mail", { store: true });
    await world.network.advance(300);
    return one;
  }
  const three = async () => [await replica(), await replica(), await replica()];
  return { ...world, replica, three, received, transfer };
}

describe("a blue-green rollout", () => {
  test.each(["before the backlog", "after the backlog", "after the drains"])(
    "sends each job once to each new replica that starts %s",
    async (when) => {
      const { network, three, add, received, transfer, counts, events } = await countingWorld();
      const blue = await three();
      let green = when === "before the backlog" ? await three() : undefined;
      await add(largeJobs(40), later);
      await network.advance(500);
      transfer.pageMs = 100;
      if (when === "after the backlog") green = await three();
      const drains = blue.map(({ peer }) => peer.drain());
      green ??= await three();
      await network.until(Promise.all(drains));
      await network.advance(5_000);
      expect(green.map(({ peer }) => received.get(peer.id))).toEqual([40, 40, 40]);
      expect([await counts(), events]).toEqual([{ ...empty, delayed: 40 }, []]);
    },
  );

  test("fills the new replicas before the old ones drain, and drops those copies if the old ones stay", async () => {
    const { network, three, add } = await countingWorld();
    await three();
    await add(["a"], later);
    const green = await three();
    expect(green.map(({ local }) => local().storedJobs)).toEqual([1, 1, 0]);
    await network.advance(600_000);
    await add(["b"], later);
    await network.advance(500);
    expect(green.map(({ local }) => local().storedJobs)).toEqual([0, 0, 0]);
  });

  test("sends the whole backlog to the next leader before it fills the other new replicas", async () => {
    const { network, three, add, transfer, events } = await countingWorld();
    const [blue, green] = [await three(), await three()];
    await add(largeJobs(40), later);
    await network.advance(500);
    transfer.pageMs = 500;
    const drains = blue.map(({ peer }) => peer.drain());
    await network.until(() => green[0]!.local().storedJobs === 40);
    expect(green[1]!.local().storedJobs).toBeLessThanOrEqual(4);
    await network.until(Promise.all(drains));
    expect(events).toEqual([]);
  });

  test("accepts jobs while the old leader fills the new replicas", async () => {
    const { network, three, add, transfer } = await countingWorld();
    const [blue, green] = [await three(), await three()];
    await add(largeJobs(40), later);
    await network.advance(500);
    transfer.pageMs = 500;
    const drains = blue.map(({ peer }) => peer.drain());
    await network.advance(1_000);
    await add(["new"], { ...later, waitMs: 1_000 });
    expect(green[0]!.local().storedJobs).toBeLessThan(40);
    await network.until(() => green[0]!.local().role === "leader");
    expect(green[0]!.local().storedJobs).toBe(41);
    await network.until(Promise.all(drains));
  });
});

test("an empty leader fetches each job once, although three replicas offer it together", async () => {
  const { network, replica, start, add, received, transfer, counts } = await countingWorld();
  const disks = numbers(3).map(() => new TestDisk());
  const old = [];
  for (const disk of disks) old.push(await start({ disk }));
  await add(largeJobs(40), later);
  await network.advance(500);
  for (const { peer } of old) network.crash(peer);
  await network.advance(10_000);
  const { peer } = await replica();
  transfer.pageMs = 500;
  for (const disk of disks) await start({ disk });
  expect([await counts(), received.get(peer.id)]).toEqual([{ ...empty, delayed: 40 }, 40]);
});

describe("a handover that times out", () => {
  test.each(["before", "after"])(
    "reports as lost only what its successor lacks, if that started %s the drain",
    async (when) => {
      const { network, replica, three, add, transfer, events } = await countingWorld();
      const blue = await three();
      let green = when === "before" ? await replica() : undefined;
      const ids = await add(largeJobs(40), later);
      await network.advance(500);
      transfer.pageMs = 1_000;
      const drains = blue.map(({ peer }) => peer.drain({ timeoutMs: 6_000 }).catch(() => {}));
      green ??= await replica();
      await network.until(Promise.all(drains));
      await network.advance(5_000);
      const saved = green.local().storedJobs;
      const lost = new Set(events.flatMap((event) => event.lost?.keys ?? []));
      expect(saved).toBeGreaterThan(8);
      expect(saved).toBeLessThan(40);
      // The page that was under way may have arrived.
      expect([ids.slice(saved), ids.slice(saved - 4)]).toContainEqual([...lost]);
    },
  );

  test.each([
    [0, 1],
    [1, 0],
  ])(
    "reports no loss if replica %i drains while replica %i has the jobs, but is blocked",
    async (leaving, computing) => {
      const { network, add, events } = await queueWorld();
      const peers = [network.addPeer({ maxPauseMs: 60_000 }), network.addPeer({ maxPauseMs: 60_000 })];
      for (const peer of peers) {
        peer.on("storage", (event) => events.push(event));
        await openQueue(peer, "mail", { store: true });
        await network.advance(3_000);
      }
      await add(["a"], later);
      network.freeze(peers[computing]!);
      await expect(network.until(peers[leaving]!.drain({ timeoutMs: 4_000 }))).rejects.toMatchObject({
        code: "timeout",
      });
      expect(events).toEqual([]);
    },
  );
});

test("a leader's drain does not wait for a separate worker that is blocked", async () => {
  const { network, three, add } = await countingWorld();
  const [leader] = await three();
  const worker = network.addPeer({ maxPauseMs: 60_000 });
  (await openQueue(worker, "mail")).work(() => {});
  await add(["a"], later);
  await network.advance(3_000);
  network.freeze(worker);
  await expect(network.until(leader!.peer.drain({ timeoutMs: 8_000 }))).resolves.toBeUndefined();
});

describe("the last replica without a file", () => {
  test.each([
    [1, "drain"],
    [2, "drain"],
    [1, "close"],
  ])("runs the due jobs with copies: %i during a %s", async (copies, how) => {
    const { network, replica, add, runs, events } = await queueWorld();
    const all = [];
    while (all.length < copies) all.push(await replica({ copies }));
    await add(numbers(20));
    for (const { work } of all) work(200, 1);
    await network.until(Promise.all(all.map(({ peer, queue }) => (how === "drain" ? peer.drain() : queue.close()))));
    expect([runs.sort(), events]).toEqual([numbers(20).sort(), []]);
  });

  /** Two replicas, of which the one that runs `first` crashes. The other drains, and takes the rest of the jobs. */
  async function afterCrashIn(first: string, delayed: string[] = []) {
    const world = await queueWorld();
    const { network, replica, add, runs } = world;
    const [last, crashing] = [await replica(), await replica()];
    await add([first], { backoff: { initialMs: 0 } });
    await add(["a", "b"]);
    await add(delayed, later);
    crashing.work(1e6, 1);
    await network.until(() => runs.length === 1);
    if (first !== "poison") network.crash(crashing.peer);
    last.work(3_000, 1);
    return { ...world, last };
  }

  test("reports its lost jobs, even if one has crashed a worker and would crash this replica too", async () => {
    const { network, last, runs, events } = await afterCrashIn("poison", ["delayed"]);
    await expect(network.until(last.peer.drain())).rejects.toMatchObject({ code: "storage" });
    expect(runs).toEqual(["poison", "a", "b"]);
    expect(events.flatMap((event) => event.lost?.keys ?? [])).toHaveLength(2);
  });

  test("runs a job whose worker has crashed when no other job is left to lose", async () => {
    const { network, last, runs, events } = await afterCrashIn("innocent");
    await network.until(last.peer.drain());
    expect([runs, events]).toEqual([["innocent", "a", "b", "innocent"], []]);
  });

  test("does not restart a worker that the application has stopped", async () => {
    const { network, replica, add, runs } = await queueWorld();
    const { peer, work } = await replica({ copies: 1 });
    work()();
    await add(["a"]);
    await expect(network.until(peer.drain())).rejects.toMatchObject({ code: "storage" });
    expect(runs).toEqual([]);
  });

  test("neither runs nor reports the jobs that are in the file of a replica that has drained", async () => {
    const { network, replica, add, runs, events } = await queueWorld();
    const [app, dedicated] = [await replica(), await replica({ dataDir: "mail" })];
    await add(["a"]);
    await network.until(dedicated.peer.drain());
    app.work();
    await network.until(app.peer.drain());
    expect([runs, events]).toEqual([[], []]);
  });

  test("starts no job at a separate worker once its follower has left with the jobs in a file", async () => {
    const { network, replica, start, add, runs } = await queueWorld();
    const disk = new TestDisk();
    const all = [await replica({ copies: 1 }), await replica({ copies: 1, disk })];
    await add(numbers(40));
    (await start()).work(300, 2);
    await network.advance(100);
    await network.until(Promise.all(all.map(({ peer }) => peer.drain())));
    await replica({ copies: 1, disk });
    await network.advance(20_000);
    expect(runs.sort()).toEqual(numbers(40).sort());
  });

  test("waits for no successor if it has no contacts and has never met a peer", async () => {
    const network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers as [Peer];
    const lost: unknown[] = [];
    peer.on("storage", (event) => lost.push(event.lost?.keys));
    const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
    const ids = await network.until(Promise.all(["fails", "a", "b"].map((one) => queue.add(one))));
    queue.work((job) => (job.text() === "fails" ? Promise.reject(new AnswerError("no")) : sleep(peer, 700)));
    const began = network.now;
    await expect(network.until(peer.drain())).rejects.toMatchObject({ code: "storage" });
    expect(lost).toEqual([[ids[0]]]);
    expect(network.now - began).toBeLessThan(5_000);
  });
});

test.each([
  ["leader", 3],
  ["follower", 3],
  ["leader", 2],
  ["follower", 2],
])("a %s that drains as one of %i replicas with files keeps the jobs in its own file", async (role, count) => {
  const { network, replica, add } = await queueWorld();
  const disks = numbers(count).map(() => new TestDisk());
  const all = [];
  for (const disk of disks) all.push(await replica({ disk }));
  await add(["a"], later);
  const index = role === "leader" ? 0 : 1;
  await network.until(all[index]!.peer.drain());
  const alone = await queueWorld();
  expect((await alone.replica({ disk: disks[index] })).local().storedJobs).toBe(1);
});

describe("a file that was handed over", () => {
  /** The first of two files with one copy has drained with a waiting job, which the second has then finished. */
  async function handedOver() {
    const world = await queueWorld();
    const { network, replica, add } = world;
    const disks = [new TestDisk(), new TestDisk()];
    const [first, second] = [
      await replica({ disk: disks[0], copies: 1 }),
      await replica({ disk: disks[1], copies: 1 }),
    ];
    await add(["finished"]);
    await network.until(first.peer.drain());
    second.work();
    await network.advance(1_000);
    await network.until(second.peer.drain());
    return { ...world, restart: (index, skewMs = 0) => replica({ disk: disks[index], copies: 1 }, skewMs) };
  }

  test("repeats no job if it starts a few seconds before its successor", async () => {
    const { network, restart, runs, events, counts } = await handedOver();
    (await restart(0)).work();
    await network.advance(5_000);
    await restart(1);
    await network.advance(15_000);
    expect([runs, await counts(), events]).toEqual([["finished"], empty, []]);
  });

  test("continues the queue with a warning if its successor never returns", async () => {
    const { restart, add, events, counts } = await handedOver();
    await restart(0);
    await add(["new"]);
    expect([(await counts()).waiting, events.map(({ code }) => code)]).toEqual([2, ["queue-recovered"]]);
  });

  test("does not wait for a successor that was in memory", async () => {
    const { network, replica, add } = await queueWorld();
    const disk = new TestDisk();
    const stopped = [await replica({ disk }), await replica()];
    await add(["old"]);
    for (const { peer } of stopped) await network.until(peer.drain().catch(() => {}));
    const [{ queue }] = [await replica({ disk }), await replica()];
    await network.until(queue.add("new", { waitMs: 3_000 }));
    expect(await network.until(queue.count("waiting"))).toBe(2);
  });

  test("waits for the other of two directories until a recovery, and then has its jobs", async () => {
    const { network, replica, add } = await queueWorld();
    const stopped = [await replica({ dataDir: "a" }), await replica({ dataDir: "b" })];
    await add(["old"]);
    for (const { peer } of stopped) await network.until(peer.drain());
    const [{ queue }] = [await replica({ dataDir: "a" }), await replica()];
    await expect(network.until(queue.count("waiting"))).rejects.toThrow("which stopped last");
    await network.until(recoverQueue(queue));
    await network.until(queue.add("new", { waitMs: 3_000 }));
    expect(await network.until(queue.count("waiting"))).toBe(2);
  });

  const laterMs = 2 * 86_400_000;

  /** Restarts some files together, once their completion records have expired. Each restart begins a term. */
  async function age(network, start: () => Promise<{ queue; peer: Peer }[]>, restarts: number) {
    for (let round = 0; round < restarts; round++) {
      const all = await start();
      const { queue } = all[0]!;
      await network.until(queue.add("new").then((id) => queue.remove(id)));
      await network.until(Promise.all(all.map(({ peer }) => peer.drain())));
    }
  }

  test.each([
    ["leads", 1],
    ["follows", 1],
    ["leads", 40],
    ["follows", 40],
  ])("brings back no job that was finished and forgotten, if it %s after %i terms", async (role, terms) => {
    const { network, restart, runs, events, counts, doubtful } = await handedOver();
    await age(network, async () => [await restart(1, laterMs)], terms);
    for (const index of role === "leads" ? [0, 1] : [1, 0]) (await restart(index, laterMs)).work();
    await network.advance(15_000);
    expect([runs, await counts(), await doubtful(), events]).toEqual([["finished"], empty, [], []]);
  });

  test("brings back no job that its two successors have finished and forgotten, after 40 terms", async () => {
    const { network, replica, add, runs, counts, doubtful } = await queueWorld();
    const [old, ...disks] = [new TestDisk(), new TestDisk(), new TestDisk()];
    const start = (skewMs: number) => Promise.all(disks.map((disk) => replica({ disk }, skewMs)));
    const [first, successors] = [await replica({ disk: old }), await start(0)];
    await add(["finished"]);
    await network.until(first.peer.drain());
    successors[0]!.work();
    await network.advance(1_000);
    await network.until(Promise.all(successors.map(({ peer }) => peer.drain())));
    await age(network, () => start(laterMs), 40);
    await start(laterMs);
    (await replica({ disk: old }, laterMs)).work();
    await network.advance(15_000);
    expect([runs, await counts(), await doubtful()]).toEqual([["finished"], empty, []]);
  });

  test("keeps, after 40 terms, a job that the one remaining voter has missed", async () => {
    const { network, replica, add, doubtful } = await queueWorld();
    const [old, ...disks] = [new TestDisk(), new TestDisk(), new TestDisk()];
    const drained = [await replica({ disk: new TestDisk() }), await replica({ disk: old })];
    const absent = await replica({ disk: disks[0] });
    await add(["known"], later);
    await network.advance(2_000);
    network.crash(absent.peer);
    await network.advance(10_000);
    await add(["missed"], later);
    for (const { peer } of drained) await network.until(peer.drain());
    const start = (skewMs: number) => Promise.all(disks.map((disk) => replica({ disk }, skewMs)));
    const recovered = await start(laterMs);
    await network.until(recoverQueue(recovered[0]!.queue));
    await network.advance(5_000);
    await network.until(Promise.all(recovered.map(({ peer }) => peer.drain())));
    await age(network, () => start(laterMs), 20);
    await age(network, () => start(2 * laterMs), 20);
    await start(2 * laterMs);
    await replica({ disk: old }, 2 * laterMs);
    await network.advance(15_000);
    expect(await doubtful()).toEqual(["missed"]);
  });

  test("keeps a job that an even older file has never had, however many terms that file has led since", async () => {
    const { network, replica, add, doubtful } = await queueWorld();
    const disks = [new TestDisk(), new TestDisk(), new TestDisk()];
    const start = (index: number, skewMs = 0) => replica({ disk: disks[index], copies: 1 }, skewMs);
    const [oldest, older, last] = [await start(0), await start(1), await start(2)];
    await add(["known"], later);
    await network.until(oldest.peer.drain());
    await add(["unknown"], later);
    await network.until(older.peer.drain());
    network.crash(last.peer);
    await age(network, async () => [await start(0, laterMs)], 20);
    await age(network, async () => [await start(0, 2 * laterMs)], 20);
    for (const index of [0, 1]) await start(index, 2 * laterMs);
    await network.advance(15_000);
    expect(await doubtful()).toEqual(["unknown"]);
  });
});

test("a replica cannot serve again once it has announced that it drains", () => {
  expect(transition("released", "draining")).toBe("draining");
  expect(() => transition("draining", "serving")).toThrow("broken invariant");
});
