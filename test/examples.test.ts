import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { freePorts } from "./interop/programs.js";
import { patienceMs } from "./patience.js";

const run = promisify(execFile);
const readme = readFileSync("README.md", "utf8");

/** A page's blocks of code, without a copy of them that could differ. */
function blocksOf(page: string): string[] {
  return [...page.matchAll(/^```js\n([\s\S]*?)^```$/gm)].map(([, code]) => code!);
}

/** Runs code as a reader's own program would run it: in plain Node.js, with `hearsay` as a package. */
async function runBlock(code: string): Promise<string> {
  const { stdout } = await run(process.execPath, ["--input-type=module", "--eval", code], { timeout: patienceMs });
  return stdout;
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => resolve(true));
    socket.on("error", () => resolve(false)).on("connect", () => socket.destroy());
  });
}

async function runExample(name: string): Promise<string> {
  const { stdout } = await run(process.execPath, ["--import", "tsx", `examples/${name}.ts`], { timeout: patienceMs });
  return stdout;
}

test("the first two programs for a reader are the same in the README and in docs/start.md", () => {
  expect(blocksOf(readFileSync("docs/start.md", "utf8")).slice(0, 2)).toEqual(blocksOf(readme));
});

describe("the README", () => {
  test("begins with two programs that hear each other, each in a process of its own", async () => {
    const [listen, tell, ...more] = blocksOf(readme);
    expect(more).toEqual([]);
    // The port is the reader's; a test takes a free one.
    const port = String((await freePorts(1))[0]);
    const [listenHere, tellHere] = [listen!, tell!].map((code) => code.replace("7946", port));
    const listener = spawn(process.execPath, ["--input-type=module", "--eval", listenHere!], { timeout: patienceMs });
    const heard = once(listener.stdout, "data");
    while (!(await isListening(Number(port)))) await sleep(20);
    expect(await runBlock(tellHere!)).toBe("alive: 2\n");
    expect(String((await heard)[0])).toBe("forget user:42\n");
    listener.kill();
  });

  test("has the two set-up commands, and they are the package's scripts", async () => {
    const { scripts } = JSON.parse(await readFile("package.json", "utf8")) as { scripts: Record<string, string> };
    expect(readme).toContain("npm ci && npm start");
    expect(readme).toContain("npm ci && npm test");
    expect(scripts.start).toContain(" up");
    expect(scripts.prepare).toContain("build");
  });

  test("names only files that are there", () => {
    const targets = [...readme.matchAll(/\]\(([^)#:]+)(?:#[^)]*)?\)/g)].map(([, target]) => target!);
    expect(targets.length).toBeGreaterThan(10);
    expect(targets.filter((target) => !existsSync(target))).toEqual([]);
  });
});

describe("the examples", () => {
  test("each have a test below", () => {
    const names = readdirSync("examples").sort();
    expect(names).toEqual([
      "cache-invalidation.ts",
      "config-push.ts",
      "faults.ts",
      "one-job.ts",
      "one-loader.ts",
      "presence.ts",
    ]);
  });

  test("a write at one server makes the other forget", async () => {
    expect(await runExample("cache-invalidation")).toBe("before: 3\nafter: 4\n");
  });

  test("a simulated network is broken on purpose, keeps its promises, and does the same again", async () => {
    expect(await runExample("faults")).toMatch(
      /^\d+ messages, \d+ deliveries, 18 peers at the end\nall promises kept\nthe same again: true\n$/,
    );
  });

  test("run a job in one process of several, and go on when that one ends", async () => {
    expect(await runExample("one-job")).toBe(
      "the job runs once: true\nits process has ended, and one other runs it: true\n",
    );
  });

  test("load each key of a shared cache once", async () => {
    expect(await runExample("one-loader")).toBe("300 values, 100 loads\n");
  });

  test("know who is in a room over three servers, and that a server's users have gone with it", async () => {
    expect(await runExample("presence")).toBe(
      "in the room: ann, bob, cleo, dan\ndan has gone: ann, bob, cleo\nand a server with cleo: ann, bob\n",
    );
  });

  test("push settings to all workers, also to the one that comes late", async () => {
    expect((await runExample("config-push")).trimEnd().split("\n")).toEqual([
      "first begins with red",
      "first runs with green",
      "late begins with green",
      "late runs with green",
    ]);
  });
});
