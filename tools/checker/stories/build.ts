/** Bundles the library that plays a story. It is used only through its public API, with its own test network. */
import { writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { bundleCommit, bundleWorkingTree, type Export } from "../../fingerprint/build.js";
import { resolveCommit } from "../../fingerprint/commits.js";
import { isAtLeast } from "../common/release.js";
import type { Edit } from "../edits.js";
import type { OtherLibrary } from "../simulator.js";
import type { StoryLibrary } from "./app.js";
import { folderEdit } from "./factory-folders.js";

/** One side of a comparison. */
export interface Build extends OtherLibrary {
  /** The commit or release as the user has given it, or "the working tree". */
  readonly name: string;
}

const exports: readonly (Export & (keyof StoryLibrary | { name: keyof StoryLibrary }))[] = [
  "createTestNetwork",
  { name: "openQueue", file: "index.ts" },
  "localQueues",
  "createBackendFactory",
  { name: "retireDirectory", file: "retire-directory.ts", isOptional: true },
  { name: "reinstateDirectory", file: "retire-directory.ts", isOptional: true },
];

/** @param edits - a planted bug */
export async function buildWorkingTree(file: string, edits: readonly Edit[] = []): Promise<Build> {
  return save("the working tree", file, await bundleWorkingTree([folderEdit, ...edits], exports));
}

/** @throws Error if the clone lacks the commit or release, or if it is too old */
export async function buildCommit(name: string, file: string): Promise<Build> {
  const { hash, version = "0" } = resolveCommit(name);
  if (!isAtLeast("0.7", version)) throw new Error(`${name} is too old: stories need release 0.7 or later`);
  return save(name, file, await bundleCommit(hash, exports, [folderEdit]));
}

function save(name: string, file: string, code: string): Build {
  writeFileSync(file, code);
  return { name, url: pathToFileURL(file).href, release: undefined };
}
