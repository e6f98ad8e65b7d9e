import { expect, test } from "vitest";
import { nextDueAt } from "../../../../src/durable/queue/schedules/timing.ts";
import { empty, listed, numbers, queueWorld, sleep } from "../support/world.ts";

test("a schedule runs once per interval through failovers, however often it is set", async () => {
  const { network, client, replica, start, counts } = await queueWorld();
  const replicas = [await replica(), await replica(), await replica()];
  const dueTimes: number[] = [];
  (await start()).queue.work((job) => dueTimes.push(Number(job.key!.split(":")[2])));
  while (dueTimes.length < 5) {
    await network.until(client.schedule("tick", "", { everyMs: 10_000 }));
    await network.advance(7_000);
    network.crash(replicas.shift()!.peer);
    replicas.push(await replica());
  }
  expect(dueTimes.map((at) => at - dueTimes[0]!)).toEqual([0, 10_000, 20_000, 30_000, 40_000]);
  expect(await network.until(client.schedules())).toMatchObject([{ name: "tick", everyMs: 10_000 }]);
  expect(await network.until(client.unschedule("tick"))).toBe(true);
  await network.advance(1_000);
  expect(await counts()).toEqual(empty);
});

test("the runs that are due during an outage become one late run, with the new payload", async () => {
  const { network, replica, runs } = await queueWorld();
  const before = await replica({ copies: 1, dataDir: "a" });
  await network.until(before.queue.schedule("report", "old", { cron: "* * * * *" }));
  const [{ nextAt }] = await network.until(before.queue.schedules());
  network.crash(before.peer);
  await network.advance(nextAt + 185_000 - network.now);
  const after = await replica({ copies: 1, dataDir: "a" });
  await network.until(after.queue.schedule("report", "new", { cron: "* * * * *" }));
  after.work();
  await network.advance(10_000);
  expect(runs).toEqual(["new"]);
  expect(await network.until(after.queue.schedules())).toEqual([
    { name: "report", cron: "* * * * *", timeZone: "UTC", nextAt: nextAt + 240_000 },
  ]);
});

test.each([
  ["runs", async () => {}, ["old"]],
  ["changes", (queue) => queue.schedule("tick", "new", { everyMs: 9_000 }), ["new"]],
  ["removes", (queue) => queue.unschedule("tick"), []],
])(
  "after a partition in which the other side %s a schedule, the schedule has at most one next run",
  async (_, act, left) => {
    const { network, client, replica } = await queueWorld();
    const [one, other] = [await replica({ copies: 1 }), await replica({ copies: 1 })];
    for (const { work } of [one, other]) work();
    await network.until(client.schedule("tick", "old", { everyMs: 7_000 }));
    await network.advance(3_000);
    network.partition([network.peers[0]!, one.peer], [other.peer]);
    await network.until(() => other.local().role === "leader", { limitMs: 300_000 });
    await network.until(act(other.queue));
    await network.advance(30_000);
    network.heal();
    await network.advance(90_000);
    expect(await network.until(listed(client, "delayed"))).toEqual(left);
  },
);

test("removing the next run skips it, and the schedule goes on", async () => {
  const { network, client, replica, runs } = await queueWorld();
  (await replica({ copies: 1 })).work();
  await network.until(client.schedule("tick", "run", { everyMs: 10_000 }));
  await network.until(client.remove((await network.until(client.list("delayed").next())).value!.id));
  await network.advance(25_000);
  expect(runs).toEqual(["run"]);
});

test.each(["2027-03-27", "2027-10-30"])(
  "a daily run happens once on each day around the clock change after %s",
  (day) => {
    let at = Date.parse(day);
    const days = numbers(3).map(() => {
      at = nextDueAt({ cron: "30 2 * * *", timeZone: "Europe/Berlin" }, at, at + 5)!;
      return Math.floor((at - Date.parse(day)) / 86_400_000);
    });
    expect(days).toEqual([0, 1, 2]);
  },
);

test("the rate limit and the concurrency hold across workers and a failover", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  const leader = await replica();
  await replica();
  await replica();
  await network.until(client.configure({ concurrency: 2, rateLimit: { max: 3, perMs: 20_000 } }));
  const starts: number[] = [];
  let [running, most] = [0, 0];
  for (const { peer, queue } of [await start(), await start()]) {
    const handler = async () => {
      if (starts.push(network.now) === 3) network.crash(leader.peer);
      most = Math.max(most, ++running);
      await sleep(peer, 500);
      running--;
    };
    queue.work(handler, { concurrency: 4 });
  }
  await add(numbers(20));
  await network.advance(50_000);
  expect([most, starts.map((at) => Math.round((at - starts[0]!) / 20_000))]).toEqual([2, [0, 0, 0, 1, 1, 1, 2, 2, 2]]);
  await network.until(client.configure({ rateLimit: null }));
  await network.advance(5_000);
  expect([starts.length, await network.until(client.settings())]).toEqual([20, { concurrency: 2 }]);
});

test("a postponed job runs again after its delay, and uses no attempt", async () => {
  const { network, replica, add, counts } = await queueWorld();
  const attempts: number[] = [];
  (await replica({ copies: 1 })).queue.work((job) => attempts.push(job.attempt) < 3 && job.postpone(10_000));
  await add(["job"], { attempts: 1 });
  await network.advance(19_000);
  expect([attempts, await counts()]).toEqual([[1, 1], { ...empty, delayed: 1 }]);
  await network.advance(2_000);
  expect([attempts, await counts()]).toEqual([[1, 1, 1], empty]);
});
