import { expect, test } from "vitest";
import { listQueues, openQueue, type Queue, recoverQueue } from "../../../../src/durable/queue/index.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { threeMachines } from "../../keys/support.ts";
import { machines, type World } from "./support.ts";

const open = (world: World, peer: Peer, name = "mail") => world.until(openQueue(peer, name));

/** Runs all jobs that can start, and gives their values. */
async function runAll(world: World, queue: Queue): Promise<string[]> {
  const values: string[] = [];
  const stop = queue.work((job) => void values.push(job.text()), { concurrency: 64 });
  await world.network.advance(5_000);
  stop();
  await world.network.advance(100);
  return values.sort();
}

/** B and C go on without A, and stop. A is then recovered alone. */
async function split(whileApart: (world: World, queue: Queue) => Promise<unknown>) {
  const world = await machines(threeMachines);
  const { network, peers, until } = world;
  const queue = await open(world, peers[1]!);
  await until(queue.add("shared"));
  await network.advance(2_000);
  network.crash(peers[0]!);
  await whileApart(world, queue);
  for (const peer of peers.slice(1)) network.crash(peer);
  await network.advance(20_000);
  const a = world.start("a");
  const winner = await open(world, a);
  await until(recoverQueue(winner, { copies: 1 }));
  return { ...world, a, winner };
}

test("the loser's later jobs run once, also when its second voter returns hours after the first", async () => {
  const world = await split(({ until }, queue) => until(Promise.all([queue.add("one"), queue.add("two")])));
  expect(await runAll(world, world.winner)).toEqual(["shared"]);
  world.start("b");
  await world.network.advance(10_000);
  expect(await runAll(world, world.winner)).toEqual(["one", "two"]);
  for (const peer of world.running()) world.network.crash(peer);
  await world.network.advance(5 * 3_600_000);
  const [a] = ["a", "b", "c"].map((dataDir) => world.start(dataDir));
  await world.network.advance(15_000);
  expect([await runAll(world, await open(world, a!)), world.asidesOf("c")]).toEqual([[], ["superseded-1"]]);
});

test("a job of the loser whose key is taken is doubtful, and the winner's pause and schedules stay", async () => {
  const world = await split(async ({ until }, queue) => {
    await until(queue.add("of the loser", { key: "invoice" }));
    await until(queue.schedule("report", "run", { everyMs: 1_000 }));
    await until(queue.pause());
  });
  await world.until(world.winner.add("of the winner", { key: "invoice" }));
  world.start("b");
  await world.network.advance(10_000);
  expect(await runAll(world, world.winner)).toEqual(["of the winner", "shared"]);
  const doubtful = await world.until(Array.fromAsync(world.winner.failed({ doubtful: true })));
  expect(doubtful.map((job) => job.text())).toEqual(["of the loser"]);
  expect(world.messagesOf("jobs-doubtful")).toEqual([expect.stringContaining("hearsay queue failed mail --doubtful")]);
});

test("a queue that the loser has added comes with its pause and its delays", async () => {
  const world = await split(async (apart) => {
    const added = await open(apart, apart.peers[1]!, "added");
    await apart.until(Promise.all([added.add("now"), added.add("later", { delayMs: 3_600_000 }), added.pause()]));
  });
  world.start("b");
  await world.network.advance(10_000);
  expect((await world.until(listQueues(world.a))).map(({ name }) => name)).toEqual(["added", "mail"]);
  const added = await open(world, world.a, "added");
  expect(await runAll(world, added)).toEqual([]);
  await world.until(added.resume());
  expect(await runAll(world, added)).toEqual(["now"]);
  expect((await world.until(added.counts())).delayed).toBe(1);
});

test("wherever bytes are flipped, a lone directory goes on, keeps most jobs, and runs none with a wrong value", async () => {
  const world = await machines({ dataDir: "a", peers: 1 });
  const disk = world.disk("a");
  const values = Array.from({ length: 300 }, (_, n) => `job ${n} `.repeat(n % 10 ? 10 : 2_000));
  const queue = await open(world, world.peers[0]!);
  await world.until(queue.schedule("report", "run", { everyMs: 86_400_000 }));
  for (const [n, value] of values.entries()) await world.until(queue.add(value, n % 3 ? {} : { key: `key ${n}` }));
  await world.network.advance(100);
  const stop = () => {
    for (const peer of world.running()) world.network.crash(peer);
    disk.losePower();
  };
  stop();
  const backup = disk.backUp();
  const random = seededRandom(149);
  let kept = 0;
  const rounds = 24;
  for (let round = 0; round < rounds; round++) {
    disk.restore(backup);
    for (const name of disk.replicaFiles.filter((one) => one.endsWith(round % 6 === 0 ? "raft" : "db"))) {
      const bytes = disk.readReplicaFile(name);
      for (let flips = 0; flips < 6; flips++) {
        // The tables begin on the first pages, whose rows are at their ends.
        const at = round % 2 ? random.below(bytes.length) : 4_096 * (1 + random.below(30)) - 1 - random.below(150);
        bytes[at % bytes.length]! ^= 1 << random.below(8);
      }
      disk.writeReplicaFile(name, bytes);
    }
    const peer = world.start("a");
    const queues = [await open(world, peer), await open(world, peer, "lost+found/1")];
    const ran = (await Array.fromAsync(queues, (one) => runAll(world, one))).flat().filter((value) => value !== "run");
    expect(values, `round ${round}`).toEqual(expect.arrayContaining(ran));
    await world.until(queues[0]!.add("goes on"));
    kept += new Set(ran).size;
    stop();
  }
  expect(world.messagesOf("file-damaged").length).toBeGreaterThan(rounds / 2);
  expect(kept).toBeGreaterThan(0.8 * rounds * values.length);
});

test("a schedule that is replayed after a salvage does not take the run of another", async () => {
  for (let removed = 0; removed < 5; removed++) {
    const world = await machines({ dataDir: "a", peers: 1 });
    const [disk, queue] = [world.disk("a"), await open(world, world.peers[0]!)];
    // The rebuilt queue has used fewer turns than the old one, by a number that depends on the jobs that are gone.
    for (let count = 0; count < removed; count++) await world.until(queue.remove(await world.until(queue.add("gone"))));
    await world.until(queue.schedule("first", "first", { everyMs: 60_000 }));
    await world.network.advance(1_000);
    await world.until(queue.schedule("second", "second", { everyMs: 60_000 }));
    world.network.crash(world.peers[0]!);
    const log = disk.replicaFiles.findLast((name) => name.endsWith("raft"))!;
    const bytes = disk.readReplicaFile(log);
    bytes[bytes.indexOf("first")]! ^= 1;
    disk.writeReplicaFile(log, bytes);
    const next = await open(world, world.start("a"));
    await world.network.advance(60_000);
    expect(await runAll(world, next), `after ${removed} jobs`).toEqual(["first", "second"]);
    expect(world.messagesOf("file-damaged")).toHaveLength(1);
  }
});
