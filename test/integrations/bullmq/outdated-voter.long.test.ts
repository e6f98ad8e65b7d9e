/** A worker reports to a voter that has missed its claim, and has no majority to learn of it from. */
import { Queue, Worker } from "bullmq";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { virtualWorld } from "./virtual-world.ts";

test.each([
  ["has never had the job", false],
  ["has missed the retry of the failed job", true],
])("a result waits for the majority if the only voter %s", async (_, hasFailed) => {
  const { network, until } = await virtualWorld();
  function addPeer(dataDir?: string) {
    const peer = network.addPeer({ dataDir });
    for (const type of ["storage", "queue-trouble"] as const) peer.on(type, () => {});
    return peer;
  }
  async function start(dataDir: string) {
    const peer = addPeer(dataDir);
    await until(openQueue(peer, "bull:mail"));
    await network.advance(5_000);
    return peer;
  }
  const [a, b, c] = [await start("a"), await start("b"), await start("c")];
  const factory = createBackendFactory(addPeer());
  const queue = new Queue("mail", { connection: {} }, factory);
  const worker = new Worker("mail", null, { connection: {} }, factory);
  worker.on("failed", () => {});
  await until(queue.add("remind", {}, { delay: 86_400_000 }));
  if (hasFailed) {
    await until(queue.add("send", {}));
    const first = await until(worker.getNextJob("first"));
    await until(first.moveToFailed(new Error("down"), "first"));
    await network.advance(1_000);
    network.crash(c);
    await until(first.retry());
  } else {
    network.crash(c);
    await until(queue.add("send", {}));
  }
  const job = await until(worker.getNextJob("token"));
  network.crash(a);
  network.crash(b);
  await start("c");

  let outcome = "pending";
  job.moveToCompleted("sent", "token", false).then(
    () => (outcome = "completed"),
    (error: Error) => (outcome = error.message),
  );
  await network.advance(10_000);
  expect(outcome).toBe("pending");
  await start("a");
  expect([await until(job.getState()), outcome]).toEqual(["completed", "completed"]);
});
