/** What a check reports. */
import type { History, LineOf } from "../history.js";

/** The guarantees that the checker knows. `docs/internals/checker.md` explains each. */
export const guarantees = [
  "host keeps running",
  "intact",
  "once, in order",
  "arrival order",
  "no starvation",
  "progress",
  "acknowledged means delivered",
  "no silent loss",
  "no false gap",
  "idle readers lose nothing",
  "at most once",
  "result or stated error",
  "first result counts",
  "poison fails alone",
  "bounded concurrency",
  "no idle worker",
  "a stall is not a crash",
  "prompt start",
  "graceful shutdown",
  "alive means alive",
  "failures are noticed",
  "shared addresses are named",
  "no job lost",
  "no job repeated",
  "no early start",
  "attempts count",
  "commands take effect",
  "like a single server",
  "a majority is enough",
  "a minority waits",
  "voters are maintained",
  "copies are remembered",
  "dates are kept",
  "each side remembers",
  "no mixed calls",
  "drain reports losses",
  "each job is sent once",
  "a file has one owner",
  "files stay",
  "prompt takeover",
  "no queue stranded",
  "a key names one job",
  "retention holds",
  "no run skipped",
  "no run doubled",
  "limits hold",
  "leases hold",
  "one token finishes",
  "queue finishes",
  "calls settle",
  "maps converge",
  "calm again",
  "nothing left over",
] as const;

/** The name of a guarantee, as violations and planted bugs give it. */
export type Guarantee = (typeof guarantees)[number];

/** A violated guarantee, with two lines of the history that show it. The fields are those of a scenario's violation. */
export interface Violation {
  readonly promise: Guarantee;
  readonly message: string;
  readonly lines: readonly [LineOf, LineOf];
  /**
   * Set if the history shows the cause of a failure that is listed in `docs/internals/search.md`. It is still a
   * violation, but the search does not report it as news.
   */
  readonly knownCause?: string;
}

/** Lists the violations in a history. */
export type Check = (history: History) => Iterable<Violation>;

/** Lets time pass until the checks hold. @returns their violations, after `limitMs` without progress */
export type Eventually = (checks: readonly Check[], limitMs?: number) => Promise<Violation[]>;

/** A part of a run. Its violations end the run. */
export type Phase = () => Promise<Violation[]>;

/** Reports that a guarantee is violated, with the two lines of the history that show it. */
export function violation(promise: Guarantee, message: string, one: LineOf, other: LineOf): Violation {
  return { promise, message, lines: [one, other] };
}
