/** Forms the programs of a subject, and converts them to and from text. */
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { isSubjectName, type SubjectName, subjects } from "./subjects/index.ts";

/** A sequence of steps in one setup. */
export interface Program {
  readonly subject: SubjectName;
  readonly setup: string;
  readonly steps: readonly string[];
}

/** All programs of a subject, shortest first. */
export function programsOf(subject: SubjectName, stepsMax: number = subjects[subject].stepsMax): Program[] {
  const { setups, steps: choices, isComplete } = subjects[subject];
  const programs: Program[] = [];
  let sequences: string[][] = [[]];
  for (let length = 1; length <= stepsMax; length++) {
    sequences = sequences.flatMap((earlier) =>
      Object.entries(choices).flatMap(([name, step]) =>
        step.mayFollow?.(earlier) === false ? [] : [[...earlier, name]],
      ),
    );
    for (const steps of sequences) {
      if (isComplete?.(steps) !== false)
        for (const setup of Object.keys(setups)) programs.push({ subject, setup, steps });
    }
  }
  return programs;
}

/**
 * Draws about `size` programs, and keeps their order. Each length gets an equal share, or what the shorter ones leave:
 * most programs are long, but most differences have a short example.
 */
export function sampleOf(programs: readonly Program[], size: number, randomSeed: number): Program[] {
  const random = seededRandom(randomSeed);
  const lengths = [...new Set(programs.map(({ steps }) => steps.length))];
  const sample: Program[] = [];
  for (const [index, length] of lengths.entries()) {
    const ofLength = programs.filter(({ steps }) => steps.length === length);
    let wanted = Math.ceil((size - sample.length) / (lengths.length - index));
    for (const [seen, program] of ofLength.entries()) {
      if (random.below(ofLength.length - seen) >= wanted) continue;
      sample.push(program);
      wanted--;
    }
  }
  return sample;
}

/** The value of `--program`, such as `drains/one-slot: drain add await-last`. */
export function describeProgram({ subject, setup, steps }: Program): string {
  return `${subject}/${setup}: ${steps.join(" ")}`;
}

/** The reverse of {@link describeProgram}, for programs of any length. @throws Error that names the wrong word */
export function parseProgram(text: string): Program {
  const [, subject, setup, rest] = /^(\S+)\/(\S+): +(\S.*)$/.exec(text.trim()) ?? [];
  if (subject === undefined || setup === undefined || rest === undefined)
    throw new Error(`a program is written as "SUBJECT/SETUP: STEP STEP ...", not as "${text}"`);
  if (!isSubjectName(subject)) throw unknown("subject", subject, subjects);
  const { setups, steps: choices } = subjects[subject];
  if (!Object.hasOwn(setups, setup)) throw unknown("setup", setup, setups);
  const steps = rest.split(/\s+/);
  for (const [index, step] of steps.entries()) {
    if (!Object.hasOwn(choices, step)) throw unknown("step", step, choices);
    if (choices[step]!.mayFollow?.(steps.slice(0, index)) === false)
      throw new Error(`step ${index + 1}, ${step}, cannot come at that place`);
  }
  return { subject, setup, steps };
}

function unknown(kind: string, name: string, known: object): Error {
  return new Error(`there is no ${kind} ${name}: choose from ${Object.keys(known).join(", ")}`);
}
