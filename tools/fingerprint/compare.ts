/** Compares the runs of two builds, and caches their fingerprints. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Run, record } from "./record.js";

/** Part of the cache key: a change to what is recorded invalidates all fingerprints. */
const recorderSource = readFileSync(new URL("record.ts", import.meta.url));

/**
 * One bundle and the fingerprints of its runs. The cache is keyed by the bundle's content, so a working tree that was
 * checked before a commit costs nothing as the base of the next one.
 */
export class Build {
  readonly #folder: string;
  readonly #script: string;

  constructor(code: string, cacheFolder: string) {
    const key = createHash("sha256").update(code).update(recorderSource).update(process.version).digest("hex");
    this.#folder = join(cacheFolder, key.slice(0, 24));
    this.#script = join(this.#folder, "simulator.mjs");
    mkdirSync(this.#folder, { recursive: true });
    writeAtomically(this.#script, code);
  }

  /** The SHA-256 of all records of a run. */
  async fingerprint(run: Run): Promise<string> {
    const file = join(this.#folder, `${run.workload}-${run.randomSeed}`);
    if (!existsSync(file)) {
      const hash = createHash("sha256");
      await this.#record(run, (line) => hash.update(`${line}\n`));
      writeAtomically(file, hash.digest("hex"));
    }
    return readFileSync(file, "utf8");
  }

  /** All records of a run. They are too large to cache, so this repeats the run. */
  async records(run: Run): Promise<string[]> {
    const records: string[] = [];
    await this.#record(run, (line) => records.push(line));
    return records;
  }

  async #record(run: Run, write: (record: string) => void): Promise<void> {
    await record(await import(pathToFileURL(this.#script).href), run, write);
  }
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
export async function firstDifference(base: Build, changed: Build, run: Run): Promise<Difference | undefined> {
  if ((await base.fingerprint(run)) === (await changed.fingerprint(run))) return undefined;
  const before = await base.records(run);
  const after = await changed.records(run);
  for (let index = 0; index < Math.max(before.length, after.length); index++) {
    if (before[index] === after[index]) continue;
    return { index, context: before.slice(Math.max(0, index - 3), index), base: before[index], changed: after[index] };
  }
  throw new Error(`${run.workload} ${run.randomSeed} is not deterministic: it differed once, but not when repeated`);
}

/** Several processes may share the cache, and none of them must read half a file. */
function writeAtomically(file: string, content: string): void {
  writeFileSync(`${file}.${process.pid}`, content);
  renameSync(`${file}.${process.pid}`, file);
}
