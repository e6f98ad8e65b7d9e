import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, describe, expect, test } from "vitest";
import { patienceMs } from "../support/patience.js";

const run = promisify(execFile);

/** A page's programs, each with the output that the page shows right below it: "…" there stands for anything on its line. */
function programsOf(page: string) {
  const blocks = page.matchAll(/^```([jt]s)\n([\s\S]*?)^```$(?:\n\n(?:[^\n`]*:\n\n)?```text\n([\s\S]*?)^```$)?/gm);
  return (
    [...blocks]
      .map(([, language, code, output]) => ({ language: language!, code: code!, output }))

      .filter(({ code }) => /^import /m.test(code))
      // The adapters' pages show changes to the reader's program in TypeScript, with imports.
      .filter(({ language, output }) => language === "js" || output !== undefined)
  );
}

/** Programs become files: a cluster starts its workers from one. Within this repository, `hearsay` is a package. */
const folder = mkdtempSync("dist/pages-");
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a program as a reader would: JavaScript in plain Node.js, and TypeScript with tsx. */
async function outputOf(code: string, language: string): Promise<string> {
  // Programs may create a data directory.
  const cwd = mkdtempSync(resolve(folder, "program-"));
  const path = join(cwd, `program.m${language}`);
  writeFileSync(path, code);
  const flags = language === "ts" ? ["--import", "tsx"] : [];
  const { stdout } = await run(process.execPath, [...flags, path], { cwd, timeout: patienceMs });
  return stdout;
}

describe("the programs on each page run, and print what the page says", () => {
  const pages = readdirSync("docs", { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .sort()
    .map((name) => `docs/${name}`)
    // Their programs run until they are stopped, or need each other: readme.test.ts runs them.
    .filter((path) => path !== "docs/start.md" && path !== "docs/operate/network.md")
    .map((path) => ({ path, programs: programsOf(readFileSync(path, "utf8")) }))
    // Its second program runs until SIGTERM, which readme.test.ts sends.
    .map(({ path, programs }) => ({
      path,
      programs: programs.filter((_, index) => path !== "docs/guides/migrating-from-redis.md" || index !== 1),
    }))
    .filter(({ programs }) => programs.length > 0);

  test("each guide has a program with its output", () => {
    const guides = readdirSync("docs/guides").map((name) => `docs/guides/${name}`);
    expect(guides.length).toBeGreaterThan(10);
    for (const path of guides) {
      expect(pages.find((page) => page.path === path)?.programs[0]?.output, path).toBeDefined();
    }
  });

  test.each(pages)("$path", async ({ programs }) => {
    for (const { language, code, output } of programs) {
      const printed = await outputOf(code, language);
      if (output === undefined) continue;
      const pattern = output.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replaceAll("…", ".*");
      expect(printed).toMatch(new RegExp(`^${pattern}$`));
    }
  });
});
