/** `npm run check -- --workload programs`. */
import { lastRelease } from "../../build/release.ts";
import { openPair, publicApi } from "../compare/pair.ts";
import { checkCommand, type Options, refuse, wordsOfVersions } from "../options.ts";
import type { Sides } from "../sides.ts";
import { accepted } from "./accepted.ts";
import { classesOf, type DifferenceClass, unusedOf } from "./classes.ts";
import { Comparer } from "./comparison.ts";
import { type Facts, textOf } from "./facts.ts";
import { type ClassEvent, type FactsEvent, linesOf, type ProgramsEvent } from "./output.ts";
import { describeProgram, type Program, parseProgram, programsOf, sampleOf } from "./program.ts";
import { type SubjectName, subjectNames, subjects } from "./subjects/index.ts";

const progressIntervalMs = 15_000;

/**
 * @param folder - for temporary files
 * @returns whether each difference from the base is an accepted one, and each entry of that list is needed
 */
export async function runPrograms(options: Options, folder: string): Promise<boolean> {
  const { randomSeed = 1, sample } = options;
  const single = options.program === undefined ? undefined : programOf(options.program);
  const pair = await openPair(options, folder, publicApi);
  const { names } = pair;
  const totals = { accepted: 0, unexplained: 0, fault: 0, unused: 0 };
  const print = (event: ProgramsEvent): void => {
    if (event.event in totals) totals[event.event as keyof typeof totals]++;
    console.log(options.json ? JSON.stringify(event) : linesOf(event, names).join("\n"));
  };
  // The list describes differences from the last release, and is complete only for the whole of the usual run.
  const entries = pair.builds.base.commit === lastRelease.commit ? accepted : [];
  const isUsualRun = !(single ?? sample ?? options.steps ?? options.release ?? options.plant) && randomSeed === 1;

  const comparer = new Comparer(pair, options.threads, randomSeed);
  if (single) print(eventOfFacts((await comparer.factsOf([single]))[0]!));
  for (const subject of single ? [single.subject] : (options.subject ?? subjectNames)) {
    const all = single ? [single] : programsOf(subject, options.steps);
    const programs = sample ? sampleOf(all, subjects[subject].sampleSize, randomSeed) : all;
    const { differing, faulty, firstFaulty } = await comparer.compare(programs, progressOf(subject, programs.length));
    const faultyExample = firstFaulty && describeProgram(firstFaulty);
    print({ event: "subject", subject, programs: programs.length, differing: differing.length, faulty, faultyExample });
    const own = entries.filter((entry) => entry.subject === subject);
    const classes = classesOf(differing, own);
    for (const one of classes) print(eventOfClass(one, { ...options, compare: names.base }));
    for (const { reason, changes } of isUsualRun ? unusedOf(own, classes) : [])
      print({ event: "unused", subject, reason, changes: changes.map(String) });
  }
  await pair.close();
  print({ event: "comparison", ...names, ...totals });
  return totals.unexplained + totals.fault + totals.unused === 0;
}

function programOf(text: string): Program {
  try {
    return parseProgram(text);
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function progressOf(subject: SubjectName, count: number): (done: number) => void {
  let printedAt = performance.now();
  return (done) => {
    if (performance.now() - printedAt < progressIntervalMs) return;
    printedAt = performance.now();
    console.error(`${subject}: ${done} of ${count} programs have run`);
  };
}

function eventOfFacts({ base, changed }: Sides<Facts>): FactsEvent {
  const names = Object.keys({ ...base, ...changed });
  const facts = names.map((name) => [name, { base: textOf(base[name]), changed: textOf(changed[name]) }]);
  return { event: "facts", facts: Object.fromEntries(facts) };
}

function eventOfClass({ change, isFault, entry, members }: DifferenceClass, options: Options): ClassEvent {
  const { program: shortest } = members[0]!;
  const seed = options.randomSeed === undefined ? [] : ["--random-seed", `${options.randomSeed}`];
  const words = [
    "--workload",
    "programs",
    ...wordsOfVersions(options),
    ...seed,
    "--program",
    describeProgram(shortest),
  ];
  return {
    event: isFault ? "fault" : entry === undefined ? "unexplained" : "accepted",
    subject: shortest.subject,
    change,
    reason: entry?.reason,
    programs: members.length,
    examples: members
      .slice(0, options.verbose ? undefined : 1)
      .map(({ program, difference: { fact, base, changed } }) => ({
        program: describeProgram(program),
        fact,
        base,
        changed,
      })),
    replay: checkCommand(words),
  };
}
