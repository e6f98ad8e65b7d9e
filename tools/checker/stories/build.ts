/** Bundles the library that plays a story or runs a program. It is used only through its public API, with its own test network. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { lastRelease } from "../../build/release.js";
import { bundleCommit, bundleWorkingTree, type Export } from "../../fingerprint/build.js";
import { resolveCommit } from "../../fingerprint/commits.js";
import type { Edit } from "../edits.js";
import type { Options } from "../options.js";
import { plantedBugs } from "../planted-bugs.js";
import type { Library } from "../programs/subject.js";
import type { Sides } from "../sides.js";
import type { OtherLibrary } from "../simulator.js";
import type { StoryLibrary } from "./app.js";
import { folderEdit } from "./factory-folders.js";

/** One side of a comparison. */
export interface Build extends OtherLibrary {
  /** The commit or release as the user has given it, or "the working tree". */
  readonly name: string;
  /** Its hash. The working tree has none. */
  readonly commit?: string;
}

type Name = keyof StoryLibrary | keyof Library;

const exports: readonly (Export & (Name | { name: Name }))[] = [
  "createTestNetwork",
  { name: "openQueue", file: "index.ts" },
  "localQueues",
  "createBackendFactory",
  { name: "retireDirectory", file: "retire-directory.ts" },
  { name: "reinstateDirectory", file: "retire-directory.ts" },
  { name: "openShards", file: "open-shards.ts" },
];

/**
 * Builds the two sides that the flags ask for.
 *
 * @throws Error if the clone lacks a commit or release, or if that precedes the last release
 */
export async function buildSides(options: Options, folder: string): Promise<Sides<Build>> {
  const { workload, compare = lastRelease.version, release, plant } = options;
  const build = async (name: string, file: string): Promise<Build> => {
    const { hash, version = "0" } = resolveCommit(name);
    if (version.localeCompare(lastRelease.version, "en", { numeric: true }) < 0)
      throw new Error(`${name} is too old: ${workload} need release ${lastRelease.version} or later`);
    return { ...save(name, file, await bundleCommit(hash, exports, [folderEdit])), commit: hash };
  };
  const base = await build(compare, join(folder, "base.mjs"));
  const file = join(folder, "changed.mjs");
  if (release !== undefined) return { base, changed: await build(release, file) };
  return { base, changed: await buildWorkingTree(file, plantedBugs[plant ?? ""]?.edits) };
}

/** The flags that choose the same two sides again. */
export function wordsOfSides({ compare = lastRelease.version, release, plant }: Options): string[] {
  return [
    ...["--compare", compare],
    ...(release === undefined ? [] : ["--release", release]),
    ...(plant === undefined ? [] : ["--plant", plant]),
  ];
}

/** @param edits - a planted bug */
async function buildWorkingTree(file: string, edits: readonly Edit[] = []): Promise<Build> {
  return save("the working tree", file, await bundleWorkingTree([folderEdit, ...edits], exports));
}

function save(name: string, file: string, code: string): Build {
  writeFileSync(file, code);
  return { name, url: pathToFileURL(file).href, release: undefined };
}
