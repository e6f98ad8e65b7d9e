/** A queue that stays open keeps its files and leaves no tombstone, so it is a merge that removes the jobs of a backup. */
import { expect, test } from "vitest";
import { deleteQueue, openQueue } from "../../../../src/durable/queue/index.ts";
import type { Peer } from "../../../../src/index.ts";
import { diskWith, numbers, queueWorld, sleep, TestDisk } from "../support/world.ts";

/** Three replicas of a queue with five jobs. */
async function filled(copies = 3) {
  const world = await queueWorld();
  const { network, client } = world;
  const disks = [new TestDisk(), new TestDisk(), new TestDisk()];
  const start = (index: number, skewMs = 0) => world.replica({ disk: disks[index]!, copies }, skewMs);
  const replicas = [await start(0), await start(1), await start(2)];
  await world.add(numbers(5));
  await network.advance(2_000);
  return {
    ...world,
    disks,
    replicas,
    start,
    erase: () => network.until(deleteQueue(network.peers[0]!, "mail")).then(() => network.advance(5_000)),
    stop: (index: number) => network.until(replicas[index]!.peer.drain()),
    warnings: () => world.events.filter(({ code }) => code === "file-set-aside").map(({ message }) => message),
    kept: () => disks.flatMap(({ aside }, index) => (aside === undefined ? [] : [index])),
    waiting: () => network.until(client.count("waiting")),
  };
}

test.each([
  ["starts first", [0], [0, 1, 2]],
  ["starts last", [0], [1, 2, 0]],
  ["follows another that has one", [0, 1], [0, 1, 2]],
])("a backup is set aside before a merge empties it, if its replica %s", async (_title, restored, order) => {
  const { network, disks, replicas, start, erase, add, warnings, kept, waiting } = await filled();
  const backups = disks.map(({ content }) => content);
  await erase();
  await add(["new"]);
  await network.advance(1_000);
  for (const { peer } of replicas) network.crash(peer);
  await network.advance(20_000);
  for (const index of restored) disks[index]!.content = backups[index]!;
  for (const index of order) await start(index);
  await network.advance(20_000);
  expect([await waiting(), kept()]).toEqual([1, restored]);
  expect(warnings()).toEqual(restored.map(() => expect.stringMatching(/with 5 jobs was set aside.*--new-ids$/)));

  const other = await queueWorld();
  const disk = diskWith(disks[restored.at(-1)!]!.aside!);
  const { queue } = await other.replica({ disk });
  expect((await other.network.until(queue.status())).counts.waiting).toBe(5);
});

test.each([0, 3_600_000])(
  "rolling restarts before and after a deletion set no file aside, with a clock that is %i ms ahead",
  async (skewMs) => {
    const { replicas, start, stop, erase, add, warnings, kept, waiting } = await filled(2);
    for (let round = 0; round < 3; round++) {
      for (const index of [0, 1, 2]) {
        await stop(index);
        await add(["during a restart"]);
        replicas[index] = await start(index, index === 1 ? skewMs : 0);
      }
      await erase();
      await add(["new"]);
    }
    expect([await waiting(), warnings(), kept()]).toEqual([1, [], []]);
  },
);

test("a running replica that is cut off during a deletion sets no file aside", async () => {
  const { network, start, stop, erase, warnings, kept, waiting } = await filled(2);
  await stop(2);
  const { peer } = await start(2);
  await network.advance(2_000);
  network.partition([peer]);
  await network.advance(20_000);
  await erase();
  network.heal();
  await network.advance(120_000);
  expect([await waiting(), warnings(), kept()]).toEqual([0, [], []]);
});

/** All replicas are down, and the first has missed a deletion. */
async function missedByFirst() {
  const world = await filled(2);
  const { network, replicas, erase, add } = world;
  network.crash(replicas[0]!.peer);
  await network.advance(20_000);
  await erase();
  await add(["new"]);
  for (const { peer } of replicas.slice(1)) network.crash(peer);
  await network.advance(20_000);
  return world;
}

test.each([
  ["fails", [1, 0], () => Promise.reject(new Error("unsupported")), [/could not be set aside first: unsupported/]],
  ["is slow", [1, 0], (peer: Peer) => sleep(peer, 40_000), [/was set aside as disk-1\/mail.queue/]],
  ["hangs in the leader", [0, 1, 2], () => new Promise<string>(() => {}), []],
])("the queue continues if setting a file aside %s", async (_title, order, setAside, expected) => {
  const { network, disks, start, add, warnings, waiting } = await missedByFirst();
  disks[0]!.beforeCall = (call) => call === "set-aside" && setAside(network.peers[0]!);
  for (const index of order) await start(index);
  await network.advance(60_000);
  await add(["later"]);
  expect([await waiting(), warnings()]).toEqual([2, expected.map((text) => expect.stringMatching(text))]);
});

test("a leader that empties itself long after the name was used again sets no file with live jobs aside", async () => {
  const { network, client } = await queueWorld();
  await network.until(client.close());
  const peers = new Map<string, Peer>();
  const warned: string[] = [];
  async function start(dataDir: string) {
    const peer = network.addPeer({ dataDir });
    peers.set(dataDir, peer);
    peer.on("storage", ({ code }) => code === "file-set-aside" && warned.push(dataDir));
    void openQueue(peer, "other");
    await network.advance(8_000);
  }
  async function crash(...names: string[]) {
    for (const name of names) network.crash(peers.get(name)!);
    await network.advance(30_000);
  }
  async function addJob() {
    const queue = await network.until(openQueue(peers.get("b")!, "mail"));
    await network.until(queue.add("job"));
    const count = await network.until(queue.count("waiting"));
    await network.until(queue.close());
    await network.advance(15_000);
    return count;
  }
  for (const name of "abc") await start(name);
  await addJob();
  await crash("a");
  await start("d");
  await network.until(deleteQueue(peers.get("b")!, "mail"));
  await network.advance(120_000);
  await addJob();
  await crash(..."bcd");
  for (const name of "abcd") await start(name);
  await network.advance(60_000);
  expect([await addJob(), warned]).toEqual([2, ["a"]]);
});
