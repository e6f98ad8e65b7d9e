/** The work per job must not grow with the size of the queue, and memory must be bounded. These tests count both. */
import { expect, onTestFinished, test } from "vitest";
import { sample, seededRandom } from "../../src/core/random.js";
import { heapBudget } from "../../src/queue/client/heap-budget.js";
import { openQueue } from "../../src/queue/index.js";
import { jobReads } from "../../src/queue/leader/commands/job-reads.js";
import { RangeSet } from "../../src/queue/model/range-set.js";
import type { StateRecord } from "../../src/queue/model/records.js";
import { blockMax, SortedList } from "../../src/queue/model/sorted-list.js";
import { Store } from "../../src/queue/model/store.js";
import { jobOf } from "../../src/queue/options.js";
import { seededRuns } from "../support/seeded.js";
import { numbers, queueWorld } from "./world.js";

seededRuns("a sorted list of several blocks keeps its order through any changes", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const all = Array.from({ length: 5 * blockMax }, (_, index) => index);
  const list = new SortedList<number>((one, other) => one - other);
  for (const number of sample(random, all, all.length)) list.add(number);
  const isKept = (number: number) => number % 3 === 0 && (number < blockMax || number > 3 * blockMax);
  for (const number of sample(random, all, all.length)) if (!isKept(number)) list.delete(number);
  const kept = all.filter(isKept);
  expect([[...list], list.size, list.last]).toEqual([kept, kept.length, kept.at(-1)]);
  for (const least of [0, 100, 2 * blockMax, all.length]) {
    expect([...list.from((number) => number >= least)]).toEqual(kept.filter((number) => number >= least));
    expect(list.find((number) => number >= least)).toBe(kept.find((number) => number >= least));
  }
});

test("completing the lower of two priorities moves a bounded number of ranges per job", () => {
  const jobs = 40_000;
  const done = new RangeSet();
  const { splice } = Array.prototype;
  let movedMax = 0;
  onTestFinished(() => void Object.assign(Array.prototype, { splice }));
  Array.prototype.splice = function (this: unknown[], ...args: Parameters<typeof splice>) {
    movedMax = Math.max(movedMax, this.length - args[0]);
    return splice.apply(this, args);
  };
  for (const first of [1, 2]) for (let seq = first; seq <= jobs; seq += 2) done.add(seq, seq);
  expect(done.bounds).toEqual([1, jobs]);
  expect(movedMax).toBeLessThanOrEqual(blockMax);
});

test("a page of failed jobs reads hardly more jobs than it returns", () => {
  const store = new Store();
  const job = jobOf("p", "", {}, 100);
  let reads = 0;
  for (let seq = 1; seq <= 20_000; seq++) {
    store.apply({ ...job, seq });
    const state = { type: "state", producer: "p", seq, version: 1, attempts: 1, crashes: 0, detail: "" } as const;
    store.apply({
      ...state,
      phase: "failed",
      get at() {
        reads++;
        return -seq;
      },
    });
  }
  const commands = jobReads({ term: { copy: { store, now: 0 }, group: { pageBytes: 25_600 } } } as never);
  reads = 0;
  const { records = [], value } = commands.failed({ cursor: { producer: "p", seq: 10_001, at: -10_001, until: 0 } });
  expect(reads).toBeLessThan(200);
  const seqs = (records as StateRecord[]).filter(({ type }) => type === "state").map(({ seq }) => seq);
  expect([seqs, value.cursor !== undefined]).toEqual([Array.from({ length: 100 }, (_, index) => 10_000 - index), true]);
});

test("the oldest waiting job is found without reading every job, whatever its priority", () => {
  const store = new Store();
  const job = jobOf("p", "", {}, 100);
  let reads = 0;
  for (let seq = 1; seq <= 30_000; seq++) {
    store.apply({
      ...job,
      seq,
      priority: seq % 3,
      addedAt: seq,
      get dueAt() {
        reads++;
        return seq;
      },
    });
  }
  reads = 0;
  expect(store.index.oldestDueAt).toBe(1);
  expect(reads).toBeLessThan(3 * blockMax);
});

test.each([0, 2_600, 100_000])("pending adds of %i bytes to several queues stay within the heap", async (bytes) => {
  const { network, client } = await queueWorld();
  const queues = [client, await openQueue(network.peers[0]!, "other")];
  const heapBytes = 2_000_000;
  heapBudget.setHeap({ heapBytes, usedBytes: 0, maxBytes: 0 });
  onTestFinished(() => heapBudget.setHeap(undefined));
  const payload = Buffer.alloc(bytes);
  async function acceptedCalls(): Promise<number> {
    const calls = numbers(500).flatMap(() => queues.map((queue) => queue.add(payload).catch(({ code }) => code)));
    const codes = await network.until(Promise.all(calls));
    expect(new Set(codes)).toEqual(new Set(["timeout", "busy"]));
    return codes.filter((code) => code === "timeout").length;
  }
  const accepted = await acceptedCalls();
  expect(accepted * (2_400 + bytes)).toBeLessThan(heapBytes / 2);
  expect(await acceptedCalls()).toBe(accepted);
});
