/**
 * The package as its users have it: packed, and installed in a new project that has nothing else.
 *
 * Other runtimes, and the programs that check packages, are in a folder that `HEARSAY_RUNTIMES` names: `.ci/install-programs.sh` says what is in
 * it. Without it they are skipped.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { tempFolder } from "../support/cleanup.js";
import { pack } from "../support/pack.js";
import { hasNoOthers, others, within } from "./runtimes.js";

const execute = promisify(execFile);
const bytesMax = 8_000_000;

const news = `
  const listen = { host: "127.0.0.1" };
  const one = await createPeer({ listen });
  const other = await createPeer({ listen, peers: [one.address] });
  const news = other.subscribe("news");
  await one.publish("news", "hello");
  const { value } = await news.next();
  console.log(value.text());
  await other.close();
  await one.close();`;
const programs = {
  "news.mjs": `import { createPeer } from "hearsay"; ${news}`,
  "news.cjs": `const { createPeer } = require("hearsay"); (async () => { ${news} })();`,
  "lazy.mjs": `
    import { AsyncLocalStorage } from "node:async_hooks";
    const storage = new AsyncLocalStorage();
    await storage.run("first request", async () => {
      const { createPeer } = await import("hearsay");
      const peer = await createPeer({ listen: { host: "127.0.0.1" } });
      peer.answer("context", () => storage.getStore() ?? "none");
      console.log((await peer.request("context")).text(), "in", storage.getStore());
      await peer.close();
    });`,
  "news.test.js": `
    const { createPeer, createTestNetwork } = require("hearsay");
    const { scenario } = require("hearsay/sim");
    test("hears", async () => {
      const print = jest.spyOn(console, "log").mockImplementation(() => {});
      ${news}
      expect(print).toHaveBeenCalledWith("hello");
      await (await createTestNetwork({ peers: 3 })).close();
      expect(scenario({ peers: 3 }).peers).toBe(3);
    });`,
  "one-copy.cjs": `
    import("hearsay").then(({ createPeer }) => console.log(createPeer === require("hearsay").createPeer));`,
  "every-file.mjs": `
    import { readdirSync } from "node:fs";
    const folder = new URL("node_modules/hearsay/lib/chunks/", import.meta.url);
    const files = readdirSync(folder);
    for (const name of files) await import(new URL(name, folder));
    console.log(files.length > 10);`,
  "dashboard.mjs": `
    import { createPeer } from "hearsay";
    import { serveAdmin } from "hearsay/admin";
    const peer = await createPeer({ listen: { host: "127.0.0.1" } });
    console.log((await serveAdmin(peer, { host: "127.0.0.1", port: 0 })).url);`,
  "queue.mjs": await readFile(new URL("queue-program.mjs", import.meta.url), "utf8"),
  "wrong.mjs": `import { createPeer } from "hearsay"; await createPeer({ sedes: [] });`,
};

let folder: string;
let tarball: string;
let unpackedBytes: number;
let installed: string;

beforeAll(async () => {
  folder = tempFolder();
  const packed = await pack("--pack-destination", folder);
  tarball = join(folder, packed.filename);
  unpackedBytes = packed.unpackedSize;
  for (const [name, text] of Object.entries(programs)) await writeFile(join(folder, name), text);
  await writeFile(join(folder, "package.json"), "{}");
  installed = await run("npm", "install", "--offline", "--no-audit", "--no-fund", tarball);
}, 120_000);

/** Runs a program in the project, for a minute at most. What it prints. */
async function run(program: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await execute(program, args, { cwd: folder, timeout: 60_000, killSignal: "SIGKILL" });
  return stdout;
}

/** Starts a program that prints the URL of its server, and expects from it each file of a folder of the build. */
async function expectServed(built: string, program: string, ...args: readonly string[]): Promise<void> {
  const server = spawn(program, args, { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void server.kill("SIGKILL"));
  const [printed] = await once(server.stdout, "data");
  const [url] = /http:\/\/[\d.:]+/.exec(String(printed))!;
  const entries = await readdir(built, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !entry.name.endsWith(".br"));
  expect(files.length).toBeGreaterThan(3);
  for (const { parentPath, name } of files) {
    const file = join(parentPath, name);
    const response = await fetch(`${url}/${relative(built, file)}`);
    expect((await response.text()) === (await readFile(file, "utf8")), file).toBe(true);
    if (name.endsWith(".js")) expect(response.headers.get("content-type")).toContain("javascript");
  }
}

describe("npm install hearsay", () => {
  test("adds one package of less than 8 MB, with its manual", async () => {
    expect(installed).toMatch(/^added 1 package in/m);
    expect((await readdir(join(folder, "node_modules"))).filter((name) => !name.startsWith("."))).toEqual(["hearsay"]);
    expect(unpackedBytes).toBeLessThan(bytesMax);
  });

  test.each([".js", ".cjs"])(
    "brings readable %s files, with the names of the sources and the doc comments of the API",
    async (type) => {
      const chunks = join(folder, "node_modules/hearsay/lib");
      const names = (await readdir(chunks, { recursive: true })).filter((name) => name.endsWith(type));
      const code = (await Promise.all(names.map((name) => readFile(join(chunks, name), "utf8")))).join("");
      const parts = ["// src/runtime/create-peer.ts", "* Starts a peer, and", "function createPeer(options = {}) {\n"];
      expect(parts.filter((part) => !code.includes(part))).toEqual([]);
      expect(code).toContain("function lruSet(map, key, value, sizeMax) {\n");
      // Only the ES modules have those of the internals too.
      expect(code.includes("/** Sets an entry as the newest of a map.")).toBe(type === ".js");
    },
  );

  test("brings all that any of its files loads", async () => {
    expect(await run(process.execPath, "every-file.mjs")).toBe("true\n");
  });

  test("brings the command line", async () => {
    expect(await run("node_modules/.bin/hearsay", "--help")).toContain("Usage: hearsay");
  });

  test("brings the dashboard", async () => {
    await expectServed("lib/web", process.execPath, "dashboard.mjs");
  });

  test("brings the playground", async () => {
    await expectServed("lib/playground", "node_modules/.bin/hearsay", "playground");
  });

  test.each(["news.mjs", "news.cjs"])("is enough for Node.js to run %s", async (name) => {
    expect(await run(process.execPath, name)).toBe("hello\n");
  });

  test.each(["1", "2", "3"])(
    "brings a queue that survives a rollout and a crash of all its %s replicas",
    async (size) => {
      expect(await run(process.execPath, "queue.mjs", size)).toBe(
        "after the restart\nbefore the crash\nbefore the rollout\n",
      );
    },
  );

  test("is one copy in Node.js, whether it is imported or required", async () => {
    expect(await run(process.execPath, "one-copy.cjs")).toBe("true\n");
  });

  test("leaves errors readable that nobody catches", async () => {
    const { stderr } = await run(process.execPath, "wrong.mjs").then(
      () => ({ stderr: "" }),
      (error: { readonly stderr: string }) => error,
    );
    expect(stderr).toContain("HearsayError: there is no option sedes");
    expect(stderr).toContain("at createPeer (");
    expect(stderr.length).toBeLessThan(3_000);
  });
});

describe.skipIf(hasNoOthers)("with what HEARSAY_RUNTIMES holds", { timeout: 120_000 }, () => {
  const programs = Object.entries(others).flatMap(([name, runtime]) =>
    ["news.mjs", "news.cjs"].map((file) => [name, file, runtime] as const),
  );

  test.each(programs)("%s runs %s", async (_name, file, [program, ...args]) => {
    expect(await run(program, ...args, file)).toBe("hello\n");
  });

  test.each(Object.entries(others))("on %s, a handler has no context after a lazy import", async (_name, runtime) => {
    expect(await run(...runtime, "lazy.mjs")).toBe("none in first request\n");
  });

  test.each(Object.entries(others))("%s serves the dashboard", async (_name, [program, ...args]) => {
    await expectServed("lib/web", program, ...args, "dashboard.mjs");
  });

  test("Jest runs a test that requires it", async () => {
    await run(within(".bin/jest"), "--rootDir", folder);
  });

  test("publint finds nothing wrong", async () => {
    await run(within(".bin/publint"), tarball, "--strict");
  });

  // It compiles each entry point four times. All of them in one process would look like a hang on a busy machine.
  test.each([0, 1, 2, 3])("attw finds nothing wrong in part %i of the entry points", async (part) => {
    const entries = Object.keys(manifest.exports).filter((_, index) => index % 4 === part);
    await run(within(".bin/attw"), tarball, "--entrypoints", ...entries);
  });
});
