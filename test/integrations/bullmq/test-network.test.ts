/** A factory's options mean the same on a test peer with a virtual data directory as on a real peer. */
import { rmSync } from "node:fs";
import { Queue } from "bullmq";
import { expect, onTestFinished, test } from "vitest";
import { localQueues } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";

async function started(dataDir: string) {
  const network = await createTestNetwork({ peers: 0, dataDir });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
    rmSync(dataDir, { recursive: true, force: true });
  });
  return network;
}

test("a peer whose factory has store: false leaves the directory to a later peer", async () => {
  const network = await started("virtual-directory-of-a-client");
  const client = network.addPeer();
  const queue = new Queue("mail", { connection: {} }, createBackendFactory(client, { store: false }));
  await network.advance(1_000);
  const holder = network.addPeer();
  await network.until(queue.add("send", 1));
  expect([client, holder].map((peer) => localQueues(peer).map(({ role }) => role))).toEqual([["client"], ["leader"]]);
});
