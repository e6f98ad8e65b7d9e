/** Exports and imports of keys, attributes, completed jobs, settings and schedules. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Item, isJob, withProducers } from "../../../../src/durable/queue/model/export-items.ts";
import { AnswerError } from "../../../../src/index.ts";
import { attributeOf, jobLines, wholeJobOf } from "../../../../src/operate/cli/commands/queue/export-jobs.ts";
import { ExportReader } from "../../../../src/operate/cli/commands/queue/export-reader.ts";
import { transferWorld } from "../support/transfer-world.ts";
import { empty, numbers } from "../support/world.ts";

const large = numbers(40).map((number) => number.padEnd(25_000));

async function storedItems() {
  const items: Item[] = [];
  const reader = new ExportReader({ source: "backup", jobMaxBytes: 1_000, allowIncomplete: false });
  for await (const item of reader.read([readFileSync("test/operate/cli/queue-export-2.jsonl")])) items.push(item);
  return items;
}

test("a log of several pages survives a failover during the export, and a repeated import completes it", async () => {
  const source = await transferWorld();
  await source.replica();
  await source.add(["old"], { key: "report" });
  source.client.work(async (job) => {
    await Promise.all([job.progress(7), ...large.map((line) => job.log(line))]);
    job.postpone(3_600_000);
  });
  await source.network.advance(5_000);
  await source.network.until(source.client.update("report", { payload: "new", priority: 3 }));
  const items = await source.exported((pages) => pages === 2 && source.network.crash(source.leader.peer));
  expect(items.filter(isJob).map((job) => job.attributes!.length)).toEqual([41]);
  const { network, client, leader, imported } = await transferWorld({ maxBytes: 1_020_000 });
  // The clients of both networks give their jobs the same IDs.
  const filler = await network.until(leader.queue.add("x".repeat(500_000)));
  await expect(imported(items)).rejects.toMatchObject({ code: "busy" });
  await network.until(client.remove(filler));
  for (const _ of numbers(2)) expect(await imported(items)).toMatchObject({ added: 0, present: 1 });
  const job = await network.until(client.get("report"));
  expect([job!.text(), job!.priority, job!.progress]).toEqual(["new", 3, 7]);
  expect(await network.until(client.logs("report"))).toEqual(large);
});

test("the lines of an export carry keepResultMs, results and the detail of an AnswerError", async () => {
  const source = await transferWorld();
  source.network.peers[0]!.on("attempt-failed", () => {});
  source.client.work((job) => job.text() === "good" || Promise.reject(new AnswerError("no", "no", [1])));
  const [good, bad] = await source.add(["good", "bad"], { keepResultMs: 20_000 });
  await source.network.advance(1_000);
  const items = (await source.exported()).filter(isJob).map((job) => {
    const [first, ...rest] = jobLines(job)
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    return { ...wholeJobOf(first, 10_000), attributes: rest.map((line) => attributeOf(line, 10_000)) };
  });
  const { network, client, imported } = await transferWorld();
  await imported(items);
  expect(await network.until(client.waitFor(good!))).toBe(true);
  await expect(network.until(client.waitFor(bad!))).rejects.toMatchObject({ detail: { code: "no", data: [1] } });
  await network.advance(30_000);
  expect(await network.until(client.count("completed"))).toBe(0);
});

test("a schedule that advances during the export repeats no run, even on another clock and after a second import", async () => {
  const source = await transferWorld({}, -7_200_000);
  await source.network.until(source.client.configure({ keepCompleted: {} }));
  await source.network.until(source.client.schedule("tick", "tick", { everyMs: 60_000 }));
  await source.add(large, { delayMs: 3_600_000 });
  source.client.work(() => {});
  const items = await source.exported(async (pages) => {
    if (pages > 1) return;
    await source.network.advance(130_000);
  });
  const { network, imported, start, runs, counts } = await transferWorld({}, 3_600_000);
  (await start()).work();
  expect(await imported(items)).toMatchObject({ added: 41, present: 0, entries: 2 });
  await network.advance(90_000);
  expect(await imported(items)).toMatchObject({ added: 0, entries: 0 });
  await network.advance(120_000);
  expect([runs, await counts()]).toEqual([["tick", "tick", "tick"], { ...empty, delayed: 41 }]);
});

test("an import keeps the queue's own keys, settings and schedules, and restores a removed schedule", async () => {
  const { network, client, add, imported } = await transferWorld();
  const [id] = await add(["mine"], { key: "welcome" });
  await network.until(client.configure({ concurrency: 1 }));
  await network.until(client.schedule("nightly", "mine", { everyMs: 3_600_000 }));
  expect(await imported(await storedItems())).toMatchObject({ added: 3, duplicates: 2, entries: 7 });
  expect(
    await network.until(Promise.all([client.get("welcome"), client.settings(), client.schedules()])),
  ).toMatchObject([
    { id, result: undefined },
    { concurrency: 1, keepCompleted: { count: 100 } },
    [{ everyMs: 3_600_000 }],
  ]);
  for (const _ of numbers(2)) {
    await network.until(client.unschedule("nightly"));
    await imported(await storedItems());
    expect(await network.until(client.schedules())).toMatchObject([{ cron: "0 3 * * *" }]);
  }
});

test("an import with new job IDs also changes the IDs in attributes, schedules and deduplication windows", async () => {
  const { network, client, add, imported } = await transferWorld();
  await imported((await storedItems()).map((item) => withProducers(item, (producer) => `${producer}x`)));
  const id = "3f9c2a-lp0a1b-1x.1";
  expect(await add(["again"], { dedupeKey: "digest" })).toEqual([id]);
  expect(await network.until(client.logs(id))).toEqual(["to Zoë"]);
  expect(await network.until(client.get("repeat:nightly:4700000000000"))).toMatchObject({ id: "3f9c2a-lp0a1b-1-1x.4" });
});

test.each([[["holder", "follower"]], [["follower"]]])(
  "an imported parked job runs after the holder of its dedupeKey, if the import has one: %j",
  async (payloads) => {
    const { network, imported, start, runs } = await transferWorld();
    (await start()).work(10_000);
    const jobs = (await storedItems()).filter(isJob).filter(({ record }) => payloads.includes(record.payload));
    await imported(jobs.map((job) => ({ ...job, state: { ...job.state!, at: 0 } })));
    await network.advance(5_000);
    expect(runs).toEqual(payloads.slice(0, 1));
    await network.advance(10_000);
    expect(runs).toEqual(payloads);
  },
);

test("each imported parked job holds its dedupeKey if no other job does", async () => {
  const { imported, exported } = await transferWorld();
  const { record, state } = (await storedItems()).filter(isJob).find((job) => job.record.payload === "follower")!;
  await imported(
    numbers(200).map((dedupeKey, index) => ({
      record: { ...record, dedupeKey, seq: index + 1 },
      state: { ...state!, seq: index + 1 },
    })),
  );
  expect((await exported()).filter(isJob).map((job) => job.state!.extension!.dedupeRole)).toEqual(
    Array(200).fill("holder"),
  );
});

test("a job that was running when it was exported is imported as waiting, without the fields of its claim", async () => {
  const { imported, exported } = await transferWorld();
  const { record, state } = (await storedItems()).filter(isJob).find((job) => job.state?.phase === "running")!;
  await imported([
    { record, state: { ...state!, version: 9, extension: { ...state!.extension!, token: "t", endedVersion: 7 } } },
  ]);
  expect(await exported()).toMatchObject([{ state: { phase: "waiting", extension: { token: "", endedVersion: 0 } } }]);
});

test("a full queue evicts or drops completed jobs instead of stopping an import", async () => {
  const [run, completed] = (await storedItems()).filter(isJob);
  const evicting = await transferWorld({ maxJobs: 1 });
  expect(await evicting.imported([completed!, run!])).toMatchObject({ added: 2 });
  expect(await evicting.exported()).toMatchObject([{ record: { payload: "run" } }]);
  expect(await (await transferWorld({ maxJobs: 1 })).imported([run!, completed!])).toMatchObject({
    added: 1,
    dropped: 1,
  });
});
