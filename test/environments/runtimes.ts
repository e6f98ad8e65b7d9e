/**
 * Runtimes that programs with Hearsay run on. `HEARSAY_RUNTIMES` names a folder with more of them:
 * `.ci/install-programs.sh` says what is in it.
 */
import { join } from "node:path";

const folder = process.env.HEARSAY_RUNTIMES;

/** Whether the current Node.js is the only available runtime. */
export const hasNoOthers = folder === undefined;

/** A file of a package in that folder. */
export function within(path: string): string {
  return join(folder!, "node_modules", path);
}

/** A program, and its first arguments: the file to run comes next. */
export type Runtime = readonly [program: string, ...args: string[]];

/** The runtimes other than the current Node.js. Empty without `HEARSAY_RUNTIMES`. */
export const others: Readonly<Record<string, Runtime>> = hasNoOthers
  ? {}
  : {
      Bun: [within("@oven/bun-linux-x64-baseline/bin/bun")],
      Deno: [within("@deno/linux-x64-glibc/deno"), "run", "--allow-all"],
    };
