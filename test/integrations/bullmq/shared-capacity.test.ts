/** What operators see of a capacity that many queues share. */
import { expect, test } from "vitest";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { numbers } from "../../durable/queue/support/world.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

const mail = "x".repeat(10_000);

test("usage counts all queues of a disk, and each process warns once that they fill it", async () => {
  const { network, until, start } = await virtualWorld();
  const [store, client] = [await start({ dataDir: "a", copies: 1 }, 1_500_000), await start()];
  const messages = [];
  for (const { peer } of [store, client])
    peer.on("queue-trouble", ({ cause, message }) => cause === "nearly-full" && messages.push(message));
  for (const name of numbers(32)) {
    await until(store.queue(name).waitUntilReady());
    await until(client.queue(name).addBulk(jobsOf(2, mail)));
  }
  await network.advance(30_000);
  const { usage, ownUsage } = await store.status("0");
  expect([usage > 0.8, ownUsage < 0.5]).toEqual([true, true]);
  expect(messages).toEqual(Array(2).fill(expect.stringMatching(/together they take at least 80% .* disks/)));
});

test("a disk that shrinks while its queue runs deletes no job", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start({ dataDir: "a", copies: 1 });
  const queue = store.queue();
  await until(queue.addBulk(jobsOf(60, mail)));
  await store.worker().run(20, "failed");
  diskOf(network, "a").volume.capacityBytes = 1_000_000;
  await network.advance(5_000);
  await expect(until(queue.add("job", mail))).rejects.toMatchObject({ code: "busy" });
  await network.advance(5_000);
  expect(await until(queue.getJobCounts())).toMatchObject({ waiting: 40, failed: 20 });
});
