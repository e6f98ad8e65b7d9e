/** Runs programs on two builds, in a pool of threads. */

import type { Pair, Side } from "../compare/pair.ts";
import type { Sides } from "../sides.ts";
import { inParallel } from "../simulator-pool.ts";
import type { Compared } from "./classes.ts";
import { differencesOf, type Facts, fault, isFault } from "./facts.ts";
import type { Program } from "./program.ts";
import { subjects } from "./subjects/index.ts";

/** The result of a subject's programs. */
export interface Comparison {
  /** The programs that differ, in the given order. */
  readonly differing: readonly Compared[];
  /** How many programs have a fault. One that both sides share is no difference. */
  readonly faulty: Sides<number>;
  /** The first such program of the changed side. */
  readonly firstFaulty: Program | undefined;
}

/** Compares two builds. */
export class Comparer {
  readonly #pair: Pair;
  readonly #threads: number;
  readonly #randomSeed: number;

  constructor(pair: Pair, threads: number, randomSeed: number) {
    this.#pair = pair;
    this.#threads = threads;
    this.#randomSeed = randomSeed;
  }

  /**
   * @param programs - of one subject
   * @param onProgress - gets the number of programs that have run so far
   */
  async compare(programs: readonly Program[], onProgress: (done: number) => void): Promise<Comparison> {
    const size = (programs[0] && subjects[programs[0].subject].programsPerNetwork) ?? 1;
    const byBatch: Compared[][] = [];
    const faulty = { base: new Set<Program>(), changed: new Set<Program>() };
    let done = 0;
    await inParallel(this.#threads, Array(Math.ceil(programs.length / size)).keys(), async (batch) => {
      const some = programs.slice(batch * size, (batch + 1) * size);
      const facts = await this.factsOf(some);
      for (const side of ["base", "changed"] as const)
        for (const [index, both] of facts.entries())
          if (Object.values(both[side]).some(isFault)) faulty[side].add(some[index]!);
      byBatch[batch] = some
        .map((program, index) => ({ program, differences: differencesOf(facts[index]!) }))
        .filter(({ differences }) => differences.length > 0);
      done += some.length;
      onProgress(done);
    });
    return {
      differing: byBatch.flat(),
      faulty: { base: faulty.base.size, changed: faulty.changed.size },
      firstFaulty: programs.find((program) => faulty.changed.has(program)),
    };
  }

  /** Runs programs in one network for each side. */
  async factsOf(programs: readonly Program[]): Promise<Sides<Facts>[]> {
    const [before, after] = await Promise.all([this.#run(programs, "base"), this.#run(programs, "changed")]);
    return programs.map((_program, index) => ({ base: before[index]!, changed: after[index]! }));
  }

  async #run(programs: readonly Program[], side: Side): Promise<readonly Facts[]> {
    const { facts, violations } = await this.#pair.run(side, { programs, randomSeed: this.#randomSeed });
    if (facts !== undefined) return facts;
    const crash = { program: fault(violations[0]!.message) };
    if (programs.length === 1) return [crash];
    // One of the programs has ended the thread. If none does so alone, the first takes the blame.
    const alone = (await Promise.all(programs.map((program) => this.#run([program], side)))).flat();
    return alone.some(({ program }) => isFault(program)) ? alone : [crash, ...alone.slice(1)];
  }
}
