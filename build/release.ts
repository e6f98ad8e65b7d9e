/** Builds the library of the last release from Git's history, for tests and benchmarks that run it beside this one. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

/** The release that this version must work with. */
export const lastRelease = { version: "0.2", commit: "3c00bd75a825ce371e2ecb4af17f4c558d3fcffb" } as const;

const cwd = fileURLToPath(new URL("..", import.meta.url));

/** False in a shallow clone, and in a copy without history. */
export function hasLastRelease(): boolean {
  return spawnSync("git", ["cat-file", "-e", lastRelease.commit], { cwd }).status === 0;
}

/**
 * Unpacks and bundles the last release in a folder. Takes about a second.
 *
 * @returns the path of the module that `import "hearsay"` loads in that release
 * @throws Error if the history lacks the commit
 */
export async function buildLastRelease(folder: string): Promise<string> {
  const { version, commit } = lastRelease;
  if (!hasLastRelease()) {
    throw new Error(`release ${version} is commit ${commit}, which this clone lacks: run git fetch --unshallow`);
  }
  mkdirSync(folder, { recursive: true });
  const paths = ["src", "package.json", "tsconfig.json"];
  const archive = execFileSync("git", ["archive", commit, ...paths], { cwd, maxBuffer: 2 ** 30 });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  await build({ cwd: folder, input: "src/index.ts", platform: "node", output: { dir: "lib" } });
  return join(folder, "lib/index.js");
}
