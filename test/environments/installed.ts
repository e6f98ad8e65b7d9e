/** The package as its users have it: packed, and installed in a new project with a few programs. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { installPacked } from "../support/pack.ts";
import { patienceMs } from "../support/patience.ts";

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
    });
    test("elects on three data directories, without requiring the code of their store", async () => {
      const network = await createTestNetwork({ dataDir: ["a", "b", "c"] });
      await network.until(new Promise((runs) => network.peers[0].elect("cleanup", runs)));
      await network.close();
    }, 120_000);
    test("loads the entry points that bundle libraries", () => {
      expect(require("hearsay/admin").serveAdmin).toBeInstanceOf(Function);
      expect(require("hearsay/queue").openQueue).toBeInstanceOf(Function);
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

/** Creates the project, which lasts until the end of the test file. */
export async function installedProject() {
  const folder = tempFolder();
  const packed = await installPacked(folder);
  for (const [name, text] of Object.entries(programs)) await writeFile(join(folder, name), text);

  /** Runs a program in the project. @returns its standard output */
  async function run(program: string, ...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)(program, args, {
      cwd: folder,
      timeout: 2 * patienceMs,
      killSignal: "SIGKILL",
    });
    return stdout;
  }

  /** Starts a program that prints the URL of its server, and checks that it serves each file in a build folder. */
  async function expectServed(built: string, program: string, ...args: readonly string[]): Promise<void> {
    const server = spawn(program, args, { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
    killedAtEnd(server);
    const [printed] = await Promise.race([once(server.stdout, "data"), once(server.stdout, "end")]);
    expect(printed, "the server ended without printing its URL").toBeDefined();
    const [url] = /http:\/\/[\d.:]+/.exec(String(printed))!;
    const entries = await readdir(built, { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => entry.isFile());
    expect(files.length).toBeGreaterThan(3);
    for (const { parentPath, name } of files) {
      const file = join(parentPath, name);
      const response = await fetch(`${url}/${relative(built, file)}`);
      expect((await response.text()) === (await readFile(file, "utf8")), file).toBe(true);
      if (name.endsWith(".js")) expect(response.headers.get("content-type")).toContain("javascript");
    }
  }

  return { folder, packed, run, expectServed };
}
