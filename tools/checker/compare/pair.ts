/** Builds the two sides of a comparison, and runs stories, programs or recordings on them. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { lastRelease } from "../../build/release.ts";
import { bundle } from "../bundle.ts";
import type { Edit } from "../edits.ts";
import { type Options, refuse } from "../options.ts";
import { plantedBugs } from "../planted-bugs.ts";
import type { Library } from "../programs/subject.ts";
import type { Outcome } from "../report.ts";
import type { Sides } from "../sides.ts";
import { SimulatorPool } from "../simulator-pool.ts";
import type { StoryLibrary } from "../stories/app.ts";
import { resolveCommit } from "./commits.ts";
import { bundleCommit, bundleWorkingTree, type Export } from "./sources.ts";
import type { Comparable } from "./thread.ts";

/** What a comparison needs of each side. */
export interface Needs {
  readonly exports: readonly Export[];
  /** How long a run may block its thread. The default is the simulator's. */
  readonly hangMs?: number;
}

type Name = keyof StoryLibrary | keyof Library;

/** Stories and programs use a library only through its public API, with its own test network. */
export const publicApi: Needs = {
  exports: [
    "createTestNetwork",
    { name: "openQueue", file: "index.ts" },
    { name: "recoverQueue", file: "recover-queue.ts" },
    "localQueues",
    "createBackendFactory",
    { name: "retireDirectory", file: "retire-directory.ts" },
    { name: "reinstateDirectory", file: "retire-directory.ts" },
    { name: "openShards", file: "open-shards.ts" },
  ] satisfies (Export & (Name | { name: Name }))[],
};

/** The bundle of one side. */
export interface Build {
  readonly url: string;
  /** The SHA-256 of its code. */
  readonly digest: string;
  /** The working tree has none. */
  readonly commit: string | undefined;
}

/** The name of a side. */
export type Side = keyof Sides<unknown>;

/** Two builds, and the threads that run them. */
export interface Pair {
  /** The commit or release as the user has given it, or "the working tree". */
  readonly names: Sides<string>;
  readonly builds: Sides<Build>;
  run(side: Side, input: Comparable): Promise<Outcome>;
  close(): Promise<void>;
}

/**
 * Builds the sides that the flags ask for. Exits if the clone lacks a commit, or if that precedes the last release.
 *
 * @param folder - for temporary files
 * @param changes - edits of the working tree
 */
export async function openPair(
  options: Pick<Options, "compare" | "release" | "plant" | "threads">,
  folder: string,
  { exports, hangMs }: Needs,
  changes: readonly Edit[] = plantedBugs[options.plant ?? ""]?.edits ?? [],
): Promise<Pair> {
  const { compare = lastRelease.version, release } = options;
  const build = async (side: Side, name: string | undefined): Promise<Build> => {
    const commit = name === undefined ? undefined : recentCommit(name);
    const code = await (commit === undefined ? bundleWorkingTree(exports, changes) : bundleCommit(commit, exports));
    const file = join(folder, `${side}.mjs`);
    writeFileSync(file, code);
    return { url: pathToFileURL(file).href, digest: createHash("sha256").update(code).digest("hex"), commit };
  };
  const [base, changed] = await Promise.all([build("base", compare), build("changed", release)]).catch((error: Error) =>
    refuse(error.message),
  );
  const builds = { base, changed };
  const script = join(folder, "thread.mjs");
  await bundle("tools/checker/compare/thread.ts", script);
  const pool = new SimulatorPool(script, options.threads, hangMs);
  return {
    names: { base: compare, changed: release ?? "the working tree" },
    builds,
    run: (side, input) => pool.run(input, undefined, builds[side]),
    close: () => pool.close(),
  };
}

function recentCommit(name: string): string {
  const { hash, version = "0" } = resolveCommit(name);
  if (version.localeCompare(lastRelease.version, "en", { numeric: true }) >= 0) return hash;
  throw new Error(`${name} is too old: a comparison needs release ${lastRelease.version} or later`);
}
