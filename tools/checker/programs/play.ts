/** Runs programs on one build, in virtual time. */
import type { LatencyRange } from "../../../src/sim/paths.ts";
import { type Facts, fault } from "./facts.ts";
import type { Program } from "./program.ts";
import { hooksOf, type Library, type Scene } from "./subject.ts";
import { subjects } from "./subjects/index.ts";

/** Programs of one subject that share a network. */
export interface Batch {
  readonly programs: readonly Program[];
  readonly randomSeed: number;
  /** Default: 1 to 3 ms. */
  readonly latencyMs?: LatencyRange;
}

/** A program that has not ended after this much virtual time hangs. */
const programMaxMs = 1_800_000;

/** @returns the facts of each program */
export async function play({ programs, randomSeed, latencyMs = [1, 3] }: Batch, library: Library): Promise<Facts[]> {
  const network = await library.createTestNetwork({ ...subjects[programs[0]!.subject].network, randomSeed, latencyMs });
  const { schedule } = hooksOf(network.peers[0]!);
  const sleep = (forMs: number): Promise<void> => new Promise((resolve) => schedule.after(forMs, resolve));
  const all: Facts[] = programs.map(() => ({ program: fault("hangs") }));
  const runs = programs.map(async (program, index) => {
    all[index] = await run(program, { library, network, sleep, name: `p${index}` }).catch((error) => ({
      program: fault(`throws ${error.code ?? error.stack}`),
    }));
  });
  await network.until(Promise.race([Promise.all(runs), sleep(programMaxMs)]), { limitMs: 2 * programMaxMs });
  // Closing the network settles the calls of a program that hangs, which would hide the hang.
  const facts = [...all];
  await network.close();
  return facts;
}

async function run({ subject: name, setup, steps }: Program, scene: Scene): Promise<Facts> {
  const subject = subjects[name];
  const world = await subject.begin(scene, subject.setups[setup]!);
  for (const [index, step] of steps.entries()) {
    const result = subject.steps[step]!.run(world, `${step} #${index + 1}`);
    if (result instanceof Promise) await result;
  }
  return subject.observe(world);
}
