import { join } from "node:path/posix";
import { expect, test } from "vitest";
import { deadLinks } from "../../docs/links.ts";
import { pack } from "../../support/pack.ts";

// The package has no sources, tests or internal pages.
test("links in the package lead to files of the package", async () => {
  const packed = (await pack("--dry-run")).files.map(({ path }) => path);
  const isPacked = (file: string) => packed.some((path) => path === file || path.startsWith(join(file, "/")));
  const packedPages = packed.filter((path) => path.endsWith(".md"));
  expect(packedPages).toEqual(expect.arrayContaining(["README.md", "docs/README.md"]));
  expect(packed.filter((path) => path.startsWith("docs/internals/"))).toEqual([]);
  expect(deadLinks(packedPages, isPacked)).toEqual([]);
});
