/** CONTRIBUTING.md is the map of the repository, so it must follow each move. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const page = readFileSync("CONTRIBUTING.md", "utf8");

test("every path in CONTRIBUTING.md exists", () => {
  const spans = [...page.replace(/^```[\s\S]*?^```$/gm, "").matchAll(/`([^`]+)`/g)].map(([, text]) => text!);
  const paths = spans.filter((text) => /^[\w./-]+$/.test(text) && /\/|\.(?:ts|md|jsonc?|yml)$/.test(text));
  expect(paths).toEqual(expect.arrayContaining(["src/protocol/core/", ".ci/run", "package.json"]));
  const entryPoints = Object.keys(JSON.parse(readFileSync("package.json", "utf8")).exports);
  const isEntryPoint = (path: string) => entryPoints.includes(path.replace(/^hearsay\//, "./"));
  expect(paths.filter((path) => !existsSync(path) && !isEntryPoint(path))).toEqual([]);
});

test.each(["src", "src/protocol/core"])("the layout in CONTRIBUTING.md lists every folder of %s", (parent) => {
  const folders = readdirSync(parent, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  expect(folders.map(({ name }) => `| \`${parent}/${name}/\` |`).filter((row) => !page.includes(row))).toEqual([]);
});

test("every script in CONTRIBUTING.md is in package.json", () => {
  const { scripts } = JSON.parse(readFileSync("package.json", "utf8")) as { scripts: object };
  const named = [...page.matchAll(/npm run (?:-s )?([\w:]+)/g)].map(([, name]) => name!);
  expect(named).toContain("lint");
  expect(named.filter((name) => !(name in scripts))).toEqual([]);
});
