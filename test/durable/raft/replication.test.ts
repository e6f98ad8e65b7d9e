/** How entries travel and commit, what that costs, and what happens to a member whose disk was replaced. */
import { expect, test } from "vitest";
import { emptyBase } from "../../../src/durable/raft/bootstrap.ts";
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";
import type { AppendEntries, Message } from "../../../src/durable/raft/messages.ts";
import { bytes, TestGroup } from "./group.ts";

const to = (id: string, messages: Message[]) => messages.filter((message) => message.to === id);
const entryCounts = (messages: Message[]) => messages.map((message) => (message as AppendEntries).entries.length);

test("proposals between two takes share one message for each follower, and one sync", () => {
  const group = new TestGroup(["a", "b", "c"]);
  for (const text of ["x", "y", "z"]) group.raft("a").propose(bytes(text));
  expect(group.raft("a").take()).toMatchObject([
    { type: "send", message: { to: "b", entries: { length: 3 } } },
    { type: "send", message: { to: "c", entries: { length: 3 } } },
    { type: "sync" },
  ]);
});

test("a steady load costs one round trip for each follower and entry, and a tick tells the last commit", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const texts = [..."0123456789"];
  for (const text of texts) {
    group.write("a", text);
    group.tick(1);
  }
  expect(group.traffic).toHaveLength(4 * texts.length);
  expect(group.committed("b")).toEqual(texts.slice(0, -1));
  group.tick(1);
  expect(group.committed("b")).toEqual(texts);
  expect(group.raft("a").needsTicks).toBe(false);
});

test.each([
  [["a", "b"], ["c"]],
  [["b", "c"], ["a"]],
])("an entry commits only once a majority has synced it, while %j are slow", (slow, quick) => {
  const group = new TestGroup(["a", "b", "c"], ["d"]);
  for (const id of slow) group.slowDisks.add(id);
  const index = group.raft("a").propose(bytes("x"))!;
  group.settle();
  expect([..."abcd"].filter((id) => group.raft("a").matchIndexOf(id) === index)).toEqual([...quick, "d"]);
  expect(group.effectsOf("a", "commit")).toEqual([]);
  group.slowDisks.delete("b");
  group.settle();
  expect(group.effectsOf("a", "commit")).toEqual([{ type: "commit", index }]);
});

test("one answer may cover several syncs, but none that was not requested", () => {
  const group = new TestGroup(["a"]);
  const raft = group.raft("a");
  group.slowDisks.add("a");
  group.write("a", "x", "y", "z");
  const numbers = group.effectsOf("a", "sync").map(({ number }) => number);
  raft.synced(numbers[1]!);
  expect(group.committed("a")).toEqual(["x", "y"]);
  expect(() => raft.synced(numbers[2]! + 1)).toThrow("was never requested");
});

test("a follower gets no more bytes than its window, and the rest as it acknowledges", () => {
  const group = new TestGroup(["a", "b"], [], { maxBytesPerMessage: 2_000, maxBytesInFlight: 5_000 });
  for (let count = 0; count < 20; count++) group.raft("a").propose(new Uint8Array(1_000));
  const messages = group.step("a");
  expect(entryCounts(messages)).toEqual([2, 2, 1]);
  group.deliver(messages.slice(0, 1));
  group.deliver(group.step("b"));
  const more = group.step("a");
  expect(entryCounts(more)).toEqual([1, 1]);
  group.deliver([...messages.slice(1), ...more]);
  group.settle();
  expect(group.committed("a")).toHaveLength(20);
});

test("an entry that is larger than the window travels alone", () => {
  const group = new TestGroup(["a", "b"], [], { maxBytesPerMessage: 10, maxBytesInFlight: 100 });
  for (let count = 0; count < 2; count++) group.raft("a").propose(new Uint8Array(1_000));
  expect(entryCounts(group.step("a"))).toEqual([1]);
});

test("empty entries fill the window too", () => {
  const group = new TestGroup(["a", "b"], [], { maxBytesInFlight: 640 });
  group.cutOff.add("b");
  group.write("a", ...Array.from({ length: 100 }, () => ""));
  expect(group.traffic).toHaveLength(10);
});

test("a lost message is repeated", () => {
  const group = new TestGroup(["a", "b"]);
  group.raft("a").propose(bytes("x"));
  group.step("a");
  group.tick(2);
  expect(group.committed("a")).toEqual(["x"]);
});

test("the rejections of one pipeline make the leader repeat its entries only once", () => {
  const group = new TestGroup(["a", "b"], [], { maxBytesPerMessage: 1 });
  for (const text of "vwxyz") group.raft("a").propose(bytes(text));
  group.deliver(group.step("a").slice(1));
  const [first, ...later] = group.step("b");
  group.deliver([first!]);
  group.deliver(group.step("a"));
  group.deliver(group.step("b"));
  expect(entryCounts(group.step("a"))).toEqual([1, 1, 1, 1, 1]);
  expect(later).toHaveLength(3);
  group.deliver(later);
  expect(group.step("a")).toEqual([]);
});

test("a late message cuts off no later entry", () => {
  const group = new TestGroup(["a", "b"]);
  const [first, second] = ["x", "y"].map((text) => {
    group.raft("a").propose(bytes(text));
    return group.step("a");
  });
  group.deliver([...first!, ...second!, ...first!]);
  expect(group.storage("b").lastIndex).toBe(group.storage("a").lastIndex);
});

test("a deposed leader's uncommitted entries give way to those of its successor", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.fail("a");
  group.write("a", "lost", "also lost");
  group.tick(10);
  group.write(group.raft("b").leader!, "kept");
  group.heal();
  group.tick(10);
  expect([..."abc"].map((id) => group.committed(id))).toEqual([["kept"], ["kept"], ["kept"]]);
});

test("a member that is down costs no timer, and catches up when it is back", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.fail("c");
  group.write("a", "x");
  group.tick(3);
  expect(group.raft("a").needsTicks).toBe(false);
  group.heal();
  group.tick(3);
  expect(group.committed("c")).toEqual(["x"]);
});

test.each(["restored", "empty"])("a voter whose disk is %s is reported once, and counts toward nothing", (kind) => {
  const group = new TestGroup(["a", "b", "c"]);
  const storage = kind === "empty" ? new MemoryStorage(emptyBase) : group.backUp("c");
  group.write("a", "x");
  group.start("c", storage);
  group.slowDisks.add("b");
  group.write("a", "y");
  group.tick(10);
  expect(group.effectsOf("a", "entriesLost")).toEqual([{ type: "entriesLost", member: "c" }]);
  expect(group.raft("a").matchIndexOf("c")).toBe(0);
  expect(group.committed("a")).toEqual(["x"]);
  group.slowDisks.clear();
  group.tick(3);
  expect(group.committed("a")).toEqual(["x", "y"]);
  expect(group.raft("a").needsTicks).toBe(false);
});

test("a restored voter is reported although it has as many entries, which are of an earlier leader", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.fail("a");
  group.write("a", "1", "2", "3", "4");
  const backup = group.backUp("a");
  group.tick(10);
  group.heal();
  group.tick(10);
  const leader = group.raft("a").leader!;
  group.start("a", backup);
  group.tick(10);
  expect(group.effectsOf(leader, "entriesLost")).toEqual([{ type: "entriesLost", member: "a" }]);
});

test("an old rejection that arrives again is not taken for a loss", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("c");
  group.write("a", "x");
  group.cutOff.clear();
  group.raft("a").propose(bytes("y"));
  group.deliver(to("c", group.step("a")));
  const rejections = group.step("c");
  expect(rejections).toMatchObject([{ type: "AppendEntriesRejection" }]);
  group.tick(5);
  group.deliver(rejections);
  group.tick(5);
  expect(group.effectsOf("a", "entriesLost")).toEqual([]);
  expect(group.raft("a").matchIndexOf("c")).toBe(group.storage("a").lastIndex);
});

test.each([
  ["shorter", [], false],
  ["longer", ["4", "5", "6", "7"], false],
  ["longer and compacted", ["4", "5", "6", "7"], true],
])(
  "a member that has committed what a restored leader lacks is reported and unchanged: the leader's log is %s",
  (_kind, texts, compacts) => {
    const group = new TestGroup(["a"], ["b"]);
    const backup = group.backUp("a");
    group.write("a", "1", "2", "3");
    group.tick(3);
    group.start("a", backup, backup.lastIndex);
    group.fail("b");
    group.settle();
    group.write("a", ...texts);
    expect(group.committed("a")).toEqual(texts);
    if (compacts) group.raft("a").compact(group.raft("b").commitIndex);
    group.heal();
    group.tick(10);
    expect(group.effectsOf("a", "diverged")).toEqual([{ type: "diverged", member: "b" }]);
    expect(group.raft("a").matchIndexOf("b")).toBe(0);
    expect(group.committed("b")).toEqual(["1", "2", "3"]);
  },
);
