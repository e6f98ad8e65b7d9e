/** Replicas that leave: how long they stay, and what they report as lost. */
import { describe, expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, createTestNetwork, type Peer } from "../../../../src/index.ts";
import { empty, numbers, queueWorld, sleep } from "../../queue/support/world.ts";

const later = { delayMs: 1e9 };

test.each(["before the backlog", "after the backlog", "after the drains"])(
  "a blue-green rollout keeps a large backlog, and takes jobs throughout, if the new replicas start %s",
  async (when) => {
    const { network, replica, add, counts, events } = await queueWorld();
    const three = async () => [await replica(), await replica(), await replica()];
    const blue = await three();
    if (when === "before the backlog") await three();
    await add(
      numbers(40).map((one) => one.padEnd(60_000)),
      later,
    );
    if (when === "after the backlog") await three();
    const drains = Promise.all(blue.map(({ peer }) => peer.drain()));
    if (when === "after the drains") await three();
    await add(["new"], { ...later, waitMs: 1_000 });
    await network.until(drains);
    expect([await counts(), events]).toEqual([{ ...empty, delayed: 41 }, []]);
  },
);

describe("a handover that times out", () => {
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
  const { network, replica, add } = await queueWorld();
  const [leader] = [await replica(), await replica(), await replica()];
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

  test("starts no job at a separate worker once its follower has left with the jobs in a file", async () => {
    const { network, replica, start, add, runs } = await queueWorld();
    const all = [await replica({ copies: 1 }), await replica({ copies: 1, dataDir: "a" })];
    await add(numbers(40));
    (await start()).work(300, 2);
    await network.advance(100);
    await network.until(Promise.all(all.map(({ peer }) => peer.drain())));
    await replica({ copies: 1, dataDir: "a" });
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
