import { expect, test } from "vitest";
import { listed, numbers, queueWorld } from "../support/world.ts";

test("a key names one job, which can be read, changed, replaced and removed", async () => {
  const { network, client, replica, runs } = await queueWorld();
  const { work } = await replica({ copies: 1 });
  const id = await network.until(client.add("old", { key: "post", delayMs: 60_000 }));
  expect(await network.until(client.add("ignored", { key: "post" }))).toBe(id);
  expect(await network.until(client.get("post"))).toMatchObject({ id, key: "post", state: "delayed" });
  expect(await network.until(client.add("replaced", { key: "post", replace: true, delayMs: 60_000 }))).not.toBe(id);
  expect(await network.until(client.get(id))).toBeUndefined();
  await network.until(Promise.all([client.add("plain"), client.add("cancelled", { key: "other" })]));
  expect(await network.until(client.remove("other"))).toBe(true);
  expect(await network.until(client.update("other", { priority: 1 }))).toBe(false);
  expect(await network.until(client.update("post", { payload: "né", delayMs: 0, priority: -1 }))).toBe(true);
  work(0, 1);
  await network.advance(120_000);
  expect(runs).toEqual(["né", "plain"]);
});

test.each([false, true])(
  "of two jobs that got one key in a partition (replace: %s), that of the recovered side wins, and the other is doubtful",
  async (replace) => {
    const { network, client, replica, doubtful, events, runs } = await queueWorld();
    const [one, other] = [await replica({ copies: 1 }), await replica({ copies: 1 })];
    await network.advance(3_000);
    network.partition([network.peers[0]!, one.peer], [other.peer]);
    await network.until(() => other.local().role === "leader", { limitMs: 300_000 });
    const loser = await network.until(one.queue.add("first", { key: "k" }));
    await network.advance(1_000);
    await network.until(other.queue.add("second", { key: "k", replace }));
    network.heal();
    await network.advance(90_000);
    expect([(await network.until(client.get("k")))?.text(), await doubtful()]).toEqual(["second", ["first"]]);
    expect(events.map(({ code }) => code)).toContain("jobs-doubtful");
    expect(events.map(({ message }) => message).join()).toContain("hearsay queue failed mail --doubtful");
    await network.until(client.retry(loser));
    other.work();
    await network.advance(2_000);
    expect(runs.sort()).toEqual(["first", "second"]);
  },
);

test("a listing has each job once and in order, and misses none if the leader crashes between its pages", async () => {
  const { network, client, replica, add } = await queueWorld();
  const leader = await replica();
  await replica();
  await add(numbers(3_000));
  expect(await network.until(listed(client, "waiting"))).toEqual(numbers(3_000));
  const seen = new Set<string>();
  const read = async () => {
    for await (const job of client.list("waiting")) {
      if (seen.size === 0) network.crash(leader.peer);
      seen.add(job.text());
    }
  };
  await network.until(read());
  expect([...seen]).toEqual(numbers(3_000));
});

test("purge respects its state, age and limit, and spares the next run of a schedule", async () => {
  const { network, client, replica, add } = await queueWorld();
  await replica({ copies: 1 });
  await add(numbers(5_000));
  await network.advance(10_000);
  await add(["young"]);
  await add(["later"], { delayMs: 60_000 });
  await network.until(client.schedule("tick", "run", { everyMs: 60_000 }));
  expect(await network.until(client.purge("waiting", { limit: 2_500 }))).toBe(2_500);
  expect(await network.until(client.count("waiting"))).toBe(2_501);
  expect(await network.until(client.purge("waiting", { olderThanMs: 5_000 }))).toBe(2_500);
  expect(await network.until(client.purge("delayed"))).toBe(1);
  expect(await network.until(Promise.all([listed(client, "waiting"), listed(client, "delayed")]))).toEqual([
    ["young"],
    ["run"],
  ]);
});

test("calls whose replies together exceed one message are all answered", async () => {
  const { network, client, replica, add } = await queueWorld();
  await replica({ copies: 1 });
  const ids = await add(numbers(4).map((digit) => digit.repeat(600_000)));
  const jobs = await network.until(Promise.all(ids.map((id) => client.get(id))));
  expect(jobs.map((job) => job?.text()[599_999])).toEqual(numbers(4));
});

test("defaults apply to each job that does not override them", async () => {
  const { network, replica } = await queueWorld();
  const { queue } = await replica({ copies: 1, defaults: { priority: 5, headers: { a: "1" } } });
  const read = async (options) => queue.get(await queue.add("job", options));
  expect(await network.until(read({ priority: undefined, headers: { b: "2" } }))).toMatchObject({
    priority: 5,
    headers: { a: "1", b: "2" },
  });
  expect(await network.until(read({ priority: 1 }))).toMatchObject({ priority: 1 });
  await expect(replica({ defaults: { attempts: 0 } })).rejects.toMatchObject({ code: "bad-option" });
});

test.each([
  [(queue) => queue.add("x", { replace: true }), "replace needs the key"],
  [(queue) => queue.add("x", { key: "" }), "key must be a string of 1 to 1024 bytes"],
  [(queue) => queue.update("k", { delay: 1 }), "there is no option delay"],
  [(queue) => queue.count("active"), "state must be one of"],
  [(queue) => queue.purge("failed", { olderThanMs: -1 }), "olderThanMs must be"],
  [(queue) => queue.configure({ concurrency: 0 }), "concurrency must be"],
  [(queue) => queue.configure({ rateLimit: { max: 1 } }), "an object with max and perMs"],
  [(queue) => queue.configure({ keepCompleted: true }), "an object with count or ageMs"],
  [(queue) => queue.schedule("s", "x", {}), "either everyMs or cron"],
  [(queue) => queue.schedule("s", "x", { cron: "61 * * * *" }), "not a valid cron expression"],
  [(queue) => queue.schedule("s", "x", { cron: "0 0 30 2 *" }), "not a valid cron expression"],
  [(queue) => queue.schedule("s", "x", { cron: "0 9 * * *", timeZone: "Berlin" }), "there is no time zone"],
])("a bad argument is refused even if the queue has no leader (%#)", async (call, message) => {
  const { client } = await queueWorld();
  await expect(call(client)).rejects.toMatchObject({ code: "bad-option", message: expect.stringContaining(message) });
});
