/** If a commit can't be used for a comparison, the error must say why. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { lastRelease } from "../../tools/build/release.ts";
import { resolveCommit } from "../../tools/checker/compare/commits.ts";
import { tempFolder } from "../support/cleanup.ts";

function git(cwd: string, ...words: string[]): string {
  const settings = ["user.name=Test", "user.email=test@example.com", "commit.gpgsign=false"];
  return execFileSync("git", [...settings.flatMap((one) => ["-c", one]), ...words], { cwd, encoding: "utf8" }).trim();
}

function repository(): string {
  const folder = tempFolder();
  git(folder, "init", "--quiet");
  for (const version of ["0.9.1", "0.10.0"]) {
    writeFileSync(join(folder, "package.json"), JSON.stringify({ version }, undefined, 2));
    git(folder, "add", ".");
    git(folder, "commit", "--quiet", "--message", version);
  }
  return folder;
}

test("a commit is found by any of its names, with the version of its package", () => {
  const folder = repository();
  expect(resolveCommit("HEAD~1", folder)).toEqual({ hash: git(folder, "rev-parse", "HEAD~1"), version: "0.9" });
  expect(resolveCommit("HEAD", folder).version).toBe("0.10");
});

test("an unknown name is told from the last release, and a missing release names its commit", () => {
  const folder = repository();
  expect(() => resolveCommit("mian", folder)).toThrow(
    `mian is neither a commit of this clone nor the last release (${lastRelease.version})`,
  );
  expect(() => resolveCommit(lastRelease.version, folder)).toThrow(`is commit ${lastRelease.commit}`);
});

test("a shallow clone says how to fetch the rest", () => {
  const folder = tempFolder();
  git(folder, "clone", "--quiet", "--depth", "1", pathToFileURL(repository()).href, ".");
  for (const name of [lastRelease.version, "HEAD~1"])
    expect(() => resolveCommit(name, folder)).toThrow("git fetch --unshallow");
});
