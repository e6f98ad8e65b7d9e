/** One use of each call of a queue whose other tests are all in the slower tiers, so that `npm test` notices if it breaks. */
import { expect, test } from "vitest";
import { openQueue, recoverQueue, reinstateDirectory, retireDirectory } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { machines } from "../support/machines.ts";

test("purge removes the waiting jobs, and a job from addJson runs with its data", async () => {
  await using network = await createTestNetwork({ peers: 1, dataDir: "shop" });
  const queue = await network.until(openQueue(network.peers[0]!, "mail"));
  await network.until(queue.addJson({ to: "ann" }));
  await network.until(queue.purge("waiting"));
  await network.until(queue.addJson({ to: "bob" }));
  const ran: unknown[] = [];
  queue.work((job) => void ran.push(job.data));
  await network.advance(1_000);
  expect(ran).toEqual([{ to: "bob" }]);
});

test("a schedule runs once per interval until it is removed", async () => {
  await using network = await createTestNetwork({ peers: 1, dataDir: "shop" });
  const queue = await network.until(openQueue(network.peers[0]!, "reports"));
  let runs = 0;
  queue.work(() => void runs++);
  await network.until(queue.setSchedule("often", { everyMs: 10_000 }));
  await network.until(() => runs === 1);
  await network.advance(25_000);
  expect(runs).toBe(3);
  await network.until(queue.unschedule("often"));
  await network.advance(25_000);
  expect(runs).toBe(3);
});

test("a retired directory passes its vote on, and can be reinstated", async () => {
  const { network, start, peersOf, voters, status } = await machines("abc");
  await start("d");
  await network.until(retireDirectory(peersOf("a")[0]));
  expect(await voters("d")).toBe("bcd");
  await network.until(reinstateDirectory(peersOf("a")[0]));
  await network.advance(5_000);
  expect((await status("d")).replicas.filter(({ isRetiring }) => isRetiring)).toEqual([]);
  await network.close();
});

test("recoverQueue continues a queue that has lost two of its three machines", async () => {
  const { network, crash, add, count, at } = await machines("abc");
  await add("a");
  await network.advance(1_000);
  await crash("ab");
  await network.until(recoverQueue(at("c"), { copies: 1 }));
  await add("c");
  expect(await count("c")).toBe(2);
  await network.close();
});
