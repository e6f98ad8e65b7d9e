/** Two jobs that got one key on the two sides of a partition. */
import { expect, test } from "vitest";
import { queueWorld } from "../support/world.ts";

async function contestedKey() {
  const world = await queueWorld();
  const { network, replica, add } = world;
  await replica({ copies: 1 });
  const other = await replica({ copies: 1 });
  await network.advance(2_000);
  network.partition([other.peer]);
  await network.advance(150_000);
  await add(["winner"], { key: "k" });
  await network.advance(1_000);
  const backoff = { initialMs: 600_000, maxMs: 600_000 };
  const loser = await network.until(other.queue.add("loser", { key: "k", backoff }));
  const heal = async () => {
    network.heal();
    await network.advance(120_000);
  };
  return { ...world, other, loser, heal };
}

test("a job that loses its key in a merge, but has started, keeps its remaining attempts", async () => {
  const { network, other, heal, doubtful, counts } = await contestedKey();
  other.peer.on("handler-error", () => {});
  const stop = other.queue.work(() => Promise.reject(new Error("later")));
  await network.advance(500);
  stop();
  await heal();
  expect([await doubtful(), await counts()]).toMatchObject([[], { waiting: 1, delayed: 1 }]);
});

test("a job that has lost its key is not set aside again after an operator has retried it", async () => {
  const { network, client, other, loser, heal, doubtful, runs } = await contestedKey();
  await heal();
  expect(await doubtful()).toEqual(["loser"]);
  await network.until(client.retry(loser));
  other.work();
  await network.advance(2_000);
  expect(runs.sort()).toEqual(["loser", "winner"]);
});
