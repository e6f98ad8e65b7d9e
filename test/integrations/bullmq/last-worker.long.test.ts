/** The usual shutdown of a BullMQ application: it closes its workers, and exits without a drain. */
import { Queue, Worker } from "bullmq";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { virtualWorld } from "./virtual-world.ts";

/** Three old machines with two workers each and one job, and three new machines. */
async function blueAndGreen() {
  const { network, until } = await virtualWorld();
  async function start(dataDir: string) {
    const peer = network.addPeer({ dataDir });
    const factory = createBackendFactory(peer);
    const queue = new Queue("mail", { connection: {} }, factory);
    const work = () => new Worker("mail", null, { connection: {} }, factory);
    const workers = [work(), work()];
    await until(queue.waitUntilReady());
    await network.advance(1_000);
    return { peer, queue, work, workers };
  }
  const blue = [await start("a"), await start("b"), await start("c")];
  await until(blue[0]!.queue.add("remind", {}, { delay: 86_400_000 }));
  const green = [await start("d"), await start("e"), await start("f")];
  const client = await until(openQueue(network.addPeer(), "bull:mail"));
  return {
    network,
    until,
    blue,
    green,
    close: (index: number) => until(Promise.all(blue.map(({ workers }) => workers[index]!.close()))),
    async blueVoters() {
      const { voters } = (await until(client.status())).voting!;
      return blue.filter(({ peer }) => voters.some(({ address }) => address === peer.address)).length;
    },
  };
}

test("closing the last worker passes the seats on, so that all old machines can exit together", async () => {
  const { network, until, blue, green, close, blueVoters } = await blueAndGreen();
  await close(0);
  expect(await blueVoters()).toBe(3);
  await close(1);
  for (const { peer } of blue) network.crash(peer);
  expect([await until(green[0]!.queue.getDelayedCount()), await blueVoters()]).toEqual([1, 0]);
});

test("a process that starts another worker gets its seat back at once", async () => {
  const { network, blue, close, blueVoters } = await blueAndGreen();
  await close(0);
  await close(1);
  blue[0]!.work();
  await network.advance(1_000);
  expect(await blueVoters()).toBe(1);
});

test("a directory keeps its seat while another of its processes stays", async () => {
  const { network, close, blueVoters } = await blueAndGreen();
  network.addPeer({ dataDir: "a" });
  await network.advance(1_000);
  await close(0);
  await close(1);
  expect(await blueVoters()).toBe(1);
});

test("a process that has closed its workers and keeps running takes the seat of a voter that drains", async () => {
  const { until, blue, green, blueVoters } = await blueAndGreen();
  await until(Promise.all(green.flatMap(({ workers }) => workers.map((worker) => worker.close()))));
  await until(Promise.all(blue.map(({ peer }) => peer.drain())));
  expect([await until(green[0]!.queue.getDelayedCount()), await blueVoters()]).toEqual([1, 0]);
});

test("the last worker closes in a test network whose time stands still", async () => {
  const { network, blue } = await blueAndGreen();
  const { now } = network;
  for (const worker of blue[0]!.workers) await worker.close();
  expect(network.now).toBe(now);
});
