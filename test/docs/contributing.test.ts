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
  // A paragraph that names a folder gives its paths from there.
  const folders = [".", ...Array.from(page.matchAll(/In `(src\/[^`]+)`, /g), ([, folder]) => folder!)];
  const exists = (path: string) => folders.some((folder) => existsSync(`${folder}/${path}`));
  expect(paths.filter((path) => !exists(path) && !isEntryPoint(path))).toEqual([]);
});

test("the architecture in CONTRIBUTING.md has a row for each folder of src, which names its parts", () => {
  const foldersOf = (parent: string) =>
    readdirSync(parent, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? entry.name : []));
  const rows = new Map(Array.from(page.matchAll(/^\| `src\/(\w+)\/` \|(.*)/gm), ([, name, text]) => [name!, text!]));
  expect([...rows.keys()].sort()).toEqual(foldersOf("src"));
  for (const [layer, text] of rows)
    if (layer !== "sim" && layer !== "runtime")
      expect(foldersOf(`src/${layer}`).filter((part) => !text.includes(`\`${part}\``))).toEqual([]);
});

test("every script in CONTRIBUTING.md is in package.json", () => {
  const { scripts } = JSON.parse(readFileSync("package.json", "utf8")) as { scripts: object };
  const named = [...page.matchAll(/npm run (?:-s )?([\w:]+)/g)].map(([, name]) => name!);
  expect(named).toContain("lint");
  expect(named.filter((name) => !(name in scripts))).toEqual([]);
});
