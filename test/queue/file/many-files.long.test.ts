/** The files of one process share its memory and its disk. */
import { expect, test } from "vitest";
import { asFileBytes } from "../../../src/queue/file/file-bytes.js";
import { inTurn } from "../../../src/queue/file/read-turns.js";
import { SharedSlack } from "../../../src/queue/file/slack.js";
import { Requests } from "../../../src/queue/group/storage-requests.js";
import { StoredQueues } from "../../../src/queue/host/stored-queues.js";
import { openQueue } from "../../../src/queue/index.js";
import { HeapShare } from "../../../src/queue/model/heap-share.js";
import { hooksOf, listed, numbers, queueWorld, sleep, TestDisk } from "../support/world.js";

/** A process that finds these files, each of which takes a while to read. */
async function restart(names: string[], readMs: (name: string) => number) {
  const { network } = await queueWorld();
  const peer = network.addPeer();
  const hooks = hooksOf(peer);
  const seen = { reading: 0, mostReading: 0, read: [] as string[], warnings: [] as string[] };
  for (const one of network.peers) one.on("queue-trouble", ({ queue }) => seen.warnings.push(queue));
  const fileOf = (name: string) =>
    Object.assign(new TestDisk(), {
      deleteOnClose() {},
      async openInPieces() {
        seen.mostReading = Math.max(seen.mostReading, ++seen.reading);
        await sleep(peer, readMs(name));
        seen.reading--;
        seen.read.push(name);
        return asFileBytes(Buffer.alloc(0));
      },
    });
  const queues = new StoredQueues(
    { peer, hooks, requests: Requests.of(peer, hooks), folder: { queues: () => names, fileOf }, isBullmq: false },
    { interestIn: () => "none", optionsOf: () => ({ copies: 1 }), standingOfFile: () => "found" },
  );
  queues.start();
  await network.advance(500);
  return { network, queues, seen };
}

test("files are read four at a time, and no process warns of the replicas that wait their turn", async () => {
  const { network, seen } = await restart([...numbers(70), "mail"], () => 900);
  await network.advance(30_000);
  expect([seen.read.length, seen.mostReading, seen.warnings]).toEqual([71, 4, []]);
});

test("a queue that the application asks for overtakes the others, and files that hang are still reported", async () => {
  const hanging = numbers(4);
  const { network, queues, seen } = await restart([...numbers(20), "mail"], (name) =>
    hanging.includes(name) ? 1e9 : 100,
  );
  await network.until(queues.store("mail"));
  expect(seen.read[0]).toBe("mail");
  await network.advance(30_000);
  expect([seen.read.length, seen.warnings.sort()]).toEqual([17, hanging]);
});

test.each([
  [1_000, 20],
  [2 * 2 ** 20, 8],
  [100 * 2 ** 20, 4],
])("of twenty slow custom storages with %i bytes, %i are read at a time", async (bytes, expected) => {
  const { network } = await queueWorld();
  const peer = network.addPeer();
  let [reading, mostReading] = [0, 0];
  async function read(opened) {
    mostReading = Math.max(mostReading, ++reading);
    await sleep(peer, 100);
    opened(bytes);
    await sleep(peer, 100);
    reading--;
  }
  await network.until(Promise.all(numbers(20).map(() => inTurn(hooksOf(peer), true, read))));
  expect(mostReading).toBe(expected);
});

test("forty queues on slow custom storages open in about the time of two", async () => {
  const { network } = await queueWorld();
  const peer = network.addPeer();
  const slowDisk = () => Object.assign(new TestDisk(), { open: () => sleep(peer, 200).then(() => Buffer.alloc(0)) });
  const begunAt = network.now;
  await network.until(Promise.all(numbers(40).map((name) => openQueue(peer, name, { copies: 1, file: slowDisk() }))));
  expect(network.now - begunAt).toBeLessThan(600);
});

test.each([
  [256, 92],
  [4_096, 36],
])("with a heap of %i MiB, %i of a hundred files with 1 MiB of dead records are compacted", async (heapMiB, count) => {
  const { schedule } = hooksOf((await queueWorld()).network.addPeer());
  HeapShare.of(schedule).heapBytes = heapMiB * 2 ** 20;
  let compactions = 0;
  for (const _ of numbers(100)) SharedSlack.of(schedule).update({ compact: () => compactions++ }, 2 ** 20);
  expect(compactions).toBe(count);
});

test("the dead records of idle queues have a common limit, and a restart drops them", async () => {
  const { network } = await queueWorld();
  const files = numbers(8).map(() => new TestDisk());
  const totalBytes = () => files.reduce((sum, { content }) => sum + content.length, 0);
  const [first, second] = [network.addPeer(), network.addPeer()];
  HeapShare.of(hooksOf(first).schedule).heapBytes = 256 * 2 ** 20;
  for (const [index, file] of files.entries()) {
    const queue = await network.until(openQueue(first, `tenant-${index}`, { copies: 1, file }));
    await network.until(queue.add("kept"));
    for (const _ of numbers(3)) await network.until(queue.add("x".repeat(800_000)).then((id) => queue.remove(id)));
  }
  await network.advance(100);
  expect(totalBytes()).toBeLessThan(8 * 2 ** 20);
  network.crash(first);
  for (const [index, file] of files.entries()) {
    const queue = await network.until(openQueue(second, `tenant-${index}`, { copies: 1, file }));
    expect((await network.until(queue.counts())).waiting).toBe(1);
  }
  expect(totalBytes()).toBeLessThan(20_000);
});

test("jobs that were promoted together keep their order when a restart compacts the file", async () => {
  const { network } = await queueWorld();
  const file = new TestDisk();
  const open = () => network.until(openQueue(network.addPeer(), "mail", { copies: 1, file }));
  let queue = await open();
  const ids = await network.until(Promise.all(numbers(5).map((payload) => queue.add(payload))));
  await network.until(Promise.all([3, 0, 4, 1].map((index) => queue.promote(ids[index]))));
  await network.until(queue.add("x".repeat(100_000)).then((id) => queue.remove(id)));
  for (const _ of numbers(2)) queue = await network.until(queue.close()).then(open);
  expect(await network.until(listed(queue, "waiting"))).toEqual(["1", "4", "0", "3", "2"]);
});
