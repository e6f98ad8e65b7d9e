/** How the process of a replica ends. */
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";

test("a machine that is cut off drains at once", async () => {
  await using network = await createTestNetwork({ dataDir: ["a", "b", "c"], latencyMs: [1, 3] });
  await network.advance(15_000);
  network.partition([network.peers[0]]);
  await network.advance(60_000);
  const startedAt = network.now;
  await network.until(network.peers[0].drain());
  expect(network.now - startedAt).toBeLessThan(5_000);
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
