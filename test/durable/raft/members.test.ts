/** Changes of members, snapshots for new and slow ones, compaction, and recovery. */
import { expect, test, vi } from "vitest";
import { emptyBase, recoverAsOnlyVoter } from "../../../src/durable/raft/bootstrap.ts";
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";
import { bytes, TestGroup } from "./group.ts";

/** A lone voter `a`, which has asked for a snapshot for the new learner `b`. */
function groupWithEmptyLearner() {
  const group = new TestGroup(["a"]);
  group.carriesSnapshots = false;
  group.start("b", new MemoryStorage(emptyBase));
  group.raft("a").changeMembers({ voters: ["a"], learners: ["b"] });
  group.tick(10);
  return group;
}

test("a new learner begins with a snapshot, and may become a voter only when it has caught up", () => {
  const group = groupWithEmptyLearner();
  const promoted = { voters: ["a", "b"], learners: [] };
  expect(group.effectsOf("a", "sendSnapshot")).toEqual([{ type: "sendSnapshot", to: "b" }]);
  expect(group.raft("a").changeMembers(promoted)).toBeUndefined();
  group.carrySnapshot("a", "b");
  expect(group.raft("b").members).toEqual({ voters: ["a"], learners: ["b"] });
  expect(group.raft("a").isCaughtUp("b")).toBe(true);
  expect(group.raft("a").changeMembers(promoted)).toBe(group.storage("a").lastIndex);
});

test("a learner that lacks more than its window has not caught up", () => {
  const group = new TestGroup(["a"], ["b"], { maxBytesInFlight: 1 });
  group.slowDisks.add("b");
  group.write("a", "x");
  expect(group.raft("a").isCaughtUp("b")).toBe(true);
  group.write("a", "y");
  expect(group.raft("a").isCaughtUp("b")).toBe(false);
});

test("a member that was down has not caught up until it has answered for what was sent meanwhile", () => {
  const group = new TestGroup(["a"], ["b"]);
  const leader = group.raft("a");
  group.write("a", "x");
  leader.setAlive("b", false);
  expect(leader.isCaughtUp("b")).toBe(true);
  group.cutOff.add("b");
  group.write("a", "y");
  group.cutOff.delete("b");
  leader.setAlive("b", true);
  expect(leader.isCaughtUp("b")).toBe(false);
  group.tick(10);
  expect(leader.isCaughtUp("b")).toBe(true);
});

test("a snapshot that has failed is asked for again", () => {
  const group = groupWithEmptyLearner();
  group.raft("a").snapshotEnded("b");
  group.tick(2);
  expect(group.effectsOf("a", "sendSnapshot")).toHaveLength(2);
});

test("a rejection that a snapshot has overtaken causes no second one", () => {
  const group = groupWithEmptyLearner();
  const leader = group.raft("a");
  leader.tick();
  leader.tick();
  group.deliver(group.step("a"));
  const rejections = group.step("b");
  expect(rejections).toMatchObject([{ type: "AppendEntriesRejection" }]);
  const snapshot = leader.describeSnapshot("b", leader.commitIndex)!;
  group.raft("b").receiveSnapshot(snapshot, (base) => group.storage("b").install(base));
  leader.snapshotEnded("b");
  group.deliver(rejections);
  group.tick(2);
  expect([group.effectsOf("a", "sendSnapshot").length, leader.isCaughtUp("b")]).toEqual([1, true]);
});

test("compaction waits for a snapshot in transit, so that its receiver can continue from the log", () => {
  const group = groupWithEmptyLearner();
  const leader = group.raft("a");
  const snapshot = leader.describeSnapshot("b", leader.commitIndex)!;
  leader.setAlive("b", false);
  group.write("a", "x", "y");
  expect(leader.compact(leader.commitIndex)).toBe(1);
  expect(group.raft("b").receiveSnapshot(snapshot, (base) => group.storage("b").install(base))).toBe(true);
  leader.snapshotEnded("b");
  group.settle();
  expect(group.committed("b")).toEqual(["x", "y"]);
  expect(leader.compact(leader.commitIndex)).toBe(leader.commitIndex);
});

test("a snapshot is not installed over a log that has its last entry, nor from an earlier term", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const install = vi.fn();
  group.write("a", "x");
  const snapshot = group.raft("a").describeSnapshot("b", group.raft("a").commitIndex)!;
  const later = { ...snapshot, term: 0, base: { ...snapshot.base, index: 99 } };
  expect([snapshot, later].map((message) => group.raft("b").receiveSnapshot(message, install))).toEqual([false, false]);
  expect(install).not.toHaveBeenCalled();
  expect(group.committed("b")).toEqual(["x"]);
  expect(group.raft("b").describeSnapshot("c", snapshot.base.index)).toBeUndefined();
});

test("a snapshot that contradicts a committed entry is refused, and its receiver is reported", () => {
  const group = new TestGroup(["a"], ["b"]);
  const snapshot = group.raft("a").describeSnapshot("b", group.raft("b").commitIndex)!;
  expect(group.raft("b").receiveSnapshot({ ...snapshot, base: { ...snapshot.base, term: 0 } }, vi.fn())).toBe(false);
  group.settle();
  expect(group.effectsOf("a", "diverged")).toEqual([{ type: "diverged", member: "b" }]);
});

test.each([
  ["lags too far", (group: TestGroup) => group.write("a", "4")],
  ["is down", (group: TestGroup) => group.raft("a").setAlive("c", false)],
  ["has been silent for a timeout", (group: TestGroup) => group.tick(21)],
])("compaction spares what a slow follower lacks until it %s, and then it gets a snapshot", (_why, worsen) => {
  const group = new TestGroup(["a", "b", "c"], [], { maxLagEntries: 3 });
  const leader = group.raft("a");
  group.cutOff.add("c");
  group.write("a", "1", "2", "3");
  expect(leader.compact(leader.commitIndex)).toBe(group.storage("c").lastIndex);
  worsen(group);
  expect(leader.compact(leader.commitIndex)).toBe(leader.commitIndex);
  group.heal();
  group.tick(4);
  expect(group.storage("c").base).toEqual(leader.baseAt(leader.commitIndex));
});

test("an entry that is not committed can be neither compacted nor in a snapshot", () => {
  const raft = new TestGroup(["a"], ["b"]).raft("a");
  const index = raft.propose(bytes("x"))!;
  expect(() => raft.compact(index)).toThrow(`index ${index} is not committed`);
  expect(() => raft.describeSnapshot("b", index)).toThrow(`index ${index} is not committed`);
});

test("a replica refuses to start from a state that its log does not reach", () => {
  const group = new TestGroup(["a"]);
  expect(() => group.start("a", group.storage("a"), 99)).toThrow("index 99 is not in the log");
});

test("a change waits until the previous one is committed", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const raft = group.raft("a");
  raft.changeMembers({ voters: ["a", "b"], learners: [] });
  expect(raft.isChangePending).toBe(true);
  expect(raft.changeMembers({ voters: ["a"], learners: [] })).toBeUndefined();
  group.settle();
  expect(raft.changeMembers({ voters: ["a"], learners: [] })).toBeDefined();
});

test.each([
  [["a", "b", "d"], [], "only one voter may change at a time, not c, d"],
  [[], ["a"], "at least one voter"],
  [["a", "b", "c"], ["c"], "named twice"],
])("the voters %j with the learners %j are refused", (voters, learners, message) => {
  const raft = new TestGroup(["a", "b", "c"], ["d"]).raft("a");
  expect(() => raft.changeMembers({ voters, learners })).toThrow(message);
});

test("a leader that removes itself hands over without a tick", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.raft("a").changeMembers({ voters: ["b", "c"], learners: [] });
  expect(group.raft("a").propose(bytes("x"))).toBeUndefined();
  group.settle();
  expect(group.leaders).toEqual(["b"]);
});

test("one of two voters that restarts while it removes itself still ends the change", () => {
  const group = new TestGroup(["a", "b"]);
  group.raft("a").changeMembers({ voters: ["b"], learners: [] });
  group.start("a");
  group.tick(10);
  expect(group.leaders).toEqual(["b"]);
  expect(group.raft("b").members.voters).toEqual(["b"]);
});

test("a recovered replica leads alone, and commits all that its log has", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.write("a", "x");
  group.cutOff.add("b");
  recoverAsOnlyVoter(group.storage("b"), "b");
  const { raft } = group.start("b");
  group.tick(10);
  expect(raft).toMatchObject({ isLeader: true, members: { voters: ["b"], learners: [] } });
  expect(group.committed("b")).toEqual(["x"]);
});

test("an empty replica cannot be recovered", () => {
  expect(() => recoverAsOnlyVoter(new MemoryStorage(emptyBase), "a")).toThrow("nothing to recover");
});
