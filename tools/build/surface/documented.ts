/**
 * Which public names must keep working: those that the manual for users has shown. All others may change freely, and
 * so may those that it calls deprecated.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { missingFrom, type Surface } from "./report.ts";

const words = /-{0,2}[a-z]\w*(?:-\w+)*/gi;

/** The words in the code of a Markdown text, such as `createPeer`, `busy` and `--data-dir`. */
export function namesIn(markdown: string): Set<string> {
  const code = markdown.match(/^```.*?^```|`[^`\n]+`/gms) ?? [];
  return new Set(code.join(" ").match(words));
}

/** The names that the user's pages of a checkout show, apart from those in paragraphs and tables about deprecations. */
export function documentedNames(root: string): Set<string> {
  const pages = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((page) => page.endsWith(".md") && !page.startsWith("internals"))
    .map((page) => join("docs", page));
  const text = ["README.md", ...pages].map((page) => readFileSync(join(root, page), "utf8")).join("\n\n");
  const paragraphs = text.split(/\r?\n\r?\n/).filter((paragraph) => !/deprecated/i.test(paragraph));
  return namesIn(paragraphs.join("\n\n"));
}

/** The word by which a page would show a name of the report: `busy` for `"busy"`, and `peers` for `GET/api/v1/peers`. */
export function wordOf(name: string): string {
  return name.match(words)?.at(-1) ?? name;
}

/** The paths of a report that the surface has lost, although the newest entry of the changelog gives no step for them. */
export function unannouncedLosses(surface: Surface, report: string, changelog: string): string[] {
  const [, newest = ""] = changelog.split(/^## /m);
  const announced = namesIn(newest);
  return missingFrom(surface, report).filter((path) => !announced.has(wordOf(path.split(" ").at(-1)!)));
}
