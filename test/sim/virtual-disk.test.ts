/** The faults that tests inject into the disk of a virtual data directory. */
import { expect, onTestFinished, test } from "vitest";
import { openQueue, type Queue } from "../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../src/index.ts";
import { diskOf, VirtualDisk } from "../../src/sim/data-directory/virtual-disk.ts";
import { VirtualVolume } from "../../src/sim/data-directory/virtual-volume.ts";
import { listed, sleep } from "../durable/queue/support/world.ts";

/** One machine, whose queue has the job "first". */
async function machine() {
  const network = await createTestNetwork({ peers: 0, dataDir: "a" });
  onTestFinished(() => network.close());
  const start = async (): Promise<{ peer: Peer; queue: Queue }> => {
    const peer = network.addPeer();
    return { peer, queue: await network.until(openQueue(peer, "mail")) };
  };
  const { peer, queue } = await start();
  await network.until(queue.add("first"));
  const jobsAfter = async (fault: () => void): Promise<string[]> => {
    network.crash(peer);
    fault();
    return network.until(listed((await start()).queue, "waiting"));
  };
  return { network, disk: diskOf(network, "a"), peer, queue, jobsAfter };
}

test("a power loss keeps what was synced, and as much of the rest as the test chooses", () => {
  const disk = new VirtualDisk(new VirtualVolume("/data", 0));
  disk.volume.replicaFiles.set("hearsay.1.raft", { bytes: Buffer.from("abcde"), size: 5, syncedSize: 3 });
  disk.losePower((unsynced) => unsynced.subarray(0, 1));
  expect(`${disk.readReplicaFile("hearsay.1.raft")}`).toBe("abcd");
});

test("a confirmed job survives a power loss", async () => {
  const { disk, jobsAfter } = await machine();
  expect(await jobsAfter(() => disk.losePower())).toEqual(["first"]);
});

test("a wiped disk has no jobs", async () => {
  const { disk, jobsAfter } = await machine();
  expect(await jobsAfter(() => disk.wipe())).toEqual([]);
});

test("a restored disk has the jobs of its backup", async () => {
  const { network, disk, queue, jobsAfter } = await machine();
  const backup = disk.backUp();
  await network.until(queue.add("second"));
  expect(await jobsAfter(() => disk.restore(backup))).toEqual(["first"]);
});

test("a damaged log is set aside", async () => {
  const { network, disk, queue, jobsAfter } = await machine();
  for (const text of ["second", "third"]) await network.until(queue.add(text));
  const name = disk.replicaFiles.findLast((file) => file.endsWith(".raft"))!;
  const damaged = disk.readReplicaFile(name);
  damaged[damaged.indexOf("first")] = 0;
  await jobsAfter(() => disk.writeReplicaFile(name, damaged));
  expect(disk.readReplicaFile(`hearsay.aside/damaged-1/${name}`)).toEqual(damaged);
});

test("a slow disk delays the confirmation of a job", async () => {
  const { network, disk, peer, queue } = await machine();
  disk.volume.beforeCall = () => sleep(peer, 700);
  const startedAt = network.now;
  await network.until(queue.add("second"));
  expect(network.now - startedAt).toBeGreaterThanOrEqual(700);
});

test.each([
  ["full", { isFull: true }, "full"],
  ["broken", { beforeCall: () => Promise.reject(new Error("input/output error")) }, "input/output error"],
])("a %s disk confirms no job", async (_name, fault, text) => {
  const { network, disk, queue } = await machine();
  Object.assign(disk.volume, fault);
  await expect(network.until(queue.add("second"))).rejects.toThrow(text);
});
