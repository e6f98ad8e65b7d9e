/**
 * `npm run check -- --compare <commit>`: checks that a refactoring has not changed behavior.
 *
 * It compares every frame and application event of random scenarios, and the histories and input hashes of the
 * checker's plans. It does not cover `src/peer/net` or the decoding of frames.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Options } from "../options.ts";
import type { AnyWorkload } from "../workloads.ts";
import { type Needs, openPair, type Pair, type Side } from "./pair.ts";
import { type Run, simulatorExports } from "./record.ts";

/** A scenario is recorded without a turn of the event loop, and a large one takes minutes on a busy machine. */
export const recording: Needs = { exports: simulatorExports, hangMs: 3_600_000 };

/** Part of the cache key: a change to what is recorded invalidates all fingerprints. */
const recorderSource = readFileSync(new URL("record.ts", import.meta.url));

/**
 * @param folder - for temporary files
 * @returns whether all runs are equal
 */
export async function compareFingerprints(options: Options, folder: string, name: AnyWorkload): Promise<boolean> {
  const { runs = 1, randomSeed: firstSeed = 1, json, cache = join(homedir(), ".cache/hearsay-fingerprint") } = options;
  const workload = name as Run["workload"];
  const pair = await openPair(options, folder, recording);
  const total = { runs: 0, equal: 0 };
  while (total.runs < runs && (total.equal === total.runs || options.keepGoing)) {
    const run = { workload, randomSeed: firstSeed + total.runs++ };
    const difference = await firstDifference(pair, run, cache);
    if (difference === undefined) total.equal++;
    else console.log(json ? JSON.stringify({ event: "difference", ...run, ...difference }) : textOf(run, difference));
  }
  await pair.close();
  const text = `${workload}: ${total.equal} of ${total.runs} runs are equal`;
  console.log(json ? JSON.stringify({ event: "summary", workload, ...total }) : text);
  return total.equal === total.runs;
}

/** The first record in which two runs differ. A side is undefined if its run has ended before. */
export interface Difference {
  readonly index: number;
  /** The last few records that both runs share. */
  readonly context: readonly string[];
  readonly base: string | undefined;
  readonly changed: string | undefined;
}

/** Returns undefined if both builds behave alike in this run. */
export async function firstDifference(pair: Pair, run: Run, cache: string): Promise<Difference | undefined> {
  const sides = ["base", "changed"] as const;
  const hashes = await Promise.all(sides.map((side) => fingerprintOf(pair, side, run, cache)));
  if (hashes[0] === hashes[1]) return undefined;
  // The records are too large to cache, so this repeats the run.
  const [before = [], after = []] = await Promise.all(sides.map((side) => recordsOf(pair, side, run, false)));
  for (let index = 0; index < Math.max(before.length, after.length); index++) {
    if (before[index] === after[index]) continue;
    return { index, context: before.slice(Math.max(0, index - 3), index), base: before[index], changed: after[index] };
  }
  throw new Error(`${run.workload} ${run.randomSeed} is not deterministic: it differed once, but not when repeated`);
}

/** The cache is keyed by a bundle's content, so a tree that was checked before its commit is free as the next base. */
async function fingerprintOf(pair: Pair, side: Side, run: Run, cache: string): Promise<string> {
  const key = createHash("sha256").update(pair.builds[side].digest).update(recorderSource).update(process.version);
  const folder = join(cache, key.digest("hex").slice(0, 24));
  const file = join(folder, `${run.workload}-${run.randomSeed}`);
  if (existsSync(file)) return readFileSync(file, "utf8");
  const hash = (await recordsOf(pair, side, run, true))[0]!;
  // Several processes may share the cache, and none of them must read half a file.
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${file}.${process.pid}`, hash);
  renameSync(`${file}.${process.pid}`, file);
  return hash;
}

async function recordsOf(pair: Pair, side: Side, recorded: Run, isHashed: boolean): Promise<readonly string[]> {
  const { records, violations } = await pair.run(side, { recorded, isHashed });
  if (records !== undefined) return records;
  throw new Error(
    `${recorded.workload} ${recorded.randomSeed} fails on ${pair.names[side]}: ${violations[0]!.message}`,
  );
}

function textOf({ workload, randomSeed }: Run, { index, context, base, changed }: Difference): string {
  return [
    `--workload ${workload} --random-seed ${randomSeed} differs in record ${index + 1}:`,
    ...context.map((line) => `  ${line.slice(0, 200)}`),
    `- ${base?.slice(0, 2_000) ?? "(end of the run)"}`,
    `+ ${changed?.slice(0, 2_000) ?? "(end of the run)"}`,
  ].join("\n");
}
