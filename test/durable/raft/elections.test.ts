/** Who leads: elections without heartbeats, check-quorum and transfer. */
import { expect, test } from "vitest";
import { emptyBase, firstBase } from "../../../src/durable/raft/bootstrap.ts";
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";
import { bytes, TestGroup } from "./group.ts";

test("the first voter of a group leads after its sync, without a tick, and says so", () => {
  const group = new TestGroup(["a"]);
  const { raft } = group.start("a", new MemoryStorage(firstBase("a")));
  group.slowDisks.add("a");
  group.settle();
  expect(raft.role).toBe("candidate");
  group.slowDisks.clear();
  group.settle();
  expect(group.effectsOf("a", "role").at(-1)).toEqual({ type: "role", role: "leader", leader: "a", term: 1 });
  expect(raft.hasCommittedInTerm).toBe(true);
});

test("an idle group sends nothing and needs no timer, and nor does an empty replica", () => {
  const group = new TestGroup(["a", "b", "c"], ["d"]);
  group.start("e", new MemoryStorage(emptyBase));
  group.tick(100);
  expect(group.traffic).toEqual([]);
  expect([...group.nodes.values()].filter(({ raft }) => raft.needsTicks)).toEqual([]);
});

test("the failure detector's verdict on the leader brings a successor without a tick", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("a");
  for (const id of ["b", "c"]) {
    group.raft(id).setAlive("a", false);
    group.settle();
  }
  expect(group.raft("b").leader).toBe("c");
  expect(group.raft("c").hasCommittedInTerm).toBe(true);
});

test.each([
  ["the lower ID", [], "b"],
  ["the newer log", ["b"], "c"],
])(
  "of two voters that lose their leader at the same moment, the one with %s wins at once",
  (_rule, lagging, winner) => {
    const group = new TestGroup(["a", "b", "c"]);
    const { term } = group.raft("a");
    for (const id of lagging) group.cutOff.add(id);
    group.write("a", "x");
    group.heal();
    group.nowMs += 1_000;
    group.fail("a");
    group.settle();
    expect(group.raft(winner)).toMatchObject({ isLeader: true, term: term + 1 });
  },
);

test("a voter gives way only once to a rival that can't win", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const { term } = group.raft("c");
  const { lastIndex } = group.storage("c");
  const rival = { type: "PreVote", from: "b", to: "c", term, lastLogIndex: lastIndex, lastLogTerm: term } as const;
  group.fail("a");
  group.raft("c").receive(rival);
  expect(group.raft("c").role).toBe("follower");
  for (let tick = 0; tick < 3; tick++) group.raft("c").tick();
  group.raft("c").receive(rival);
  expect(group.raft("c").role).toBe("preCandidate");
});

/** All three voters have restarted, and a and b are candidates in one term. The vote of c for a is on its slow disk. */
function closeElection() {
  const group = new TestGroup(["a", "b", "c"]);
  for (const id of ["a", "b", "c"]) group.start(id);
  group.nowMs += 1_000;
  const preVotes = ["a", "b", "c"].flatMap((id) => group.step(id));
  group.deliver(preVotes.filter(({ to }) => to === "c"));
  group.deliver(group.step("c"));
  group.slowDisks.add("c");
  group.settle();
  expect(["a", "b"].map((id) => group.raft(id).role)).toEqual(["candidate", "candidate"]);
  return { group, term: group.raft("a").term };
}

test("rival candidates wait for the slow vote that decides between them", () => {
  const { group, term } = closeElection();
  group.tick(5);
  group.slowDisks.clear();
  group.settle();
  expect(group.raft("a")).toMatchObject({ isLeader: true, term });
});

test("a voter grants no other pre-vote until its candidate is down", () => {
  const { group, term } = closeElection();
  group.slowDisks.clear();
  group.step("c");
  const isGranted = () => {
    const lastLogIndex = group.storage("c").lastIndex;
    group.raft("c").receive({ type: "PreVote", from: "b", to: "c", term, lastLogIndex, lastLogTerm: term - 1 });
    return group.step("c").find(({ type }) => type === "PreVoteReply").isGranted;
  };
  expect(isGranted()).toBe(false);
  group.raft("c").setAlive("a", false);
  expect(isGranted()).toBe(true);
});

test("one voter's doubt replaces a frozen leader after one timeout", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("a");
  group.raft("b").doubt();
  group.tick(19);
  expect(group.raft("b").leader).toBe("a");
  group.tick(6);
  expect(group.raft("b").leader).toMatch(/b|c/);
});

test.each([
  ["a doubt", (group: TestGroup) => group.raft("b").doubt()],
  ["a wrong verdict", (group: TestGroup) => group.raft("b").setAlive("a", false)],
  ["a follower's restart", (group: TestGroup) => group.start("b")],
])("%s does not disturb a healthy leader", (_cause, disturb) => {
  const group = new TestGroup(["a", "b", "c"]);
  const { term } = group.raft("a");
  disturb(group);
  group.tick(50);
  expect(group.raft("b")).toMatchObject({ leader: "a", term, needsTicks: false });
});

test("a voter that campaigns while it is cut off does not raise its term", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const { term } = group.raft("a");
  group.cutOff.add("c");
  group.raft("c").setAlive("a", false);
  group.tick(100);
  expect(group.raft("c")).toMatchObject({ role: "preCandidate", term });
  group.cutOff.clear();
  group.tick(5);
  expect(group.raft("c")).toMatchObject({ role: "follower", leader: "a", term });
});

test("a voter that lacks a committed entry is not elected", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("c");
  group.write("a", "x");
  group.cutOff.clear();
  group.fail("a");
  group.tick(10);
  expect(group.raft("c").leader).toBe("b");
  expect(group.committed("c")).toEqual(["x"]);
});

test("a leader that cannot reach a majority steps down once it has work", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("a");
  group.write("a", "x");
  group.tick(20);
  expect(group.leaders).toEqual(["a"]);
  group.tick(1);
  expect(group.effectsOf("a", "role")).toMatchObject([{ role: "follower", leader: undefined }]);
});

test("a leader whose disk hangs makes room for another", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.slowDisks.add("a");
  group.write("a", "x");
  group.tick(21);
  expect(group.leaders).toEqual([]);
  group.raft("b").doubt();
  group.tick(30);
  expect(group.raft("b").leader).toMatch(/b|c/);
});

test("a transfer lets the successor catch up, and refuses proposals meanwhile", () => {
  const group = new TestGroup(["a", "b", "c"], ["d"]);
  group.raft("a").propose(bytes("x"));
  expect(["a", "d", "b"].map((to) => group.raft("a").transferLeadership(to))).toEqual([false, false, true]);
  expect(group.raft("a").propose(bytes("y"))).toBeUndefined();
  group.settle();
  expect(group.leaders).toEqual(["b"]);
  expect(group.committed("b")).toEqual(["x"]);
});

test("a transfer to a voter that does not answer is given up", () => {
  const group = new TestGroup(["a", "b", "c"]);
  group.cutOff.add("b");
  group.raft("a").transferLeadership("b");
  group.tick(19);
  expect(group.raft("a").acceptsProposals).toBe(false);
  group.tick(1);
  expect(group.raft("a").acceptsProposals).toBe(true);
});

test("a vote is sent only after its sync, and is remembered in a restart", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const request = {
    type: "RequestVote",
    to: "c",
    term: 9,
    lastLogIndex: 99,
    lastLogTerm: 8,
    isTransfer: true,
  } as const;
  const replies = () => group.step("c").filter(({ type }) => type === "RequestVoteReply");
  group.slowDisks.add("c");
  group.deliver([{ ...request, from: "a" }]);
  expect(replies()).toEqual([]);
  group.slowDisks.clear();
  expect(replies()).toMatchObject([{ to: "a", isGranted: true }]);
  group.start("c");
  group.deliver([{ ...request, from: "b" }]);
  expect(replies()).toMatchObject([{ to: "b", isGranted: false }]);
});

test("a candidate that has lost its directory does not win with the votes for its successor", () => {
  const group = new TestGroup(["a", "b", "c"]);
  const { term } = group.raft("a");
  group.slowDisks.add("b");
  group.deliver([{ type: "TimeoutNow", from: "a", to: "b", term }]);
  group.step("b");
  group.deliver(
    ["a", "c"].map((from) => ({ type: "RequestVoteReply", from, to: "b", term: term + 1, isGranted: true })),
  );
  expect(group.raft("b").role).toBe("candidate");
});
