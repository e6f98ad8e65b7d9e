/** The differences in flows that we accept. As in `../accepted.ts`, `--expose` turns one off. */
import type { JobJson } from "bullmq";
import type { FlowCall, FlowState, Tree } from "./program.ts";

/** A job with what it knows of its parent and its children, which are named by their keys. */
export interface Family {
  readonly id: string;
  readonly key: string;
  readonly state: FlowState;
  readonly parent: JobJson["parent"];
  readonly parentKey: string | undefined;
  readonly priority: number;
  readonly delay: number;
  readonly processed: readonly (readonly [string, unknown])[];
  readonly ignored: readonly (readonly [string, unknown])[];
  readonly unprocessed: readonly string[];
  readonly failed: readonly string[];
  readonly counts: object;
}

/** A call that is about to be made, and the jobs on Redis. */
export interface FlowSituation {
  readonly call: FlowCall;
  /** The job on which the call acts. */
  readonly job: Family | undefined;
  readonly families: readonly Family[];
  readonly prefix: string;
}

/** A difference, and the calls that are left out because of it. */
export interface AcceptedInFlows {
  readonly reason: string;
  skips(situation: FlowSituation): boolean;
}

const endedOf = ({ processed, ignored, failed }: Family): string[] => [
  ...[...processed, ...ignored].map(([key]) => key),
  ...failed,
];

/** The keys of the jobs that a call adds, each with that of its parent. */
function addedBy({ call: [, args], job, prefix }: FlowSituation): [key: string, parentKey: string | undefined][] {
  const below = ({ queue, opts, children }: Tree, parentKey?: string): ReturnType<typeof addedBy> => {
    const key = `${prefix}:${queue}:${opts.jobId}`;
    return [[key, parentKey], ...children.flatMap((child) => below(child, key))];
  };
  return "tree" in args ? below(args.tree, job?.key) : [];
}

/** A job and those below it, as far as they are stored. */
function treeOf(families: readonly Family[], root: Family): Family[] {
  const all = new Set([root]);
  for (const one of all)
    for (const other of families) if ([...endedOf(one), ...one.unprocessed].includes(other.key)) all.add(other);
  return [...all];
}

/** By name. */
export const acceptedInFlows: Readonly<Record<string, AcceptedInFlows>> = {
  childTwice: {
    reason:
      "A parent has one state for each child's key. If a finished child's ID is added again, Redis keeps both states.",
    skips: (situation) =>
      addedBy(situation).some(([key, parentKey]) => {
        const parent = situation.families.find((one) => one.key === parentKey);
        const isCompleted = situation.families.some((one) => one.key === key && one.state === "completed");
        return parent !== undefined && endedOf(parent).includes(key) && !isCompleted;
      }),
  },
  circle: {
    reason: "A job can be made its own ancestor by adding its ID again. Redis then never ends a removal.",
    skips(situation) {
      const parents = new Map(situation.families.map(({ key, parentKey }) => [key, parentKey]));
      const added = addedBy(situation);
      for (const [key, parentKey] of added) if (!parents.has(parents.get(key) ?? "")) parents.set(key, parentKey);
      const isCircle = (first: string): boolean => {
        let key = parents.get(first);
        for (let left = parents.size; key !== undefined && left > 0; left--) key = parents.get(key);
        return key !== undefined;
      };
      return added.some(([key]) => isCircle(key));
    },
  },
  reusedChildId: {
    reason: "A removal spares a job that has only taken the ID of a deleted child. Redis removes it with that parent.",
    skips: ({ call: [name], job, families }) =>
      (name === "remove" || name === "removeUnprocessed") &&
      treeOf(families, job!).some((parent) =>
        families.some(
          (one) => [...endedOf(parent), ...parent.unprocessed].includes(one.key) && one.parentKey !== parent.key,
        ),
      ),
  },
  parentPriority: {
    reason: "A parent keeps its priority when its last child is removed. Redis lets it overtake all prioritized jobs.",
    skips({ call: [name], job, families }) {
      const isFetchOrAdd = [
        "fetch",
        "addFlow",
        "addBelow",
        "addChild",
        "pass",
        "promote",
        "retry",
        "awaitChildren",
      ].includes(name);
      // A completion can only delete a child through the retention of completed jobs, for which no parent waits.
      if (isFetchOrAdd || (name === "complete" && job !== undefined)) return false;
      const mayGo = (key: string): boolean =>
        name !== "fail" || key === job!.key || families.some((one) => one.key === key && one.state === "failed");
      return families.some(
        (one) => one.state === "waiting-children" && one.priority > 0 && one.unprocessed.every(mayGo),
      );
    },
  },
};
