/** Deleting a queue, and retrying all of its failed jobs. */
import { expect, test } from "vitest";
import { deleteQueue, retryAllFailed } from "../../src/observe/queue-actions.js";
import { listQueues, openQueue } from "../../src/queue/open-queue.js";
import { type DirectoryProcess, DirectoryWorld } from "../queue/directory-world.js";
import { numbers } from "../queue/world.js";

const waitMs = 8_000;

async function deleteMail({ peer }: DirectoryProcess) {
  const queue = await openQueue(peer, "mail", {}, { role: "visitor" });
  return deleteQueue(peer, queue, waitMs).finally(() => queue.close());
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
])("%s deletes a closed queue with its files", async (_who, machines, index) => {
  const { world, processes, queue } = await scene(machines);
  await world.until(
    Promise.all([queue.schedule("hourly", "", { everyMs: 3_600_000 }), queue.configure({ concurrency: 1 })]),
  );
  await world.until(queue.close());
  await world.advance(8_000);
  expect(await world.until(deleteMail(processes[index]))).toBe(true);
  await world.advance(3_000);
  for (let machine = 0; machine < machines; machine++) expect(world.files(machine)).toEqual([]);
  expect(await world.until(listQueues(processes[0].peer))).toEqual([]);
});

test("a deleted queue that is open stays empty and unpaused until it is closed", async () => {
  const { world, processes, queue } = await scene();
  expect(await world.until(deleteMail(processes[1]))).toBe(false);
  expect(await world.until(queue.status())).toMatchObject({ isPaused: false, counts: { waiting: 0 } });
  await world.until(queue.close());
  await world.advance(3_000);
  expect(world.files()).toEqual([]);
});

test("a queue with a worker is not deleted", async () => {
  const { world, processes, queue } = await scene();
  await world.until(queue.add("later", { delayMs: 3_600_000 }));
  queue.work(() => {});
  await world.advance(500);
  await expect(world.until(deleteMail(processes[1]))).rejects.toThrow("stop its workers");
  expect(await world.until(queue.status())).toMatchObject({ isPaused: false, counts: { delayed: 1 } });
});

test("retrying all failed jobs runs each once more, although they fail again meanwhile", async () => {
  const { world, queue } = await scene();
  await world.until(Promise.all(numbers(1_199).map((text) => queue.add(text, { attempts: 1 }))));
  let runs = 0;
  queue.work(() => Promise.reject(new Error(`run ${++runs}`)), { concurrency: 500 });
  await world.advance(1_000);
  expect(await world.until(retryAllFailed(queue, waitMs))).toBe(1_200);
  await world.advance(1_000);
  expect(runs).toBe(2_400);
});
