/** The package under another name: published under a scope, or installed under an alias. */
import { execFile, spawn } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, posix, resolve } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";

describe.each([
  ["@shop/gossip", "@shop/gossip", "1.0.0-shop.1"],
  ["@shop/hearsay", "hearsay", manifest.version],
  ["hearsay", "gossip", manifest.version],
])("published as %s and installed as %s", (name, alias, version) => {
  let cwd: string;
  let main: string;

  beforeAll(() => {
    cwd = tempFolder();
    const folder = join(cwd, "node_modules", alias);
    main = join(folder, manifest.bin.hearsay);
    cpSync("lib", join(folder, "lib"), { recursive: true });
    writeFileSync(join(folder, "package.json"), JSON.stringify({ ...manifest, name, version }));
    for (const peer of Object.keys(manifest.peerDependenciesMeta)) {
      mkdirSync(dirname(join(cwd, "node_modules", peer)), { recursive: true });
      symlinkSync(resolve("node_modules", peer), join(cwd, "node_modules", peer));
    }
  });

  async function node(words: string[], variables = {}): Promise<string> {
    const options = { cwd, env: { ...process.env, ...variables }, timeout: patienceMs };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, words, options);
    return stdout + stderr;
  }

  /** Starts the command line. @returns a function that gives its output so far */
  function start(words: string[]): () => string {
    const child = killedAtEnd(spawn(process.execPath, [main, ...words], { cwd }));
    let printed = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
    return () => printed;
  }

  test("every entry point loads", async () => {
    const entries = Object.keys(manifest.exports).flatMap((entry) =>
      entry.endsWith(".json") ? [] : posix.join(alias, entry),
    );
    const imports = entries.map((entry) => `import "${entry}";`).join("");
    expect(await node(["--input-type=module", "--eval", `${imports} console.log("loaded")`])).toBe("loaded\n");
  });

  test("BullMQ keeps its jobs in a data directory", async () => {
    const program = `
      const queue = new (require("bullmq").Queue)("mail");
      queue.add("welcome", {}).then(() => queue.count()).then(console.log).then(() => queue.close());`;
    const words = ["--import", `${alias}/bullmq/register`, "--eval", program];
    expect(await node(words, { HEARSAY_DATA_DIR: tempFolder() })).toBe("1\n");
  });

  test("the command line finds its playground", async () => {
    const printed = start(["playground", "--port", "0"]);
    await expect.poll(printed).toMatch(/http:\/\/|error/);
    expect(printed()).not.toContain("error");
    expect(await (await fetch(/http:\/\/[\d.:]+/.exec(printed())![0])).text()).toContain("<script");
  });
});
