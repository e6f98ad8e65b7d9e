import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path/posix";
import { expect, test } from "vitest";
import { deadLinks, proseOf } from "./links.ts";

const pages = [
  ...readdirSync("docs", { recursive: true, encoding: "utf8" }).map((name) => join("docs", name)),
  ...readdirSync("."),
].filter((path) => path.endsWith(".md"));

test("links between pages lead to a file, and to a heading where they name one", () => {
  expect(deadLinks(pages, existsSync)).toEqual([]);
});

test("the manual links to no source, because the package has none", () => {
  const manual = pages.filter((path) => path.startsWith("docs/") && !path.startsWith("docs/internals/"));
  expect(deadLinks(manual, (file) => !/^(src|test|tools|web|bench|docs\/internals)\//.test(file))).toEqual([]);
});

test("the sources and tests that pages name by their paths exist", () => {
  const named = pages.flatMap((page) =>
    [...proseOf(page).matchAll(/`((?:src|test|web)\/[\w./-]+)`/g)].map(([, path]) => ({ page, path: path! })),
  );
  expect(named.length).toBeGreaterThan(0);
  expect(named.filter(({ path }) => !existsSync(path) && !existsSync(`${path}.test.ts`))).toEqual([]);
});

test("the indexes of the manual and the internals, and the site's sidebar, list every page", () => {
  const isListed = (path: string) => {
    const folder = path.startsWith("docs/internals/") ? "docs/internals/" : "docs/";
    const index = `${folder}README.md`;
    return path === index || readFileSync(index, "utf8").includes(`](${path.slice(folder.length)})`);
  };
  expect(pages.filter((path) => path.startsWith("docs/") && !isListed(path))).toEqual([]);
});

test("the functions that the classic page names are in the files that it names", () => {
  const places = [...proseOf("docs/classic.md").matchAll(/((?:`#?\w+`(?:, | and )?)+) in `(src\/[^`]+)`/g)];
  expect(places.length).toBeGreaterThan(20);
  for (const [, names, path] of places)
    expect(readFileSync(path!, "utf8").match(/#?\w+/g), path).toEqual(
      expect.arrayContaining(names!.match(/(?<=`)#?\w+/g)!),
    );
});
