/**
 * `node tools/build/for-npm.ts NAME OWNER/REPOSITORY` prepares a fresh clone for `npm publish`. The repository keeps
 * neither name, because they belong to whoever publishes it.
 */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { withTargets } from "./links.ts";

const [name = "", repository = ""] = process.argv.slice(2);
if (!/^(?:@[a-z\d][\w.-]*\/)?[a-z\d][\w.-]*$/.test(name) || !/^[\w-]+\/[\w.-]+$/.test(repository)) {
  console.error(
    `usage: for-npm.ts NAME OWNER/REPOSITORY, with a name on npm that you own; not "${name}" "${repository}"`,
  );
  process.exit(2);
}

const manifest = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
const tag = `v${manifest.version}`;

/** The URL of a path in the repository, at this version's tag. */
function urlOf(target: string): string {
  const path = target.replace(/#.*/, "");
  const isFolder = statSync(path).isDirectory();
  if (/\.(?:png|svg)$/.test(path)) return `https://raw.githubusercontent.com/${repository}/${tag}/${path}`;
  return `https://github.com/${repository}/${isFolder ? "tree" : "blob"}/${tag}/${target}`;
}

// npm shows the README without the files beside it.
writeFileSync("README.md", withTargets(readFileSync("README.md", "utf8"), urlOf));

// For provenance, npm compares `repository` with the one whose workflow publishes.
const url = `git+https://github.com/${repository}.git`;
writeFileSync(
  "package.json",
  `${JSON.stringify({ ...manifest, name, repository: { type: "git", url } }, undefined, 2)}\n`,
);
