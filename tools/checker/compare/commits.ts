/** Finds the commit that a user names. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { lastRelease } from "../../build/release.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** A commit in this clone. */
export interface Commit {
  readonly hash: string;
  /** The first two numbers of its package's version. */
  readonly version: string | undefined;
}

/**
 * @param name - the version of the last release, or anything that Git accepts as a commit
 * @throws Error that says what to do if the clone lacks it
 */
export function resolveCommit(name: string, cwd = root): Commit {
  const git = (...words: string[]): string | undefined => {
    const { status, stdout } = spawnSync("git", words, { cwd, encoding: "utf8" });
    return status === 0 ? stdout.trim() : undefined;
  };
  const release = name === lastRelease.version ? lastRelease : undefined;
  const hash = git("rev-parse", "--verify", "--quiet", "--end-of-options", `${release?.commit ?? name}^{commit}`);
  if (hash !== undefined)
    return { hash, version: git("show", `${hash}:package.json`)?.match(/"version": "(\d+\.\d+)/)?.[1] };
  const isShallow = git("rev-parse", "--is-shallow-repository");
  if (isShallow === undefined) throw new Error(`cannot find ${name}: that needs Git, and a clone of the repository`);
  if (isShallow === "true") throw new Error(`this shallow clone lacks ${name}: run git fetch --unshallow`);
  if (release !== undefined) throw new Error(`release ${name} is commit ${release.commit}, which this clone lacks`);
  throw new Error(`${name} is neither a commit of this clone nor the last release (${lastRelease.version})`);
}
