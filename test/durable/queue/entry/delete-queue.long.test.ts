/** Deleting many queues on several machines. */
import { expect, test } from "vitest";
import { deleteQueue, listQueues, openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

test.each([
  ["abc", {}],
  ["abc", { copies: 1 }],
  ["abcde", { copies: 3 }],
])("on the machines %s with %j, each of many short-lived queues is gone after its deletion", async (names, options) => {
  const network = closedAtEnd(await createTestNetwork({ dataDir: [...names], latencyMs: [1, 4] }));
  const { peers } = network;
  await network.advance(3_000);
  for (let round = 0; round < 24; round++) {
    const [peer, name] = [peers[round % peers.length], `import-${round}`];
    const queue = await network.until(openQueue(peer, name, options));
    await network.until(queue.add("row"));
    await network.until(queue.close());
    expect([name, await network.until(deleteQueue(peer, name, { waitMs: 5_000 }))]).toEqual([name, { isGone: true }]);
  }
  await network.advance(5_000);
  expect(await network.until(listQueues(peers[0]))).toEqual([]);
});
