/** The lines of `--json` for programs, and their human-readable form. */
import type { Sides } from "../sides.ts";

/** A class of difference. `fault` and `unexplained` fail the run. */
export interface ClassEvent {
  readonly event: "fault" | "unexplained" | "accepted";
  readonly subject: string;
  readonly change: string;
  readonly reason: string | undefined;
  readonly programs: number;
  /** The shortest program, or with `--verbose` all of them. */
  readonly examples: readonly (Sides<string | number> & { readonly program: string; readonly fact: string })[];
  readonly replay: string;
}

/** Changes in the list of accepted differences that no program shows. They fail the run. */
export interface UnusedEvent {
  readonly event: "unused";
  readonly subject: string;
  readonly reason: string;
  readonly changes: readonly string[];
}

/** All facts of the program of `--program`. */
export interface FactsEvent {
  readonly event: "facts";
  readonly facts: Readonly<Record<string, Sides<string>>>;
}

/** The totals of a subject. */
export interface SubjectEvent {
  readonly event: "subject";
  readonly subject: string;
  readonly programs: number;
  readonly differing: number;
  readonly faulty: Sides<number>;
  /** The shortest program with a fault on the changed side, new or not. */
  readonly faultyExample: string | undefined;
}

/** The last line. It counts classes. */
export interface ComparisonEvent extends Sides<string>, Record<ClassEvent["event"] | "unused", number> {
  readonly event: "comparison";
}

/** Anything that is printed. */
export type ProgramsEvent = ClassEvent | UnusedEvent | FactsEvent | SubjectEvent | ComparisonEvent;

/** @param names - of the two builds */
export function linesOf(event: ProgramsEvent, names: Sides<string>): string[] {
  const both = ({ base, changed }: Sides<string | number>): string =>
    `${base} on ${names.base}, ${changed} on ${names.changed}`;
  switch (event.event) {
    case "facts":
      return Object.entries(event.facts).map(([fact, values]) => `${fact}: ${both(values)}`);
    case "unused":
      return [`unused entry of ${event.subject}: ${event.reason}`, ...event.changes.map((one) => `    ${one}`)];
    case "subject": {
      const counts = `${event.differing} of ${event.programs} programs differ`;
      const example = event.faultyExample === undefined ? "" : `, such as '${event.faultyExample}'`;
      return [`== ${event.subject}: ${counts}; with a fault: ${both(event.faulty)}${example}`];
    }
    case "comparison": {
      const failures = `${event.unexplained} unexplained, ${event.fault} new faults, ${event.unused} unused entries`;
      return [`${names.changed} against ${names.base}: ${event.accepted} classes accepted, ${failures}`];
    }
    default:
      return [
        `${event.event}: ${event.change} (${event.programs} ${event.programs === 1 ? "program" : "programs"})`,
        ...event.examples.map((example) => `    ${example.program}  =>  ${example.fact}: ${both(example)}`),
        `    ${event.reason ?? event.replay}`,
      ];
  }
}
