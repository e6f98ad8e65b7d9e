/** How the process of a replica ends. */
import { expect, test } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { sleep } from "../queue/support/world.ts";

test("a machine that is cut off drains at once", async () => {
  await using network = await createTestNetwork({ dataDir: ["a", "b", "c"], latencyMs: [1, 3] });
  await network.advance(15_000);
  network.partition([network.peers[0]]);
  await network.advance(60_000);
  const startedAt = network.now;
  await network.until(network.peers[0].drain());
  expect(network.now - startedAt).toBeLessThan(5_000);
});

test("two holders that drain beside other processes of their directories don't pass the lead back and forth", async () => {
  await using network = await createTestNetwork({ dataDir: ["a", "b", "c"], peers: 6, latencyMs: [1, 2] });
  const queues = await network.until(Promise.all(network.peers.map((peer) => openQueue(peer, "mail"))));
  const finished = Promise.withResolvers<void>();
  for (const queue of queues) queue.work(() => finished.promise, { concurrency: 1 });
  await network.until(Promise.all(queues.map((queue) => queue.add("job"))));
  await network.advance(5_000);
  const replicaOf = (peer) => Directory.of(peer)!.announcements.own;
  const [leader, other, third] = network.peers
    .filter(replicaOf)
    .sort((one, next) => Number(!replicaOf(one).leadership) - Number(!replicaOf(next).leadership));
  const { term } = replicaOf(leader);
  // The third voter then lags, so that each of the two is the other's best successor.
  diskOf(network, "abc"[network.peers.indexOf(third) % 3]).volume.beforeCall = () => sleep(third, 100);
  await network.until(queues[0].add("job"));
  const drains = Promise.all([leader.drain(), other.drain()]);
  await network.advance(3_000);
  expect(replicaOf(third)).toMatchObject({ leadership: {}, term: expect.toBeOneOf([term + 1, term + 2]) });
  finished.resolve();
  await network.until(drains);
});

test("a disk that hangs does not keep its process from closing, and the next holder has all that was confirmed", async () => {
  await using network = await createTestNetwork({ dataDir: "a", peers: 1 });
  const [peer] = network.peers;
  const messages: string[] = [];
  peer.on("storage", ({ message }) => messages.push(message));
  const keys = await network.until(openKeys(peer, "app"));
  await network.until(keys.set("color", "red"));
  diskOf(network, "a").volume.beforeCall = () => new Promise(() => {});
  await expect(network.until(keys.set("size", 1, { waitMs: 1_000 }))).rejects.toMatchObject({ code: "timeout" });
  await network.until(peer.close());
  expect(messages).toEqual([expect.stringContaining("the disk is not responding")]);
  diskOf(network, "a").volume.beforeCall = undefined;
  const next = await network.until(openKeys(network.addPeer(), "app"));
  expect((await network.until(next.get("color"))).value).toBe("red");
});

test("three machines that drain together store the result of the job that one of them still runs", async () => {
  await using network = await createTestNetwork({ dataDir: ["a", "b", "c"], latencyMs: [1, 3] });
  const queues = await network.until(Promise.all(network.peers.map((peer) => openQueue(peer, "mail"))));
  const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  queues[2].work(() => {
    started.resolve();
    return finished.promise;
  });
  await network.until(Promise.all([queues[0].add("hello"), started.promise]));
  const drains = Promise.all(network.peers.map((peer) => peer.drain()));
  await network.advance(5_000);
  finished.resolve();
  await network.until(drains);
  const [next] = await network.until(
    Promise.all([..."ab"].map((dataDir) => openQueue(network.addPeer({ dataDir }), "mail"))),
  );
  expect(await network.until(next.counts())).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
});
