import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path/posix";
import { expect, test } from "vitest";
import { anchorOf } from "../../tools/build/anchors.js";
import { pack } from "../support/pack.js";

const pages = [
  ...readdirSync("docs", { recursive: true, encoding: "utf8" }).map((name) => join("docs", name)),
  ...readdirSync("."),
].filter((path) => path.endsWith(".md"));

const proseOf = (path: string) => readFileSync(path, "utf8").replace(/^ *```[\s\S]*?^ *```$/gm, "");

/** The anchors of a page's headings. A heading that comes twice has a number the second time. */
function anchorsOf(path: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading] of proseOf(path).matchAll(/^#+ (.+)$/gm)) {
    const anchor = anchorOf(heading!.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1"));
    let unique = anchor;
    for (let number = 1; anchors.has(unique); number++) unique = `${anchor}-${number}`;
    anchors.add(unique);
  }
  return anchors;
}

function deadLinks(paths: readonly string[], exists: (file: string) => boolean): string[] {
  return paths.flatMap((path) =>
    [...proseOf(path).matchAll(/\]\((?!\w+:)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, target, anchor]) => {
        const file = target === "" ? path : join(dirname(path), target!);
        return !exists(file) || (anchor !== undefined && !anchorsOf(file).has(anchor));
      })
      .map(([link]) => `${path}: ${link}`),
  );
}

test("links between pages lead to a file, and to a heading where they name one", () => {
  expect(deadLinks(pages, existsSync)).toEqual([]);
});

// The package has no sources and no tests. Its pages name such files by their paths, without a link.
test("links in the package lead to files of the package", async () => {
  const packed = (await pack("--dry-run")).files.map(({ path }) => path);
  const isPacked = (file: string) => packed.some((path) => path === file || path.startsWith(join(file, "/")));
  const packedPages = packed.filter((path) => path.endsWith(".md"));
  expect(packedPages).toEqual(expect.arrayContaining(["README.md", "docs/README.md"]));
  expect(packed.filter((path) => path.startsWith("docs/internals/"))).toEqual([]);
  expect(deadLinks(packedPages, isPacked)).toEqual([]);
});

test("the sources and tests that pages name by their paths exist", () => {
  const named = pages.flatMap((page) =>
    [...proseOf(page).matchAll(/`((?:src|test|web)\/[\w./-]+)`/g)].map(([, path]) => ({ page, path: path! })),
  );
  expect(named.length).toBeGreaterThan(0);
  expect(named.filter(({ path }) => !existsSync(path) && !existsSync(`${path}.test.ts`))).toEqual([]);
});

test("the indexes of the manual and the internals, and the site's sidebar with them, have every page", () => {
  const isListed = (path: string) => {
    const folder = path.startsWith("docs/internals/") ? "docs/internals/" : "docs/";
    const index = `${folder}README.md`;
    return path === index || readFileSync(index, "utf8").includes(`](${path.slice(folder.length)})`);
  };
  expect(pages.filter((path) => path.startsWith("docs/") && !isListed(path))).toEqual([]);
});
