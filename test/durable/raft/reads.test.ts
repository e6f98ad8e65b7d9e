/** Linearizable reads, by ReadIndex and by a lease. */
import { expect, test } from "vitest";
import { TestGroup } from "./group.ts";

const answered = (group: TestGroup, id: string) => group.effectsOf(id, "read").map((read) => read.id);

test("reads without a lease share one round trip to the voters, which grants a lease", () => {
  const group = new TestGroup(["a", "b", "c"], ["d"]);
  const raft = group.raft("a");
  raft.read(1);
  raft.read(2);
  const round = group.step("a");
  expect(round.map(({ to }) => to)).toEqual(["b", "c"]);
  expect(answered(group, "a")).toEqual([]);
  group.deliver(round);
  group.settle();
  expect(answered(group, "a")).toEqual([1, 2]);
  raft.read(3);
  expect(raft.take()).toEqual([{ type: "read", id: 3, index: raft.commitIndex }]);
});

test("a lease counts from the sending of a message, and ends before the followers' promise", () => {
  const group = new TestGroup(["a", "b", "c"], [], { leaseMs: 200 });
  group.raft("a").read(1);
  const round = group.step("a");
  group.nowMs += 179;
  group.deliver(round);
  group.settle();
  group.cutOff.add("a");
  group.raft("a").read(2);
  group.nowMs += 1;
  group.raft("a").read(3);
  group.settle();
  expect(answered(group, "a")).toEqual([1, 2]);
});

test("a follower refuses a read, and so does a leader that steps down", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("a");
  group.raft("a").read(1);
  group.raft("b").read(2);
  group.tick(21);
  expect(["a", "b"].flatMap((id) => group.effectsOf(id, "readRefused"))).toMatchObject([{ id: 1 }, { id: 2 }]);
  expect(answered(group, "a")).toEqual([]);
});

test.each([
  ["have run on", () => {}],
  ["have restarted", (group: TestGroup) => ["b", "c"].map((id) => group.start(id))],
])("voters that %s elect nobody while the leader may have a lease", (_how, prepare) => {
  const group = new TestGroup(["a", "b", "c"], [], { leaseMs: 450 });
  group.write("a", "x");
  prepare(group);
  group.fail("a");
  group.tick(4);
  expect(group.leaders).toEqual(["a"]);
  group.tick(10);
  expect(group.raft("b").leader).toMatch(/b|c/);
});

test("a leader that has sent TimeoutNow has no lease for the rest of its term", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.raft("a").transferLeadership("b");
  group.deliver(group.step("a"));
  group.deliver(group.step("b"));
  expect(group.step("a")).toMatchObject([{ type: "TimeoutNow" }]);
  group.tick(20);
  group.write("a", "x");
  group.raft("a").read(1);
  group.step("a");
  expect(answered(group, "a")).toEqual([]);
});

test.each([[["a"]], [["a", "b"]], [["a", "b", "c"]]])("a read does not wait for the leader's disk (%j)", (voters) => {
  const group = new TestGroup(voters);
  group.slowDisks.add("a");
  group.cutOff.add("c");
  group.write("a", "x");
  group.nowMs += 1_000;
  group.raft("a").read(1);
  group.settle();
  expect(answered(group, "a")).toEqual([1]);
});

test("a follower checks its directory before it vouches for a read", () => {
  const group = new TestGroup(["a", "b"]);
  group.slowDisks.add("b");
  group.raft("a").read(1);
  group.settle();
  expect(answered(group, "a")).toEqual([]);
  group.slowDisks.clear();
  group.settle();
  expect(answered(group, "a")).toEqual([1]);
});
