/** The outcome of a run, and how it is printed. */
import { writeFileSync } from "node:fs";
import type { Violation } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { PeerTally } from "./common/run.ts";
import type { Facts } from "./programs/facts.ts";
import type { JobTally } from "./queues/durability.ts";
import type { Coverage } from "./queues/model/single-server.ts";
import type { QueueTally } from "./queues/phases.ts";
import type { Ending } from "./stories/story.ts";

/** The counts of a run. Which of them it has depends on its workload. */
export type Tally = Partial<PeerTally & QueueTally>;

/** The result of one run. A run that has hung has no lines to show. */
export interface Outcome {
  readonly violations: readonly (Omit<Violation, "lines"> & { readonly lines: readonly object[] })[];
  readonly calls: number;
  /** Without a queue: the number of calls whose failure an outage would have excused. */
  readonly excusedCalls?: number | undefined;
  /** The names of the rate limits that it has exhausted. */
  readonly exhausted: readonly string[];
  readonly jobs?: JobTally | undefined;
  readonly coverage?: Coverage | undefined;
  /** With machines: which of the sizes 1 and 2 the list of voters has had. */
  readonly shortLists?: readonly number[] | undefined;
  /** In real processes: how many have run, and the whole history. */
  readonly processes?: number;
  readonly history?: { readonly lines: readonly object[] };
  /** For a fingerprint: all records of the run, or only their hash. */
  readonly records?: readonly string[];
  /** For a story, unless it has hung or crashed its thread. */
  readonly ending?: Ending;
  /** The same for each program of a batch. */
  readonly facts?: readonly Facts[];
}

/** Adds up the jobs of runs with a queue. */
export function sumOfJobs(sum: JobTally | undefined, more: JobTally | undefined): JobTally | undefined {
  if (sum === undefined || more === undefined) return sum ?? more;
  const total = { ...sum };
  for (const name of Object.keys(total) as (keyof JobTally)[]) total[name] += more[name];
  return total;
}

/** Prints what became of the accepted jobs. */
export function printJobs({ accepted, atRisk, excused, reported, repeated }: JobTally): void {
  const share = (count: number): string => `${count} (${((100 * count) / (accepted || 1)).toFixed(2)}%)`;
  console.log(`${accepted} jobs were accepted
    ${share(atRisk)} met faults that could destroy all copies, and ${share(excused)} were lost to them
    ${share(reported)} were lost, and reported by a drain
    ${share(repeated)} succeeded more than once`);
}

/** Adds the coverage of a run to a total. */
export function addCoverage(total: Coverage, more: Coverage | undefined): void {
  total.confirmed += more?.confirmed ?? 0;
  total.checked += more?.checked ?? 0;
}

/** Prints the share of calls that had to behave as on a single server, if there were any. */
export function printCoverage({ confirmed, checked }: Coverage): void {
  if (confirmed === 0) return;
  const share = ((100 * checked) / confirmed).toFixed(1);
  console.log(`${confirmed} confirmed calls have a sequential model, and ${checked} (${share}%) had to follow it`);
}

/** The calls of all runs, and those whose failure an outage would have excused. */
export interface CallTally {
  readonly calls: number;
  readonly excusedCalls: number;
}

/** The share of excused calls, from 0 to 1. */
export function excusedShare({ calls, excusedCalls }: CallTally): number {
  return excusedCalls / (calls || 1);
}

/** Prints the share of excused calls. */
export function printExcused(tally: CallTally): void {
  console.log(
    `${tally.excusedCalls} calls (${(100 * excusedShare(tally)).toFixed(1)}%) met an outage that would excuse an error`,
  );
}

/** Prints the first violation of each guarantee. One with a known cause is printed only if there is no other. */
export function printViolations(randomSeed: number, violations: Outcome["violations"]): void {
  for (const guarantee of new Set(violations.map(({ promise }) => promise))) {
    const all = violations.filter(({ promise }) => promise === guarantee);
    const { message, lines, knownCause } = all.find((one) => one.knownCause === undefined) ?? all[0]!;
    const note = knownCause === undefined ? "" : ` (known: ${knownCause})`;
    console.log(`random seed ${randomSeed} violates "${guarantee}": ${message}${note}`);
    for (const line of lines) console.log(`    ${JSON.stringify(line)}`);
  }
}

/** A plan as JSON, with one step per line. */
export function formatPlan({ steps, ...rest }: Plan): string {
  return `${JSON.stringify(rest).slice(0, -1)},"steps":[\n${steps.map((step) => `  ${JSON.stringify(step)}`).join(",\n")}\n]}`;
}

/** Writes a history as a trace file. */
export function writeHistory(path: string, { lines }: { readonly lines: readonly object[] }): void {
  writeFileSync(path, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
}
