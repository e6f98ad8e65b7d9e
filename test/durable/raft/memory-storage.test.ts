/** The storage on the heap. */
import { expect, test } from "vitest";
import { firstBase } from "../../../src/durable/raft/bootstrap.ts";
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";

const members = { voters: ["a"], learners: ["b"] };
const entryOf = (term: number, dataBytes: number) => ({ term, data: new Uint8Array(dataBytes) });

/** Has the entries 2 to 5, of which 4 changes the members. */
function filled() {
  const storage = new MemoryStorage(firstBase("a"));
  storage.append(1, [entryOf(1, 10), entryOf(1, 10), { term: 2, members }, entryOf(3, 10)]);
  return storage;
}

test("a read has as many entries as fit, but at least one", () => {
  const storage = filled();
  expect([0, 19, 20, 30].map((maxBytes) => storage.read(1, maxBytes).length)).toEqual([1, 1, 3, 4]);
  expect(storage.read(5, 100)).toEqual([]);
});

test("an append replaces the later entries, and their members", () => {
  const storage = filled();
  expect([3, 4, 5].map((index) => storage.configurationAt(index).index)).toEqual([1, 4, 4]);
  storage.append(3, [entryOf(4, 1)]);
  expect([0, 1, 3, 4, 5].map((index) => storage.termAt(index))).toEqual([undefined, 0, 1, 4, undefined]);
  expect(storage.configurationAt(4)).toEqual({ index: 1, members: firstBase("a").members });
});

test("compaction keeps the term and the members of the last dropped entry", () => {
  const storage = filled();
  storage.compact(5);
  expect(storage.base).toEqual({ index: 5, term: 3, members });
  expect(storage.configurationAt(5)).toEqual({ index: 5, members });
  expect(() => storage.read(4, 100)).toThrow("index 4 is not in the log, which is from 5 to 5");
  expect(() => storage.append(6, [])).toThrow("index 6 is not in the log");
});

test("a snapshot replaces the log, but not the vote", () => {
  const storage = filled();
  storage.saveVote(7, "b");
  storage.install({ index: 3, term: 6, members });
  expect(storage).toMatchObject({ term: 7, vote: "b", lastIndex: 3 });
});
