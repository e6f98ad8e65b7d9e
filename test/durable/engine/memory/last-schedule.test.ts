/** What the next run of a schedule means to the last replica without a file. */
import { expect, test } from "vitest";
import { queueWorld, sleep } from "../../queue/support/world.ts";

async function scheduledWorld(everyMs: number, copies = 1) {
  const world = await queueWorld();
  const last = await world.replica({ copies });
  const others = copies > 1 ? [await world.replica({ copies })] : [];
  await world.network.until(
    last.queue.schedule("report", "run", { everyMs, backoff: { initialMs: 3_600_000, maxMs: 3_600_000 } }),
  );
  const lost = () => world.events.flatMap((event) => event.lost?.keys ?? []);
  const drain = () => world.network.until(Promise.all([last, ...others].map(({ peer }) => peer.drain())));
  return { ...world, last, lost, drain };
}

test.each([1, 2])(
  "a schedule's next run neither delays nor fails the drain of the last %i replicas",
  async (copies) => {
    const { network, last, events, drain } = await scheduledWorld(3_600_000, copies);
    last.work();
    const begunAt = network.now;
    await drain();
    expect(network.now - begunAt).toBeLessThan(3_000);
    expect(events).toEqual([]);
  },
);

test("a schedule's next run is not reported as lost when the last replica closes", async () => {
  const { network, last, events } = await scheduledWorld(3_600_000);
  await network.until(last.peer.close());
  expect(events).toEqual([]);
});

test("a loss report names a delayed job, but not the next run", async () => {
  const { add, lost, drain } = await scheduledWorld(3_600_000);
  const ids = await add(["later"], { delayMs: 3_600_000 });
  await expect(drain()).rejects.toMatchObject({ code: "storage" });
  expect(lost()).toEqual(ids);
});

test("a schedule's run that is due is reported as lost", async () => {
  const { network, lost, drain } = await scheduledWorld(1_000);
  await network.advance(2_000);
  await expect(drain()).rejects.toMatchObject({ code: "storage" });
  expect(lost()).toHaveLength(1);
});

test("a run that waits for its next attempt is reported as lost, unlike the schedule's next run", async () => {
  const { network, last, lost, drain } = await scheduledWorld(100_000);
  const ids: string[] = [];
  last.peer.on("handler-error", () => {});
  last.queue.work(({ id }) => {
    ids.push(id);
    throw new Error("not yet");
  });
  await network.advance(101_000);
  await expect(drain()).rejects.toMatchObject({ code: "storage" });
  expect([ids.length, lost()]).toEqual([1, ids]);
});

test("a run that becomes due during the rest of the shutdown does not fail the drain", async () => {
  const { last, events, drain } = await scheduledWorld(6_000);
  last.peer.onDrain(() => sleep(last.peer, 10_000));
  await drain();
  expect(events).toEqual([]);
});

test("the next run is handed over to a replica that stays", async () => {
  const { network, replica, runs, drain } = await scheduledWorld(10_000);
  (await replica({ copies: 1 })).work();
  await drain();
  await network.advance(11_000);
  expect(runs).toEqual(["run"]);
});
