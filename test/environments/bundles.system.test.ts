/** Every entry point inside an application's bundle, which runs without Hearsay's package. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, posix, resolve } from "node:path";
import { promisify } from "node:util";
import { build as esbuild } from "esbuild";
import { build as rolldown } from "rolldown";
import { beforeAll, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";
import { projectWith } from "./project.ts";
import { hasNoOthers, within } from "./runtimes.ts";

const entries = Object.keys(manifest.exports)
  .filter((name) => name !== "./package.json")
  .map((name) => posix.join("hearsay", name));
/** The libraries that the adapters are for. Some of them can't be bundled, regardless of Hearsay. */
const external = Object.keys(manifest.peerDependenciesMeta);

const body = `
  const all = { ${entries.map((name, at) => `"${name}": entry${at}`).join(", ")} };
  async function main() {
    const { createPeer } = all.hearsay;
    const first = await createPeer({ listen: { host: "127.0.0.1" }, secret: "a secret for this test only" });
    const second = await createPeer({ listen: "127.0.0.1", secret: "a secret for this test only", peers: [first.address] });
    second.answer("greet", () => "hello");
    const seen = { answer: (await first.request("greet")).text() };

    const admin = await all["hearsay/admin"].serveAdmin(first, { port: 0 });
    const read = async (path) => (await fetch(new URL(path, admin.url))).text();
    seen.page = await read("");
    seen.script = await read(/src="([^"]+)"/.exec(seen.page)[1]);
    seen.metrics = await read("metrics");
    await admin.close();

    await (await all["hearsay/redis"].serveRedis(first, { port: 0, insecure: true })).close();
    all["hearsay/otel"].tracePeer(first);
    all["hearsay/crossws"].hearsay({ peer: first, channel: "chat" });
    seen.empty = Object.keys(all).filter((name) => !Object.values(all[name]).some((one) => typeof one === "function"));
    await second.close();
    await first.close();
    // A simulation blocks the event loop, and a running peer would warn of that.
    const { runScenario, scenario } = all["hearsay/sim"];
    seen.violations = runScenario(scenario({ peers: 2 })).violations;
    console.log(JSON.stringify(seen));
  }
  main();`;

const programs = {
  "main.mjs": entries.map((name, at) => `import * as entry${at} from "${name}";\n`).join("") + body,
  "main.cjs": entries.map((name, at) => `const entry${at} = require("${name}");\n`).join("") + body,
};

type Bundler = (input: string, file: string, format: "esm" | "cjs") => Promise<unknown>;

const bundlers: Record<string, Bundler> = {
  esbuild: (input, outfile, format) =>
    esbuild({ entryPoints: [input], outfile, format, bundle: true, minify: true, platform: "node", external }),
  rolldown: (input, file, format) =>
    rolldown({ input, platform: "node", external, logLevel: "silent", output: { file, format, codeSplitting: false } }),
  async webpack(entry, file, format) {
    const webpack = createRequire(import.meta.url)(within("webpack"));
    const module = format === "esm";
    const stats = await promisify(webpack)({
      ...{ entry, mode: "production", target: "node26", optimization: { minimize: false } },
      ...{ externals: external, externalsType: module ? "module" : "commonjs", experiments: { outputModule: module } },
      output: { path: dirname(file), filename: posix.basename(file), module },
    });
    expect(stats.toString("errors-warnings")).toBe("webpack compiled successfully");
  },
};

let sources: string;
beforeAll(() => {
  sources = projectWith(programs);
  symlinkSync(resolve("node_modules/crossws"), join(sources, "node_modules/crossws"));
});

test.for([
  ["esbuild", "main.mjs", "esm"],
  ["esbuild", "main.mjs", "cjs"],
  ["esbuild", "main.cjs", "cjs"],
  ["rolldown", "main.mjs", "esm"],
  ["rolldown", "main.mjs", "cjs"],
  ["webpack", "main.mjs", "esm"],
  ["webpack", "main.cjs", "cjs"],
] as const)("%s bundles %s as %s, and it runs, with its dashboard", async ([name, input, format], { skip }) => {
  skip(name === "webpack" && hasNoOthers);
  const folder = tempFolder();
  const file = join(folder, format === "esm" ? "server.mjs" : "server.cjs");
  await bundlers[name]!(join(sources, input), file, format);
  for (const library of external) {
    mkdirSync(dirname(join(folder, "node_modules", library)), { recursive: true });
    symlinkSync(resolve("node_modules", library), join(folder, "node_modules", library));
  }

  const { stdout, stderr } = await promisify(execFile)(process.execPath, [file], { timeout: patienceMs });
  const seen = JSON.parse(stdout);
  expect(stderr).toBe("");
  expect(seen).toMatchObject({ answer: "hello", violations: [], empty: [] });
  expect(seen.metrics).toContain("hearsay_ready 1");
  expect(seen.page).toBe(readFileSync("lib/web/index.html", "utf8"));
  expect(seen.script === readFileSync(join("lib/web", /src="([^"]+)"/.exec(seen.page)![1]!), "utf8")).toBe(true);
});

test.for([
  ["", 'add import "hearsay/keys"'],
  ['import "hearsay/keys";', "elected"],
] as const)("on several directories, a bundle with `%s` prints `%s`", async ([line, wanted]) => {
  const program = `${line}
    import { createTestNetwork } from "hearsay";
    await using network = await createTestNetwork({ dataDir: ["a", "b", "c"] });
    try {
      network.peers[0].elect("report", () => console.log("elected"));
      await network.advance(10_000);
    } catch (error) {
      console.log(error.message);
    }`;
  const file = join(tempFolder(), "server.mjs");
  await bundlers.esbuild!(join(projectWith({ "main.mjs": program }), "main.mjs"), file, "esm");
  const { stdout } = await promisify(execFile)(process.execPath, [file], { timeout: patienceMs });
  expect(stdout).toContain(wanted);
});
