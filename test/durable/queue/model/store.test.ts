import { expect, test } from "vitest";
import { JobRevisions, JobSet } from "../../../../src/durable/queue/model/job-marks.ts";
import { RangeSet } from "../../../../src/durable/queue/model/range-set.ts";
import { Store } from "../../../../src/durable/queue/model/store.ts";
import { jobOf } from "../../../../src/durable/queue/options.ts";
import { sample, seededRandom } from "../../../../src/protocol/core/random.ts";
import { survivorsOf } from "../../../support/memory.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("ranges that are added in any order merge into one", 10, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const all = Array.from({ length: 60 }, (_, index) => index + 1);
  const [ranges, model] = [new RangeSet(), new Set<number>()];
  let count = 0;
  for (const first of sample(random, all, 60)) {
    const last = Math.min(60, first + random.below(5));
    count += ranges.add(first, last);
    for (let number = first; number <= last; number++) model.add(number);
    expect(all.filter((one) => ranges.has(one) !== model.has(one))).toEqual([]);
  }
  expect([count, ranges.bounds]).toEqual([1, [1, 60]]);
});

test("completion records are kept for only the last 10,000 producers without jobs", () => {
  const store = new Store();
  for (let at = 1; at <= 12_000; at++) {
    store.apply({ type: "done", producer: `p${at}`, seq: 1, last: 20, at });
    for (const record of store.expirations(at)) store.apply(record);
  }
  expect([...store.snapshot()].filter(({ type }) => type === "done")).toHaveLength(10_000);
  expect([store.horizon, store.knows({ producer: "p2001", seq: 20 })]).toEqual([2_000, true]);
});

test("a snapshot has the jobs that existed at its start and are still stored, and keeps no others in memory", async () => {
  const store = new Store();
  const add = (producer, seq) => store.apply({ ...jobOf(producer, "", {}, 100), seq });
  for (const producer of "pq") for (const seq of [3, 1, 2]) add(producer, seq);
  const snapshot = store.snapshot();
  const deleted = new WeakRef(store.get({ producer: "q", seq: 1 }));
  store.apply({ type: "done", producer: "q", seq: 1, last: 3, at: 1 });
  expect(await survivorsOf([deleted])).toBe(0);
  const seen = [];
  for (const { type, producer, seq } of snapshot) {
    if (type !== "job") continue;
    seen.push(producer + seq);
    store.apply({ type: "done", producer: "p", seq: 1, last: 1, at: 1 });
    for (const name of "pqr") add(name, 10 + seen.length);
  }
  expect(seen).toEqual(["p3", "p2"]);
});

test.each([0, 2 ** 32 - 20])("job sets and revisions distinguish consecutive jobs, starting at order %i", (first) => {
  const jobs = Array.from({ length: 100 }, (_, index) => ({ order: first + index }));
  const [set, revisions] = [new JobSet(), new JobRevisions()];
  const noted = jobs.filter((_, index) => index % 3 === 0);
  for (const job of noted) {
    set.add(job);
    revisions.set(job, job.order);
  }
  expect(jobs.filter((job) => set.has(job))).toEqual(noted);
  expect(jobs.flatMap((job) => revisions.get(job) ?? [])).toEqual(noted.map(({ order }) => order));
});
