// What the test backend must do under the fake timers of every test runner. It is CommonJS, so that Jest can load it.
const assert = require("node:assert/strict");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");

const minute = 60_000;
const day = 1_440 * minute;
/** Jest's arrays come from another realm than `assert`. */
const same = (actual, expected) => assert.equal(JSON.stringify(actual), JSON.stringify(expected));

/**
 * @param timers - `install(now)`, `uninstall()`, `set(now)`, `skip(ms)` at once, and `advance(ms)`, which lets promises
 *   run between timers
 */
module.exports = function defineCases(test, createTestBackendFactory, timers) {
  /** Gives a case its own store and clock, and closes its objects. None of them may emit an error. */
  function withStore(title, body, now = Date.UTC(2030, 0, 1)) {
    test(title, async () => {
      const factory = createTestBackendFactory();
      const [made, errors, runs] = [[], [], []];
      const connection = {};
      const watched = (one) => {
        made.push(one.on("error", (error) => errors.push(error.message)));
        return one;
      };
      const record = ({ name }) => void runs.push(`${name} ${(Date.now() - now) / minute}`);
      timers.install(now);
      try {
        await body({
          now,
          runs,
          record,
          errors,
          factory,
          queue: () => watched(new Queue("mail", { connection }, factory)),
          events: () => watched(new QueueEvents("mail", { connection }, factory)),
          worker: (processor = record, options = {}) =>
            watched(new Worker("mail", processor, { connection, ...options }, factory)),
        });
        for (const one of made) await one.close();
        same(errors, []);
      } finally {
        timers.uninstall();
      }
    });
  }

  for (const now of [0, Date.UTC(2030, 0, 1)]) {
    withStore(
      `calls, jobs and events need no timer while the clock is stopped at ${now}`,
      async (bull) => {
        const [queue, events, seen] = [bull.queue(), bull.events(), []];
        for (const name of ["added", "active", "progress", "completed", "failed"])
          events.on(name, () => seen.push(name));
        await events.waitUntilReady();
        const worker = bull.worker(async (job) => {
          if (job.name === "bad") throw new Error("mailbox is full");
          await job.updateProgress(50);
          await job.log("sending");
          return job.data + 1;
        });
        const job = await queue.add("good", 1);
        assert.equal(await job.waitUntilFinished(events), 2);
        await assert.rejects((await queue.add("bad", 1)).waitUntilFinished(events), /mailbox is full/);
        same(seen, ["added", "active", "progress", "completed", "added", "active", "failed"]);
        same(await queue.getJobLogs(job.id), { logs: ["sending"], count: 1 });
        assert.equal((await queue.getJob(job.id)).timestamp, now);
        assert.equal(await queue.getWorkersCount(), 1);
        await worker.pause();
        await queue.pause();
        const bulk = await queue.addBulk(Array.from({ length: 300 }, (_, data) => ({ name: "good", data })));
        await queue.resume();
        await worker.resume();
        assert.equal(await bulk.at(-1).waitUntilFinished(events), 300);
        await queue.obliterate();
        assert.equal(await queue.getJobCountByTypes("completed", "failed"), 0);
        await new FlowProducer({ connection: {} }, bull.factory).close();
        assert.equal(Date.now(), now);
      },
      now,
    );
  }

  withStore("delays, backoffs and schedulers are due exactly on time", async (bull) => {
    const queue = bull.queue();
    await queue.upsertJobScheduler("tick", { every: 25 * minute }, { name: "tick" });
    await queue.upsertJobScheduler("cron", { pattern: "40 * * * *", tz: "UTC" }, { name: "cron" });
    await queue.add("later", {}, { delay: 28 * minute });
    await queue.add("flaky", {}, { attempts: 3, backoff: { type: "exponential", delay: 10 * minute } });
    bull.worker(async (job) => {
      bull.record(job);
      if (job.name === "flaky" && job.attemptsMade < 2) throw new Error("connection refused");
    });
    await timers.advance(60 * minute);
    same(bull.runs.toSorted(), [
      "cron 40",
      "flaky 0",
      "flaky 10",
      "flaky 30",
      "later 28",
      "tick 0",
      "tick 25",
      "tick 50",
    ]);
  });

  withStore("a rate limit spreads jobs over its windows", async (bull) => {
    await bull.queue().addBulk(["a", "b", "c", "d", "e"].map((name) => ({ name, data: {} })));
    bull.worker(bull.record, { limiter: { max: 2, duration: minute } });
    await timers.advance(5 * minute);
    same(bull.runs, ["a 0", "b 0", "c 1", "d 1", "e 2"]);
  });

  withStore("a job that runs longer than lockDuration keeps its lock, and an abandoned one stalls", async (bull) => {
    const queue = bull.queue();
    await queue.add("abandoned", {});
    await bull.worker(null, { skipStalledCheck: true }).getNextJob("token");
    await queue.add("slow", {});
    bull.worker((job) => new Promise((resolve) => setTimeout(() => resolve(bull.record(job)), 5 * minute)));
    await timers.advance(11 * minute);
    same(bull.runs, ["slow 5", "abandoned 10"]);
    assert.equal((await queue.getCompleted()).find(({ name }) => name === "slow").stalledCounter, 0);
  });

  withStore("a day of hourly runs can be skipped", async (bull) => {
    await bull.queue().upsertJobScheduler("hourly", { pattern: "0 * * * *", tz: "UTC" });
    bull.worker();
    await timers.advance(day);
    same(
      bull.runs,
      Array.from({ length: 24 }, (_, hour) => `hourly ${60 * (hour + 1)}`),
    );
  });

  withStore("a scheduler can be upserted again in the millisecond of its last run", async (bull) => {
    const queue = bull.queue();
    const completed = new Promise((resolve) => bull.worker().once("completed", resolve));
    await queue.upsertJobScheduler("once", { every: minute, limit: 1 });
    await completed;
    await queue.upsertJobScheduler("once", { every: minute });
    await timers.advance(minute);
    same(bull.runs, ["once 0", "once 1"]);
  });

  withStore("a call that is pending while a day is skipped does not time out", async (bull) => {
    const queue = bull.queue();
    await queue.waitUntilReady();
    for (let microtasks = 0; microtasks < 40; microtasks++) {
      const adding = queue.add("now", {});
      for (let round = 0; round < microtasks; round++) await undefined;
      timers.skip(day);
      await adding;
    }
    assert.equal(await queue.getWaitingCount(), 40);
  });

  withStore("setting the clock forward makes jobs due, and setting it back delays none", async (bull) => {
    const queue = bull.queue();
    await queue.add("first", {}, { delay: day });
    await queue.add("second", {}, { delay: day + 2 * minute });
    await queue.add("third", {}, { delay: day + 4 * minute });
    timers.set(bull.now + day);
    bull.worker();
    await timers.advance(3 * minute);
    timers.set(bull.now);
    assert.equal(await queue.getDelayedCount(), 1);
    await timers.advance(3 * minute);
    same(bull.runs, ["first 1440", "second 1442", "third 1"]);
  });

  withStore(
    "a store stays usable while fake timers are installed and removed, and the clock jumps by decades",
    async (bull) => {
      const [queue, events] = [bull.queue(), bull.events()];
      await events.waitUntilReady();
      await queue.upsertJobScheduler("secondly", { every: 1_000 });
      for (let round = 0; round < 20; round++) {
        timers.uninstall();
        const real = await queue.add("real", round);
        timers.install(0);
        const fake = await queue.add("fake", round, { delay: 2_000 });
        const worker = bull.worker(async ({ data }) => data);
        assert.equal(await real.waitUntilFinished(events), round);
        assert.equal(await fake.getState(), "delayed");
        await timers.advance(2_000);
        assert.equal(await fake.waitUntilFinished(events), round);
        await worker.close();
      }
      assert.ok(
        Number.isSafeInteger(1_000 * Number.parseInt(await queue.getBackend().publishEvent({ event: "x" }), 10)),
      );
    },
    0,
  );

  withStore("the jobs outlive the objects of their factory, and another factory has none", async (bull) => {
    const first = bull.queue();
    await first.add("later", {}, { delay: 2 * minute });
    await first.close();
    const other = new Queue("mail", { connection: {} }, createTestBackendFactory());
    assert.equal(await other.getDelayedCount(), 0);
    await other.close();
    await timers.advance(minute);
    bull.worker();
    await timers.advance(2 * minute);
    same(bull.runs, ["later 2"]);
  });

  withStore("a worker whose claims fail can be closed", async (bull) => {
    const worker = bull.worker(bull.record, { name: "w".repeat(600) });
    await bull.queue().add("now", {});
    await timers.advance(1_000);
    assert.match(bull.errors.splice(0).join(), /the name of a worker/);
    await worker.close();
  });
};
