/** Messages, comments and deployment files send their readers to pages, which must not have moved. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { anchorsOf } from "./links.ts";

/** Folders that are installed or generated. */
const skipped = /(?:^|\/)(?:node_modules|dist)$|^tools\/site\/(?:pages|declarations|\.vitepress\/cache)$/;

function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    return skipped.test(path) ? [] : entry.isDirectory() ? filesIn(path) : [path];
  });
}

/** The paths under `docs/` in a text, with their anchors, but without a full stop. Those in a URL belong to others. */
function mentionsIn(text: string): string[] {
  return text.replace(/https?:\/\/\S+/g, "").match(/\bdocs\/[\w./-]*[\w/](?:#[\w-]+)?/g) ?? [];
}

function exists(mention: string): boolean {
  const [path, anchor] = mention.split("#") as [string, string?];
  return existsSync(path) && (anchor === undefined || anchorsOf(path).has(anchor));
}

test("a mention ends before its punctuation, and is missing if its page or its heading is", () => {
  const text =
    "See docs/start.md. Or (docs/start.md#install), docs/start.md#nothing, docs/none.md, https://a.example/docs/b";
  expect(mentionsIn(text).map((mention) => [mention, exists(mention)])).toEqual([
    ["docs/start.md", true],
    ["docs/start.md#install", true],
    ["docs/start.md#nothing", false],
    ["docs/none.md", false],
  ]);
});

test.each(["src", "web", "deploy", "tools", "bench", "examples"])(
  "the pages and headings that %s/ names exist",
  (folder) => {
    const missing = filesIn(folder).flatMap((path) => {
      const text = readFileSync(path, "utf8");
      const mentions = text.includes("docs/") ? mentionsIn(text) : [];
      return mentions.filter((mention) => !exists(mention)).map((mention) => `${path}: ${mention}`);
    });
    expect(missing).toEqual([]);
  },
);
