/** What a deployment does while it has too few machines, and afterwards. */
import { expect, test } from "vitest";
import { recoverQueue } from "../../../src/durable/queue/index.ts";
import { deployment } from "./support.ts";

test("a read waits while a new machine lacks its second copy, and does not answer that the store is empty", async () => {
  const { peers, start, open, until, network } = await deployment({ dataDir: ["a", "b"] });
  await until((await open(peers[0]!)).set("color", "red"));
  await until(peers[1]!.drain());
  const keys = await open(peers[0]!);
  await expect(until(keys.get("color", { waitMs: 3_000 }))).rejects.toMatchObject({ code: "timeout" });
  start("b");
  await network.advance(1_000);
  expect(await until(keys.get("color"))).toMatchObject({ value: "red" });
});

test("after a power failure of all machines, one that starts alone names those that it waits for", async () => {
  const { peers, start, open, until, network, disk } = await deployment();
  await until((await open(peers[0]!)).set("color", "red"));
  await network.advance(1_000);
  for (const peer of peers) network.crash(peer);
  disk("a").losePower();
  const failure = await until((await open(start("a"))).get("color", { waitMs: 10_000 }).catch(String));
  for (const { address } of peers.slice(1)) expect(failure).toContain(address);
});

test("jobs start once a recovery has lowered the copies to those that are left", async () => {
  const { peers, queueAt, until, network } = await deployment({ dataDir: ["a", "b"] });
  const queue = await queueAt(peers[0]!);
  await until(queue.add("mail"));
  await until(peers[1]!.drain());
  const ran = Promise.withResolvers<string>();
  queue.work((job) => ran.resolve(job.text()));
  await network.advance(5_000);
  await until(recoverQueue(queue, { copies: 1 }));
  expect(await network.until(ran.promise, { limitMs: 1_000 })).toBe("mail");
});

test("an idle worker drains at once, although its directory has lost the majority", async () => {
  const { peers, queueAt, until, network } = await deployment();
  const queue = await queueAt(peers[0]!);
  queue.work(() => {});
  await until(queue.add("mail"));
  await network.advance(1_000);
  for (const peer of peers.slice(1)) network.crash(peer);
  await network.advance(10_000);
  const startedAt = network.now;
  await until(peers[0]!.drain());
  expect(network.now - startedAt).toBeLessThan(3_000);
});

test("a disk that was full takes a large value as soon as it works again", async () => {
  const { peers, open, until, network, disk } = await deployment({ dataDir: "a", peers: 1 });
  const keys = await open(peers[0]!);
  await until(keys.set("small", 1));
  await network.advance(1_000);
  disk("a").volume.isFull = true;
  await network.advance(3_000);
  const writing = keys.set("large", "x".repeat(100_000));
  await network.advance(3_000);
  disk("a").volume.isFull = false;
  expect(await until(writing)).toBeGreaterThan(0);
});

test.each([0, 1, 2])("a leader that is cut off answers `status`, also after %i handovers", async (handovers) => {
  const { peers, start, queueAt, until, network } = await deployment();
  const machines = await Promise.all(peers.map(async (peer, at) => ({ peer, queue: await queueAt(peer), at })));
  await until(machines[0]!.queue.add("mail"));
  const findLeader = async () => {
    await network.advance(5_000);
    const { leader } = await until(machines[0]!.queue.status());
    return machines.find(({ peer }) => peer.id === leader)!;
  };
  for (let done = 0; done < handovers; done++) {
    const machine = await findLeader();
    await until(machine.peer.drain());
    machine.peer = start("abc"[machine.at]!);
    machine.queue = await queueAt(machine.peer);
  }
  const { peer, queue } = await findLeader();
  network.partition([peer]);
  await expect(until(queue.add("mail"))).rejects.toMatchObject({ code: "timeout" });
  expect((await until(queue.status())).counts.waiting).toBe(1);
});
