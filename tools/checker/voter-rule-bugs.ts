/**
 * Planted bugs for the six safety rules in `src/durable/queue/consensus/consensus.ts`, and for the rules that decide who gets a
 * seat.
 */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";
import type { MachinePlan, Operation, Role } from "./machines/plan.ts";

function edit(file: string, from: string, to: string): Edit {
  return { file: `src/durable/queue/${file}.ts`, from, to };
}

function consensusBug(foundBy: number, from: string, to: string, file = "consensus") {
  return { foundBy, edits: [edit(`consensus/${file}`, from, to)] };
}

/** The bugs in the consensus alone, each with a seed for which `consensus/walk.ts` finds it. */
export const consensusBugs = {
  // Rule 1: a quorum is a majority of the stored voters. Here any `copies` replicas are one.
  "any-quorum": consensusBug(1, "this.needsMajority ? majorityQuorum(", "false ? majorityQuorum("),
  // Rule 2: a voter is a copy. Here a wiped replica inherits the vote of its address.
  "voter-by-address": consensusBug(
    1,
    "({ copyId }) => copyId === id",
    "({ name }) => name === list.voters.find((voter) => voter.id === id).address",
    "quorum",
  ),
  // Rule 3: a change adds or removes one voter. Here it may do both.
  "swapped-voter": consensusBug(1, "changed.length <= 1", "changed.length <= 2"),
  // Rule 4: a change waits until the previous one is confirmed. Here it waits only for the term's first list.
  "overlapping-changes": consensusBug(1, "this.isSettled && changed", "this.confirmed >= this.#begunAt && changed"),
  // Rule 5: a new leader confirms its list before it changes it. Here its first change does not wait.
  "early-change": consensusBug(
    1,
    "this.isSettled && changed",
    "(this.isSettled || (this.#begunAt !== notYet && this.#changedAt === this.#begunAt)) && changed",
  ),
  // Rule 6: a candidate counts its votes against the latest list that it has read. Here it keeps its own.
  "outdated-voters": consensusBug(
    2,
    "const isLater = matters &&",
    'const isLater = matters && !(this.phase === "voting" && this.needsMajority) &&',
  ),
  // A marked list is binding. Here one of fewer than three voters is open.
  "open-short-list": consensusBug(1, " || markOf(list) !== undefined;", ";", "voter-list"),
};

/** Makes the leader propose each change at once. That is safe as long as the consensus refuses the early ones. */
const eagerPlacement = [
  edit("placement/voters", "isSettled ? nextMembership(", "true ? nextMembership("),
  edit("placement/voters", "hasMajority(to) && hasMajority(this.#replication.consensus.list)", "true"),
];

function machineBug(
  foundBy: number,
  shows: (operation: Operation) => boolean,
  edits: readonly Edit[],
  violates: Guarantee = "like a single server",
) {
  const needs = (plan: Plan): boolean => (plan as MachinePlan).operations.some(shows);
  return { violates, foundBy, workload: "machines", needs, edits } as const;
}

/** Matches a series of partitions by the roles that its last one cuts off. */
function splitsOff(...roles: Role[]): (operation: Operation) => boolean {
  return (operation) => operation.do === "faults" && operation.faults?.at(-1)?.roles.join() === roles.join();
}

/** The bugs of the consensus in a whole deployment. The leader must also attempt the changes that they let through. */
const safetyBugs = {
  "any-quorum": machineBug(86, splitsOff("leader", "spare"), consensusBugs["any-quorum"].edits),
  "voter-by-address": machineBug(
    35,
    (operation) => operation.do === "reboot" && operation.lags && operation.losesDisk,
    [
      edit(
        "group/group",
        "newCopyId(): string {",
        "newCopyId(): string { if (this.#copyIds++ === 0) return this.address;",
      ),
      edit("group/group", "this.self = names.self;", "this.self = names.self; this.address = peer.address;"),
    ],
  ),
  "swapped-voter": machineBug(46, splitsOff("leader", "spare"), [
    ...consensusBugs["swapped-voter"].edits,
    edit(
      "placement/voter-changes",
      "{ voters: without(idle), replaced: idle }",
      "{ voters: [...without(idle), filled] }",
    ),
    edit(
      "placement/voter-changes",
      "[...current, added]",
      "[...current.filter((voter) => voter !== surplus[0]), added]",
    ),
  ]),
  "overlapping-changes": machineBug(141, splitsOff("leader", "spare"), [
    ...consensusBugs["overlapping-changes"].edits,
    ...eagerPlacement,
  ]),
  "early-change": machineBug(63, splitsOff("previous", "follower"), [
    ...consensusBugs["early-change"].edits,
    ...eagerPlacement,
  ]),
  "outdated-voters": machineBug(106, splitsOff("follower", "previous"), consensusBugs["outdated-voters"].edits),
};

function does(kind: Operation["do"]): (operation: Operation) => boolean {
  return (operation) => operation.do === kind;
}

function comesBackTo(successors: "running" | "late" | "gone"): (operation: Operation) => boolean {
  return (operation) => operation.do === "comeback" && operation.successors === successors;
}

/** The bugs in the choice of the voters. */
const seatBugs = {
  // Leaving deletes nothing. Here a replica that drains empties its file, once its successors have the jobs.
  "emptied-on-drain": machineBug(
    338,
    comesBackTo("gone"),
    [edit("placement/copy-plan", ' || member.replica.kind !== "temporary") return false;', ") return false;")],
    "no job lost",
  ),
  // The jobs of a file that was kept may have finished since. Here they come back as doubtful.
  "spent-jobs-doubted": machineBug(
    37,
    (operation) => operation.do === "comeback" && operation.isDaysLater,
    [edit("recovery/merge", "if (this.relation !== relation) return false;", "return false;")],
    "no job repeated",
  ),
  // An absent voter is removed before its replacement is added. Here it is removed afterward.
  "added-before-removal": machineBug(
    55,
    does("lose-replacement"),
    [edit("placement/voter-changes", "if (filled && idle)", "if (false)")],
    "a majority is enough",
  ),
  // Long after a voter has left, a drain passes its vote to those that stay. Here it takes the majority with it.
  "last-vote-kept": machineBug(
    15,
    does("evict"),
    [edit("placement/voter-changes", ">= shrunkAfterMs;", ">= Number.POSITIVE_INFINITY;")],
    "a majority is enough",
  ),
  // The list stays binding after that. Here any two replicas continue under it, however outdated they are.
  "open-short-list": machineBug(37, comesBackTo("late"), consensusBugs["open-short-list"].edits),
  // A directory votes only if its service uses the queue. Here any directory does.
  "foreign-voter": machineBug(
    32,
    does("evict"),
    [edit("placement/nominees", "ofOtherServices(all, list);", "[];")],
    "voters are maintained",
  ),
  // Only complete copies of voters count. Here a half-filled one answers reads alone.
  "half-filled-answers": machineBug(
    2,
    does("half-fill"),
    [
      edit(
        "replication/follower-snapshot",
        '{ type: "voters", list: store.voters }, { type: "history"',
        '{ type: "history"',
      ),
      edit("replication/replication", " || isHalfFilled(copy.store) ||", " ||"),
    ],
    "a minority waits",
  ),
  // Here stalled standbys count as missing copies, and so prevent a failover.
  "standby-blocks-failover": machineBug(
    12,
    does("stall"),
    [edit("group/stalled-replicas", " || voters.length >= copies)", ")")],
    "a majority is enough",
  ),
  // Here a later founding by empty machines outranks the list of a voter that has survived.
  "later-founding-wins": machineBug(
    47,
    does("refound"),
    [edit("consensus/voter-list", "(isAttested || !isBinding(rival.list))", "!isBinding(rival.list)")],
    "a minority waits",
  ),
};

/** All bugs that the workload `machines` must find, by their names for `--plant`. */
export const voterRuleBugs = { ...safetyBugs, ...seatBugs };
