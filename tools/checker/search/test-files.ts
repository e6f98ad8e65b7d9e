/** Finds the test files for a search, so that a new test needs no entry in a list. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A file with tests that depend on `HEARSAY_RANDOM_SEED`. */
export interface RandomizedFile {
  readonly path: string;
  /** Whether all of them use `seededRuns`, whose tests can be selected by name. */
  readonly isSeededOnly: boolean;
  /** Whether one of them tolerates a share of misses. */
  readonly isStatistical: boolean;
}

/** The test files under a folder, sorted so that a random seed gives the same order on every machine. */
export function testFiles(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts") && !name.includes("node_modules"))
    .map((name) => join(folder, name))
    .sort();
}

/** Picks the files with seeded tests or property tests. */
export function randomizedFiles(paths: readonly string[]): RandomizedFile[] {
  return paths.flatMap((path) => {
    const source = sourceWithHelpers(path);
    const isSeededOnly = !/\b(?:fc\.assert|propertyRuns|chosenSeeds)\(|env\.HEARSAY_RANDOM_SEED/.test(source);
    if (isSeededOnly && !source.includes("seededRuns(")) return [];
    return [{ path, isSeededOnly, isStatistical: source.includes("statistically(") }];
  });
}

/** A helper may define the tests, so that two files can run them at different sizes. */
function sourceWithHelpers(path: string): string {
  const paths = new Set([path]);
  let source = "";
  for (const one of paths) {
    const text = readFileSync(one, "utf8");
    source += text;
    for (const [, name] of text.matchAll(/ from "(\.[^"]*\.ts)"/g)) {
      const helper = join(dirname(one), name!);
      if (/^test\/(?!support\/)/.test(helper) && existsSync(helper)) paths.add(helper);
    }
  }
  return source;
}
