/** The errors of a peer that is alone: because it lacks configuration, or because the others are down. */
import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

async function errorsOfFirstPeer(peers: number, seeds = 0): Promise<string[]> {
  const network = closedAtEnd(await createTestNetwork({ peers, seeds }));
  const [peer, ...others] = network.peers;
  for (const other of others) network.crash(other);
  await network.advance(20_000);
  const queue = await network.until(openQueue(peer, "mail"));
  const calls = [peer.publish("orders", ""), queue.add("", { waitMs: 1_000 })];
  return network.until(Promise.all(calls.map((call) => call.then(String, ({ message }) => message))));
}

test("a peer without a data directory, seeds or peers names HEARSAY_DATA_DIR when a publish or an add fails", async () => {
  for (const message of await errorsOfFirstPeer(1)) expect(message).toContain("set HEARSAY_DATA_DIR");
});

test.each([
  ["whose neighbor has died", 2, 0],
  ["whose seed knows no other peer", 1, 1],
])("a peer %s does not blame its configuration", async (_which, peers, seeds) => {
  const [published, added] = await errorsOfFirstPeer(peers, seeds);
  expect(published).toContain("no other Hearsay peer was found: start one");
  expect(added).toContain("Start the service that stores it");
});
