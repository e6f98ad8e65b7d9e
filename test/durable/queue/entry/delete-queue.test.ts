/** Deleting a queue. */
import { expect, test } from "vitest";
import { deleteQueue, listQueues, openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { type DirectoryProcess, DirectoryWorld } from "../support/directory-world.ts";

async function deleteMail({ peer }: DirectoryProcess) {
  return (await deleteQueue(peer, "mail")).isGone;
}

async function scene(machines = 1) {
  const world = new DirectoryWorld(machines);
  const processes = [];
  for (let index = 0; index < Math.max(2, machines); index++) processes.push(await world.start(index % machines));
  const queue = await processes[0].open();
  await world.until(queue.add("first", { attempts: 1 }));
  return { world, processes, queue };
}

test.each([
  ["the holder", 1, 0],
  ["another process of the directory", 1, 1],
  ["one of three machines", 3, 2],
])("%s deletes a closed queue", async (_who, machines, index) => {
  const { world, processes, queue } = await scene(machines);
  await world.until(
    Promise.all([queue.schedule("hourly", "", { everyMs: 3_600_000 }), queue.configure({ concurrency: 1 })]),
  );
  await world.until(queue.close());
  await world.advance(8_000);
  expect(await world.until(deleteMail(processes[index]))).toBe(true);
  await world.advance(3_000);
  expect(processes.flatMap((process) => process.stored())).toEqual([]);
  expect(await world.until(listQueues(processes[0].peer))).toEqual([]);
});

test("a deleted queue that is open stays empty and unpaused until it is closed", async () => {
  const { world, processes, queue } = await scene();
  expect(await world.until(deleteMail(processes[1]))).toBe(false);
  expect(await world.until(queue.status())).toMatchObject({ isPaused: false, counts: { waiting: 0 } });
  await world.until(queue.close());
  await world.advance(3_000);
  expect(processes[0].stored()).toEqual([]);
});

test("the deletion of a queue that is open in another process's memory does not wait for that replica to end", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [replica, operator] = network.peers;
  const queue = await network.until(openQueue(replica, "mail", { store: true, copies: 1 }));
  await network.until(queue.add("first"));
  await network.advance(3_000);
  const startedAt = network.now;
  expect(await network.until(deleteQueue(operator, "mail"))).toEqual({ isGone: false });
  expect(network.now - startedAt).toBeLessThan(1_000);
  expect(await network.until(queue.counts())).toMatchObject({ waiting: 0 });
});

test("a queue with a worker is not deleted", async () => {
  const { world, processes, queue } = await scene();
  await world.until(queue.add("later", { delayMs: 3_600_000 }));
  queue.work(() => {});
  await world.advance(500);
  await expect(world.until(deleteMail(processes[1]))).rejects.toThrow("stop its workers");
  expect(await world.until(queue.status())).toMatchObject({ isPaused: false, counts: { delayed: 1 } });
});

test.each([0, 1])("process %i closes its worker, deletes the queue at once, and opens it afresh", async (index) => {
  const { world, processes, queue } = await scene();
  await world.until(queue.close());
  await world.advance(3_000);
  const own = await processes[index].open();
  own.work(() => {});
  await world.until(own.add("later", { delayMs: 3_600_000 }));
  expect(await world.until(own.close().then(() => deleteMail(processes[index])))).toBe(true);
  const fresh = await processes[index].open();
  await world.until(fresh.add("new"));
  expect(await world.until(fresh.status())).toMatchObject({ isPaused: false, counts: { waiting: 1, delayed: 0 } });
});

test("a running job protects a queue whose worker has stopped", async () => {
  const { world, processes, queue } = await scene();
  const stop = queue.work(() => new Promise(() => {}));
  await world.advance(500);
  stop();
  await world.advance(500);
  await expect(world.until(deleteMail(processes[1]))).rejects.toMatchObject({ code: "busy" });
});

test("an unknown name is refused, and creates no queue", async () => {
  const { world, processes } = await scene();
  await expect(world.until(deleteQueue(processes[0].peer, "mial"))).rejects.toMatchObject({ code: "no-responder" });
  expect(processes[0].stored()).toEqual(["mail"]);
});

test("bad arguments, an aborted signal and a closed peer delete nothing", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [peer, closed] = network.peers;
  const queue = await network.until(openQueue(peer, "mail", { store: true, copies: 1 }));
  await network.until(Promise.all([queue.add("kept"), closed.close()]));
  const codeOf = (...args) => network.until(deleteQueue(...args).catch(({ code }) => code));
  expect(await codeOf(peer, "mail*")).toBe("bad-topic");
  expect(await codeOf(queue, "mail")).toBe("bad-option");
  expect(await codeOf(peer, "mail", { waitMs: -1 })).toBe("bad-option");
  expect(await codeOf(peer, "mail", { signal: AbortSignal.abort() })).toBe("aborted");
  expect(await codeOf(closed, "mail")).toBe("closed");
  expect(await network.until(queue.status())).toMatchObject({ isPaused: false, counts: { waiting: 1 } });
});
