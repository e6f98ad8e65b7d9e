import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { patienceMs, until } from "../support/patience.ts";

const run = promisify(execFile);

/** A block of code, and optionally the one-line command that runs it and the output that it prints. */
const programPattern =
  /^```([jt]s)\n([\s\S]*?)^```$(?:(?:\n\n```sh\n((?:\w+=\S+ )*node .*)\n```)?\n\n(?:[^\n`]*:\n\n)?```text\n([\s\S]*?)^```$)?/gm;

/** A page's programs, each with the output that the page shows right below it: "…" there stands for anything on its line. */
function programsOf(page: string) {
  return (
    [...page.matchAll(programPattern)]
      .map(([, language, code, command, output]) => ({ language: language!, code: code!, command, output }))
      .filter(({ code }) => /^import /m.test(code))
      // The adapters' pages show changes to the reader's program in TypeScript, with imports.
      .filter(({ language, output }) => language === "js" || output !== undefined)
  );
}

/** Programs become files: a cluster starts its workers from one. Within this repository, `hearsay` is a package. */
const folder = mkdtempSync("dist/pages-");
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a program as a reader would: with the page's command, or else with Node.js. */
async function outputOf(code: string, language: string, command?: string): Promise<string> {
  const words = (command ?? (language === "ts" ? "node program.mts" : "node program.mjs")).split(" ");
  const args = words.slice(words.indexOf("node") + 1);
  // Programs may create a data directory.
  const cwd = mkdtempSync(resolve(folder, "program-"));
  writeFileSync(join(cwd, args.at(-1)!), code);
  const variables = words.slice(0, words.indexOf("node")).map((word) => word.replaceAll('"', "").split("="));
  const env = {
    ...process.env,
    HOME: cwd,
    ...Object.fromEntries(variables.map(([name, value]) => [name, value!.replace("$HOME", cwd)])),
  };
  const { stdout, stderr } = await run(process.execPath, args, { cwd, env, timeout: patienceMs });
  expect(stderr, "an example must not warn of its own setup").not.toContain("data directory");
  // Pages leave out the summary of `node:test`. A failed test still sets the exit code.
  return stdout.replace(/^ℹ .*\n/gm, "");
}

describe("the programs on each page run, and print what the page says", () => {
  const pages = readdirSync("docs", { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .sort()
    .map((name) => `docs/${name}`)
    // Its programs run until they are stopped: readme.system.test.ts runs them.
    .filter((path) => path !== "docs/start.md")
    .map((path) => ({ path, programs: programsOf(readFileSync(path, "utf8")) }))
    // Its first two programs need each other, and run there too.
    .map(({ path, programs }) => ({ path, programs: programs.slice(path === "docs/operate/network.md" ? 2 : 0) }))
    // Its second program runs until SIGTERM, which register.system.test.ts sends.
    .map(({ path, programs }) => ({
      path,
      programs: programs.filter((_, index) => path !== "docs/guides/bullmq.md" || index !== 1),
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
    for (const { language, code, command, output } of programs) {
      const printed = await outputOf(code, language, command);
      if (output === undefined) continue;
      const pattern = output.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replaceAll("…", ".*");
      expect(printed).toMatch(new RegExp(`^${pattern}$`));
    }
  });
});

test("the route of the Next.js recipe keeps its peer when it is loaded again, and the worker runs its jobs", async () => {
  const recipe = readFileSync("docs/guides/recipes.md", "utf8").split("\n## Next.js\n")[1]!;
  const [, route, worker] = [...recipe.matchAll(programPattern)].map(([, , code]) => code!);
  const cwd = mkdtempSync(resolve(folder, "next-"));
  writeFileSync(join(cwd, "route.mts"), route!);
  writeFileSync(join(cwd, "edited-route.mts"), route!);
  writeFileSync(join(cwd, "worker.mts"), worker!);
  // Like `next dev`, this loads the route again after an edit, and exits without a drain.
  writeFileSync(
    join(cwd, "server.mts"),
    `for (const [path, body] of [["./route.mts", "ann"], ["./edited-route.mts", "bob"]]) {
      const { POST } = await import(path);
      const response = await POST(new Request("http://127.0.0.1/signup", { method: "POST", body }));
      console.log((await response.json()).id);
    }
    process.exit();`,
  );
  const [, directory] = /^export HEARSAY_DATA_DIR="\$HOME(\S+)"/m.exec(recipe)!;
  const options = { cwd, env: { ...process.env, HEARSAY_DATA_DIR: join(cwd, directory!) } };
  const { stdout } = await run(process.execPath, ["server.mts"], {
    ...options,
    timeout: patienceMs,
  });
  // A job's ID begins with the ID of the peer that has added it.
  const [first, second] = stdout.match(/^[0-9a-f]{32}/gm)!;
  expect(second).toBe(first);

  const child = spawn(process.execPath, ["worker.mts"], options);
  onTestFinished(() => void child.kill("SIGKILL"));
  let printed = "";
  child.stdout.on("data", (piece) => {
    printed += String(piece);
  });
  await until(() => printed.includes("bob\n"), "both jobs have run");
  child.kill("SIGTERM");
  expect(await once(child, "close")).toEqual([0, null]);
  expect(printed).toBe("sending to ann\nsending to bob\n");
});
