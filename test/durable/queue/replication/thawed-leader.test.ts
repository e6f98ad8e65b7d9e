/** A leader that wakes up after its only follower has taken a result without it. */
import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

test("a thawed leader of two replicas answers reads only after it has merged the other's results", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2, latencyMs: [20, 40] }));
  const [leader, follower] = network.peers;
  const queue = await network.until(openQueue(leader, "mail", { store: true, copies: 2 }));
  await network.advance(1_000);
  const sent = Promise.withResolvers();
  (await network.until(openQueue(follower, "mail", { store: true, copies: 2 }))).work(() => sent.promise);
  await network.until(queue.add("welcome"));
  await network.advance(1_000);
  const { counts, leader: id } = await network.until(queue.status());
  expect([id, counts.running]).toEqual([leader.id, 1]);

  network.freeze(leader);
  await network.advance(8_000);
  sent.resolve();
  await network.advance(1_000);
  network.thaw(leader);
  expect(await network.until(queue.count("running"))).toBe(0);
});
