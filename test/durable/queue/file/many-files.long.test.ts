/** The files of one process share its memory and its disk. */
import { expect, test } from "vitest";
import { asFileBytes } from "../../../../src/durable/queue/file/file-bytes.ts";
import { SharedSlack } from "../../../../src/durable/queue/file/slack.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { HeapShare } from "../../../../src/durable/queue/model/heap-share.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { addPeerOn, hooksOf, listed, numbers, queueWorld, sleep, TestDisk } from "../support/world.ts";

/** A process that finds these files, each of which takes a while to read. */
async function restart(names: string[], readMs: (name: string) => number) {
  const network = closedAtEnd(await createTestNetwork({ peers: 0 }));
  const peer = network.addPeer({ dataDir: "data" });
  const sibling = network.addPeer({ dataDir: "data" });
  const seen = { reading: 0, mostReading: 0, read: [] as string[], warnings: [] as string[] };
  for (const one of network.peers) one.on("queue-trouble", ({ queue }) => seen.warnings.push(queue));
  const { folder } = hooksOf(peer).dataDirectory;
  const { queues, fileOf } = folder;
  folder.queues = () => [...new Set([...names, ...queues.call(folder)])];
  folder.fileOf = (name: string) => {
    const file = fileOf.call(folder, name);
    async function openInPieces() {
      seen.mostReading = Math.max(seen.mostReading, ++seen.reading);
      await sleep(peer, readMs(name));
      seen.reading--;
      seen.read.push(name);
      return asFileBytes(await file.open());
    }
    return names.includes(name) ? Object.assign(file, { openInPieces }) : file;
  };
  await network.advance(500);
  return { network, peer, sibling, seen };
}

test("files are read four at a time, and no process warns of the replicas that wait their turn", async () => {
  const { network, sibling, seen } = await restart([...numbers(70), "mail"], () => 900);
  await network.until(openQueue(sibling, "mail"));
  await network.advance(30_000);
  expect([seen.read.length, seen.mostReading, seen.warnings]).toEqual([71, 4, []]);
});

test("a queue that the application asks for overtakes the others, and files that hang are still reported", async () => {
  const hanging = numbers(4);
  const { network, peer, seen } = await restart([...numbers(20), "mail"], (name) =>
    hanging.includes(name) ? 1e9 : 100,
  );
  await network.until(openQueue(peer, "mail"));
  expect(seen.read[0]).toBe("mail");
  await network.advance(30_000);
  expect([seen.read.length, seen.warnings.sort()]).toEqual([17, hanging]);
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
  const disks = numbers(8).map(() => new TestDisk());
  const totalBytes = () => disks.reduce((sum, { content }) => sum + content.length, 0);
  const byQueue = Object.fromEntries(disks.map((disk, index) => [`tenant-${index}`, disk]));
  const first = addPeerOn(network, byQueue);
  HeapShare.of(hooksOf(first).schedule).heapBytes = 256 * 2 ** 20;
  for (const name of Object.keys(byQueue)) {
    const queue = await network.until(openQueue(first, name, { copies: 1 }));
    await network.until(queue.add("kept"));
    for (const _ of numbers(3)) await network.until(queue.add("x".repeat(800_000)).then((id) => queue.remove(id)));
  }
  await network.advance(100);
  expect(totalBytes()).toBeLessThan(8 * 2 ** 20);
  network.crash(first);
  const second = addPeerOn(network, byQueue);
  for (const name of Object.keys(byQueue)) {
    const queue = await network.until(openQueue(second, name, { copies: 1 }));
    expect((await network.until(queue.counts())).waiting).toBe(1);
  }
  expect(totalBytes()).toBeLessThan(20_000);
});

test("jobs that were promoted together keep their order when a restart compacts the file", async () => {
  const { network, replica } = await queueWorld();
  const open = () => replica({ copies: 1, dataDir: "data" });
  let { peer, queue } = await open();
  const ids = await network.until(Promise.all(numbers(5).map((payload) => queue.add(payload))));
  await network.until(Promise.all([3, 0, 4, 1].map((index) => queue.promote(ids[index]))));
  await network.until(queue.add("x".repeat(100_000)).then((id) => queue.remove(id)));
  for (const _ of numbers(2)) ({ peer, queue } = await network.until(peer.close()).then(open));
  expect(await network.until(listed(queue, "waiting"))).toEqual(["1", "4", "0", "3", "2"]);
});
