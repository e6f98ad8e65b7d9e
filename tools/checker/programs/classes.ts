/** Groups the differences of many programs into classes, and finds the reasons of the intended ones. */
import type { Difference } from "./facts.ts";
import { describeProgram, type Program } from "./program.ts";
import type { SubjectName } from "./subjects/index.ts";

/** An intended difference from the last release. */
export interface Accepted {
  readonly subject: SubjectName;
  readonly reason: string;
  /** The programs that may differ. It is matched against their setup and steps, as in `one-slot: drain add await-last`. */
  readonly programs: RegExp;
  /** Their classes, as the checker prints them. */
  readonly changes: readonly (string | RegExp)[];
  /** The range of the new amounts. A change of a measure is accepted only within it. */
  readonly amounts?: readonly [min: number, max: number];
}

/** The programs that differ in the same way, and for the same reason. */
export interface DifferenceClass {
  readonly change: string;
  readonly isFault: boolean;
  /** Undefined if the difference is not intended. */
  readonly entry: Accepted | undefined;
  /** Shortest first. */
  readonly members: { readonly program: Program; readonly difference: Difference }[];
}

/** A program, and how its facts differ. */
export interface Compared {
  readonly program: Program;
  readonly differences: readonly Difference[];
}

/** @param compared - programs of one subject, shortest first */
export function classesOf(compared: readonly Compared[], entries: readonly Accepted[]): DifferenceClass[] {
  const classes = new Map<string, DifferenceClass>();
  for (const { program, differences } of compared) {
    for (const difference of differences) {
      const { change, isFault } = difference;
      const index = entries.findIndex((entry) => accepts(entry, program, difference));
      const key = `${index} ${change}`;
      if (!classes.has(key)) classes.set(key, { change, isFault, entry: entries[index], members: [] });
      const { members } = classes.get(key)!;
      if (members.at(-1)?.program !== program) members.push({ program, difference });
    }
  }
  return [...classes.values()];
}

/** The changes of these entries that no program has shown. */
export function unusedOf(entries: readonly Accepted[], classes: readonly DifferenceClass[]): Accepted[] {
  return entries.flatMap((entry) => {
    const seen = classes.filter((one) => one.entry === entry);
    const changes = entry.changes.filter((wanted) => !seen.some(({ change }) => matches(wanted, change)));
    return changes.length === 0 ? [] : [{ ...entry, changes }];
  });
}

function accepts(entry: Accepted, program: Program, { change, isFault, changed }: Difference): boolean {
  if (isFault || entry.subject !== program.subject) return false;
  const { amounts } = entry;
  if (typeof changed === "number" && !(amounts && amounts[0] <= changed && changed <= amounts[1])) return false;
  const text = describeProgram(program).slice(`${program.subject}/`.length);
  return entry.programs.test(text) && entry.changes.some((wanted) => matches(wanted, change));
}

function matches(wanted: string | RegExp, change: string): boolean {
  return typeof wanted === "string" ? wanted === change : wanted.test(change);
}
