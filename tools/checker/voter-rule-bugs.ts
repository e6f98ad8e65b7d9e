/** One planted bug for each of the six safety rules in `src/queue/consensus/consensus.ts`. */
import type { Plan } from "./common/plan.js";
import type { Edit } from "./edits.js";
import type { MachinePlan, Operation, Role } from "./machines/plan.js";

function edit(file: string, from: string, to: string): Edit {
  return { file: `src/queue/${file}.ts`, from, to };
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
};

/** Makes the leader propose each change at once. That is safe as long as the consensus refuses the early ones. */
const eagerPlacement = [
  edit("placement/voters", "isSettled ? nextMembership(", "true ? nextMembership("),
  edit("placement/voters", "answered.length >= majorityOf(to)", "true"),
];

function machineBug(foundBy: number, shows: (operation: Operation) => boolean, edits: readonly Edit[]) {
  const needs = (plan: Plan): boolean => (plan as MachinePlan).operations.some(shows);
  return { violates: "like a single server", foundBy, workload: "machines", needs, edits } as const;
}

/** Matches a series of partitions by the roles that its last one cuts off. */
function splitsOff(...roles: Role[]): (operation: Operation) => boolean {
  return (operation) => operation.do === "faults" && operation.faults?.at(-1)?.roles.join() === roles.join();
}

/**
 * The same bugs in a whole deployment, by their names for `--plant`. The leader must also attempt the changes that they
 * let through.
 */
export const voterRuleBugs = {
  "any-quorum": machineBug(86, splitsOff("leader", "spare"), consensusBugs["any-quorum"].edits),
  "voter-by-address": machineBug(
    223,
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
  "swapped-voter": machineBug(141, splitsOff("leader", "spare"), [
    ...consensusBugs["swapped-voter"].edits,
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
  "early-change": machineBug(209, splitsOff("previous", "newest"), [
    ...consensusBugs["early-change"].edits,
    ...eagerPlacement,
  ]),
  "outdated-voters": machineBug(106, splitsOff("follower", "previous"), consensusBugs["outdated-voters"].edits),
};
