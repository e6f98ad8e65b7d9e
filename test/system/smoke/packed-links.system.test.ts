import { existsSync } from "node:fs";
import { join } from "node:path/posix";
import { expect, test } from "vitest";
import { isSource } from "../../../tools/build/links.js";
import { deadLinks } from "../../docs/links.js";
import { pack } from "../../support/pack.js";

// The package has no sources, tests or internal pages. Only links to sources are pointed at GitHub when it is published.
test("links in the package lead to files of the package, or from the manual to sources", async () => {
  const packed = (await pack("--dry-run")).files.map(({ path }) => path);
  const isPacked = (file: string) => packed.some((path) => path === file || path.startsWith(join(file, "/")));
  const packedPages = packed.filter((path) => path.endsWith(".md"));
  expect(packedPages).toEqual(expect.arrayContaining(["README.md", "docs/README.md"]));
  expect(packed.filter((path) => path.startsWith("docs/internals/"))).toEqual([]);
  const manual = packedPages.filter((path) => path === "README.md" || path.startsWith("docs/"));
  const others = packedPages.filter((path) => !manual.includes(path));
  expect(deadLinks(manual, (file) => isPacked(file) || (isSource(file) && existsSync(file)))).toEqual([]);
  expect(deadLinks(others, isPacked)).toEqual([]);
});
