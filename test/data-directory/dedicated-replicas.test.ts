/** Dedicated replicas with data directories, which are observers. */
import { expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../src/index.ts";

test("without any application, a replica that drains still passes its vote to the one that stays", async () => {
  const network = await createTestNetwork({ dataDir: ["a", "b", "c"], peers: 0, seeds: 1, latencyMs: [1, 2] });
  const peers = ["a", "b", "c"].map((dataDir) => network.addPeer({ dataDir, observer: true }));
  const [mail] = await network.until(Promise.all(peers.map((peer) => openQueue(peer, "mail"))));
  await network.until(mail!.add("welcome"));
  await network.advance(5_000);
  const [, b, c] = peers as [Peer, Peer, Peer];
  await network.until(c.drain());
  await network.advance(660_000);
  await network.until(b.drain());
  await network.until(openQueue(network.addPeer({ dataDir: "d", observer: true }), "mail"));
  await network.until(mail!.add("next", { waitMs: 30_000 }));
  expect(await network.until(mail!.counts())).toMatchObject({ waiting: 2 });
  await network.advance(5_000);
  const { voting } = await network.until(mail!.status());
  expect(voting).toMatchObject({ voters: [{ isPresent: true }, { isPresent: true }], failuresTolerated: 0 });
});
