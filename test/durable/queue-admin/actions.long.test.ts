/** Retrying all failed jobs of a queue. */
import { expect, test } from "vitest";
import { retryAllFailed } from "../../../src/durable/queue-admin/actions.ts";
import { DirectoryWorld } from "../queue/support/directory-world.ts";
import { numbers } from "../queue/support/world.ts";

const waitMs = 8_000;

test("retrying all failed jobs runs each once more, although they fail again meanwhile", async () => {
  const world = new DirectoryWorld();
  const queue = await (await world.start()).open();
  await world.until(Promise.all(numbers(1_200).map((text) => queue.add(text, { attempts: 1 }))));
  let runs = 0;
  queue.work(() => Promise.reject(new Error(`run ${++runs}`)), { concurrency: 500 });
  await world.advance(1_000);
  expect(await world.until(retryAllFailed(queue, waitMs))).toBe(1_200);
  await world.advance(1_000);
  expect(runs).toBe(2_400);
});
