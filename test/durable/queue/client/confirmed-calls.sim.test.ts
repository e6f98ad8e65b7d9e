/** A confirmed call takes effect once, returns its true result, is seen by every later read, and is never undone. */
import { describe, expect, test } from "vitest";
import { registryOf } from "../../../../src/durable/queue/local-queues.ts";
import { jobOf } from "../../../../src/durable/queue/options.ts";
import { AnswerError } from "../../../../src/index.ts";
import { bothQuorums, cluster, dayMs, memoryCluster } from "../support/cluster.ts";
import { listed, numbers } from "../support/world.ts";

const later = { delayMs: dayMs };

/** Each call finds five delayed jobs and a failed one, and must give the result of a single server. */
const calls = {
  "update of a missing job": [(queue) => queue.update("none", later), false, "0,1,2,3,4"],
  update: [(queue) => queue.update("0", { payload: "new", delayMs: 2 * dayMs }), true, "1,2,3,4,new"],
  remove: [(queue) => queue.remove("0"), true, "1,2,3,4"],
  purge: [(queue) => queue.purge("delayed", { limit: 2 }), 2, "2,3,4"],
  retry: [(queue) => queue.retry("failed"), true, "0,1,2,3,4"],
  "large replace": [
    (queue) => queue.add("new".padEnd(500_000), { key: "0", replace: true, ...later }).then(Boolean),
    true,
    "1,2,3,4,new",
  ],
} as const;

describe.each(bothQuorums)("with %s", (_, cluster) => {
  async function filled() {
    const world = await cluster("ABC");
    const { network, app, until } = world;
    const stop = app.queue.work(() => Promise.reject(new AnswerError("no")));
    await until(
      Promise.all([
        app.queue.add("", { key: "failed" }),
        ...numbers(5).map((key) => app.queue.add(key, { key, ...later })),
      ]),
    );
    await network.advance(1_000);
    stop();
    await network.advance(1_000);
    return world;
  }

  // The request takes 1 ms to the leader, its change 1 ms to a follower, and so do both replies.
  describe.each([1, 2, 3])("if the leader fails %i ms after a call, and returns", (afterMs) => {
    test.each(Object.keys(calls).flatMap((name) => ["crash", "freeze"].map((fault) => [name, fault])))(
      "%s takes effect once after a %s",
      async (name, fault) => {
        const { network, replicas, app, start, until, warnings } = await filled();
        const [call, result, left] = calls[name];
        const called = call(app.queue);
        await network.advance(afterMs);
        network[fault](replicas[0].peer);
        expect(await until(called)).toBe(result);
        if (fault === "crash") await start("A");
        else network.thaw(replicas[0].peer);
        await network.advance(20_000);
        const delayed = (await until(listed(app.queue, "delayed"))).map((text) => text.trim());
        expect([String(delayed), await until(app.queue.count("doubtful")), warnings]).toEqual([left, 0, []]);
      },
    );
  });

  test("a cut-off leader does not delete a job that the others have retried", async () => {
    const { network, replicas, app, until } = await filled();
    await until(app.queue.configure({ keepFailed: { ageMs: 60_000 } }));
    network.partition([replicas[0].peer]);
    await network.advance(20_000);
    expect(await until(app.queue.retry("failed"))).toBe(true);
    await network.advance(60_000);
    network.heal();
    await network.advance(60_000);
    expect((await until(replicas[0].queue.get("failed")))?.state).toBe("waiting");
  });

  test("the failure of an attempt whose worker was declared dead does not undo a later delay", async () => {
    const { network, app, start, until } = await cluster("ABC");
    const worker = await start("worker", {});
    const failers = [];
    worker.queue.work(() => new Promise((_, reject) => failers.push(reject)));
    await until(app.queue.add("mail", { key: "k" }));
    await network.advance(1_000);
    network.freeze(worker.peer);
    await network.advance(50_000);
    expect(await until(app.queue.update("k", later))).toBe(true);
    network.thaw(worker.peer);
    await network.advance(20_000);
    failers[0](new Error("no"));
    await network.advance(600_000);
    expect([failers.length, (await until(app.queue.get("k"))).state]).toEqual([1, "delayed"]);
  });

  test.each([{ payload: "new", ...later }, { payload: "new" }])(
    "a success at a cut-off leader does not undo the update %j",
    async (changes) => {
      const { network, replicas, app, until } = await cluster("ABC");
      const finishers = [];
      const stop = replicas[0].queue.work(() => new Promise((resolve) => finishers.push(resolve)));
      await until(app.queue.add("old", { key: "k" }));
      await network.advance(1_000);
      stop();
      network.partition([replicas[0].peer]);
      finishers[0]();
      await network.advance(20_000);
      expect(await until(app.queue.update("k", changes))).toBe(true);
      network.heal();
      await network.advance(60_000);
      expect((await until(app.queue.get("k")))?.text()).toBe("new");
    },
  );

  test("a cut-off leader creates no runs that outlive an unschedule", async () => {
    const { network, replicas, app, until } = await cluster("ABC");
    let runs = 0;
    replicas[0].queue.work(() => void runs++, { concurrency: 100 });
    await until(app.queue.schedule("s", "", { everyMs: 200 }));
    await network.advance(1_000);
    network.partition([replicas[0].peer]);
    await network.advance(20_000);
    await until(app.queue.unschedule("s"));
    await until(app.queue.purge("waiting"));
    await until(app.queue.purge("delayed"));
    runs = 0;
    network.heal();
    await network.advance(60_000);
    expect(runs).toBe(0);
  });

  test("an add at a cut-off leader opens its deduplication window when it is resent", async () => {
    const { network, replicas, app, until } = await cluster("ABC");
    function add({ peer }, payload: string) {
      const { client, group } = registryOf(peer).byName.get("mail");
      const job = jobOf(group.self, payload, { dedupeKey: "d", ...later }, 1_000, { dedupe: { windowMs: dayMs } });
      return client.add(peer, job, { waitMs: 300_000 });
    }
    network.partition([replicas[0].peer]);
    const resent = add(replicas[0], "first");
    await network.advance(20_000);
    network.heal();
    const id = await until(resent);
    expect([await until(add(app, "second")), await until(listed(app.queue, "delayed"))]).toEqual([id, ["first"]]);
  });
});

test("a call survives a power loss right after it, even if two replicas that lack the call start first", async () => {
  const { network, replicas, app, start, until } = await cluster("ABCD");
  const id = await until(app.queue.add("mail", later));
  await network.advance(1_000);
  await until(app.queue.remove(id));
  for (const { peer } of replicas) network.crash(peer);
  await network.advance(20_000);
  for (const name of "CDAB") await start(name);
  expect(await until(app.queue.get(id))).toBeUndefined();
});

describe("a leader without enough replicas", () => {
  const reads = (queue) => Promise.allSettled([queue.get("k", { waitMs: 5_000 }), queue.counts({ waitMs: 5_000 })]);
  const outcomes = (settled) => settled.map(({ status, reason }) => reason?.code ?? status);

  test.each([0, 2_000, 60_000, 150_000])(
    "answers only `status` %i ms after it is cut off from two other replicas",
    async (afterMs) => {
      const { network, replicas, until } = await cluster("ABC");
      network.partition([replicas[0].peer]);
      await network.advance(afterMs);
      expect(outcomes(await until(reads(replicas[0].queue)))).toEqual(["timeout", "timeout"]);
      expect((await until(replicas[0].queue.status())).leader).toBe(replicas[0].peer.id);
    },
  );

  test("answers no read if the others have left while it was frozen", async () => {
    const { network, replicas, app, until } = await memoryCluster("ABC");
    await until(app.queue.add("mail", { key: "k", ...later }));
    network.freeze(replicas[0].peer);
    await until(app.queue.remove("k"));
    for (const { peer } of replicas.slice(1)) await until(peer.drain());
    network.thaw(replicas[0].peer);
    await network.advance(20_000);
    expect(outcomes(await until(reads(replicas[0].queue)))).toEqual(["timeout", "timeout"]);
  });

  test.each([3, 5, 7, 9, 11])("answers no stale read if it was frozen %i ms into its election", async (afterMs) => {
    const { network, replicas, app, start, until } = await cluster("ABC");
    await until(app.queue.add("mail", { key: "k", ...later }));
    await network.advance(1_000);
    const drained = replicas[0].peer.drain().catch(() => {});
    await network.advance(afterMs);
    network.freeze(replicas[1].peer);
    await until(drained);
    await start("A");
    expect(await until(app.queue.remove("k"))).toBe(true);
    network.thaw(replicas[1].peer);
    expect(await until(replicas[1].queue.get("k"))).toBeUndefined();
  });

  test("answers no read after a restart from its file, until a second voter has started", async () => {
    const { network, replicas, app, start, until } = await cluster("ABC");
    for (const { peer } of replicas) network.crash(peer);
    await network.advance(20_000);
    await start("C");
    expect(outcomes(await until(reads(app.queue)))).toEqual(["timeout", "timeout"]);
    await start("new");
    expect(outcomes(await until(reads(app.queue)))).toEqual(["timeout", "timeout"]);
    await start("A");
    expect(outcomes(await until(reads(app.queue)))).toEqual(["fulfilled", "fulfilled"]);
  });

  test.each(["crash", "drain"])(
    "answers reads in memory if its follower's successor has joined before the %s",
    async (end) => {
      const { network, replicas, app, start, until } = await memoryCluster("AB");
      // A frozen process stays listed for a while, as a crashed one can.
      if (end === "crash") network.freeze(replicas[1].peer);
      const successor = await start("C");
      expect((await until(app.queue.status())).replicas).toHaveLength(3);
      await (end === "crash" ? network.crash(replicas[1].peer) : until(replicas[1].peer.drain()));
      await network.advance(70_000);
      network.crash(replicas[0].peer);
      await network.advance(20_000);
      expect(outcomes(await until(reads(successor.queue)))).toEqual(["fulfilled", "fulfilled"]);
    },
  );

  test("answers no stale read if a replica that it has released restarts on the other side", async () => {
    const { network, replicas, start, until } = await cluster("ABC");
    await until(replicas[0].queue.add("mail", { key: "k", ...later }));
    await until(replicas[2].peer.drain());
    await network.advance(1_000);
    network.partition([replicas[0].peer]);
    await start("C");
    // A peer that hears no other one takes this long to declare them dead.
    await network.advance(150_000);
    expect(await until(replicas[1].queue.remove("k"))).toBe(true);
    expect(outcomes(await until(reads(replicas[0].queue)))).toEqual(["timeout", "timeout"]);
  });

  test("lets a listener subscribe, which then misses no event when the queue continues", async () => {
    const { network, replicas, app, start, until } = await cluster("ABC");
    await until(app.queue.add("mail"));
    for (const { peer } of replicas) network.crash(peer);
    await network.advance(20_000);
    const { queue } = await start("A");
    const types = [];
    queue.work(() => {});
    await until(queue.listen(({ type }) => types.push(type)));
    await start("B");
    expect(types).toEqual(["running", "completed", "drained"]);
  });

  test.each([
    ["the only other replica has crashed", "AB", "crash"],
    ["the others have left", "ABC", "drain"],
  ])("answers reads in memory if %s", async (_, names, end) => {
    const { network, replicas, app, until } = await memoryCluster(names);
    for (const { peer } of replicas.slice(1)) await (end === "crash" ? network.crash(peer) : until(peer.drain()));
    await network.advance(20_000);
    expect(outcomes(await until(reads(app.queue)))).toEqual(["fulfilled", "fulfilled"]);
  });
});

describe("a schedule whose call has timed out", () => {
  test.each([
    ["is stored when the second replica starts", () => {}, [3_000]],
    ["yields to a later call", (queue) => queue.schedule("s", "", { everyMs: 5_000 }).catch(() => {}), [5_000]],
    ["is dropped by unschedule", (queue) => queue.unschedule("s").catch(() => {}), []],
    ["is dropped with its handle", (queue) => queue.close(), []],
  ])("%s", async (_, then, intervals) => {
    const { network, replicas, app, start, until } = await cluster("A");
    await expect(until(app.queue.schedule("s", "", { everyMs: 3_000 }))).rejects.toThrow("will be stored when");
    await until(Promise.resolve(then(app.queue)));
    await start("B");
    await network.advance(5_000);
    expect((await until(replicas[0].queue.schedules())).map(({ everyMs }) => everyMs)).toEqual(intervals);
  });
});

test("a key that equals another job's ID is found by { key }, and the ID by { id }", async () => {
  const { network, app, until } = await cluster("A", { copies: 1 });
  const { queue } = app;
  const stop = queue.work(async (job) => {
    stop();
    await queue.add("follow-up", { key: job.id, ...later });
    await job.progress(1);
    job.postpone(dayMs);
  });
  const id = await until(queue.add("first"));
  await network.advance(1_000);
  const jobs = await until(Promise.all([id, { id }, { key: id }].map((name) => queue.get(name))));
  expect(jobs.map((job) => [job.text(), job.progress])).toEqual([
    ["first", 1],
    ["first", 1],
    ["follow-up", undefined],
  ]);
  expect(await until(Promise.all([queue.remove({ id }), queue.remove({ id })]))).toEqual([true, false]);
  expect((await until(queue.get(id))).text()).toBe("follow-up");
  await expect(queue.get({ id, key: id })).rejects.toThrow("{ id } or { key }");
});

test.each([
  ["a shorter perMs ends the open window", { max: 2, perMs: 1_000 }, 10],
  ["a higher limit continues the count of the open window", { max: 5, perMs: dayMs }, 5],
  ["the same limit starts no further job", { max: 3, perMs: dayMs }, 3],
  ["removing the limit starts all jobs", null, 10],
])("a changed rate limit applies at once: %s", async (_, rateLimit, started) => {
  const { network, app, until } = await cluster("A", { copies: 1 });
  let runs = 0;
  app.queue.work(() => void runs++);
  await until(app.queue.configure({ rateLimit: { max: 3, perMs: dayMs } }));
  await until(Promise.all(numbers(10).map((text) => app.queue.add(text))));
  await network.advance(5_000);
  await until(app.queue.configure({ rateLimit }));
  await network.advance(5_000);
  expect(runs).toBe(started);
});
