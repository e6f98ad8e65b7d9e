/** What the package contains, and that it runs once installed. `environments/package` has the slower checks. */
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import lock from "../../../package-lock.json" with { type: "json" };
import { installedProject } from "../../environments/installed.js";
import { tempFolder } from "../../support/cleanup.js";

const { folder, packed, run, expectServed } = await installedProject();
const dependencies = ["@hono/node-server", "commander", "croner", "hono", "zod"];
const paths = packed.files.map(({ path }) => path);
const shipped = (path: string) => readFileSync(join(folder, "node_modules/hearsay", path), "utf8");

describe("the package", () => {
  test("is smaller than 15 MB", () => {
    expect(packed.unpackedSize).toBeLessThan(15_000_000);
  });

  test("has each of these kinds of files, and no other", () => {
    const kinds = [
      /^package\.json$/,
      /^LICENSE$/,
      /^(README|CHANGELOG)\.md$/,
      /^lib\/THIRD-PARTY-LICENSES\.md$/,
      /^lib\/(?!web\/).+\.c?js$/,
      /^lib\/.+\.d\.c?ts$/,
      /^lib\/playground\/.+\.(html|css|svg)$/,
      /^docs\/(?!internals\/).+\.md$/,
      /^docs\/(?!internals\/).+\.(png|svg)$/,
      /^examples\/.+\.(ts|mjs|md)$/,
      /^deploy\/.+\.(ya?ml|json|service|mjs)$/,
    ];
    expect(paths.filter((path) => !kinds.some((kind) => kind.test(path)))).toEqual([]);
    expect(kinds.filter((kind) => !paths.some((path) => kind.test(path)))).toEqual([]);
  });

  test("has the full license of each bundled package, and bundles no dependency", () => {
    const [, ...sections] = shipped("lib/THIRD-PARTY-LICENSES.md").split(/^## (?=\S+ \d\S+ \()/m);
    const names = sections.map((section) => section.split(" ")[0]!);
    // One each from the library, the command line, the dashboard, its worker and the playground's worker.
    const samples = ["prom-client", "log-update", "preact", "graphology-layout-forceatlas2", "@noble/hashes"];
    expect(names).toEqual(expect.arrayContaining(samples));
    expect(names.filter((name) => dependencies.includes(name))).toEqual([]);
    for (const section of sections) {
      const [name, version] = section.split(" ");
      const [source] = Object.entries(lock.packages).find(
        ([path, locked]) => path.endsWith(`node_modules/${name}`) && locked.version === version,
      )!;
      const file = readdirSync(source).find((file) => /^licen[cs]e/i.test(file))!;
      expect(section).toContain(readFileSync(join(source, file), "utf8").trim());
    }
  });

  test.each([".js", ".cjs"])("has readable %s files, with their doc comments", (type) => {
    const code = paths.filter((path) => path.endsWith(type)).map(shipped);
    expect(code.some((text) => /\*\/\n(async )?function createPeer\(.*\{\n/.test(text))).toBe(true);
  });

  test("loads no dependency for hearsay and hearsay/sim, and the installed ones for other entry points", async () => {
    const bare = tempFolder();
    for (const path of ["node_modules/hearsay", "news.mjs"])
      cpSync(join(folder, path), join(bare, path), { recursive: true });
    expect(await run(process.execPath, join(bare, "news.mjs"))).toBe("hello\n");
    const load = (file: string) => run(process.execPath, join(bare, "node_modules/hearsay/lib", file));
    for (const type of ["js", "cjs"]) {
      for (const entry of ["index", "sim/index"]) expect(await load(`${entry}.${type}`)).toBe("");
      await expect(load(`queue/index.${type}`)).rejects.toThrow(/Cannot find \w+ 'croner'/);
      await expect(load(`admin/index.${type}`)).rejects.toThrow(/Cannot find \w+ '(@?hono|zod|croner)/);
    }
  });
});

describe("npm install hearsay", () => {
  test("adds the package and its five dependencies", () => {
    const { packages } = JSON.parse(readFileSync(join(folder, "node_modules/.package-lock.json"), "utf8"));
    expect(Object.keys(packages)).toEqual([...dependencies, "hearsay"].sort().map((name) => `node_modules/${name}`));
  });

  test("installs every module that its files load", async () => {
    expect(await run(process.execPath, "every-file.mjs")).toBe("true\n");
  });

  test("installs the command line", async () => {
    expect(await run("node_modules/.bin/hearsay", "--help")).toContain("Usage: hearsay");
  });

  test("installs the dashboard", async () => {
    await expectServed("lib/web", process.execPath, "dashboard.mjs");
  });

  test("installs the playground", async () => {
    await expectServed("lib/playground", "node_modules/.bin/hearsay", "playground");
  });

  test.each(["news.mjs", "news.cjs"])("is enough for Node.js to run %s", async (name) => {
    expect(await run(process.execPath, name)).toBe("hello\n");
  });

  test("provides a queue that survives a rollout and a crash", async () => {
    expect(await run(process.execPath, "queue.mjs", "1")).toBe(
      "after the restart\nbefore the crash\nbefore the rollout\n",
    );
  });

  test("is loaded only once in Node.js, whether it is imported or required", async () => {
    expect(await run(process.execPath, "one-copy.cjs")).toBe("true\n");
  });

  test("keeps uncaught errors readable", async () => {
    const { stderr } = await run(process.execPath, "wrong.mjs").then(
      () => ({ stderr: "" }),
      (error: { readonly stderr: string }) => error,
    );
    expect(stderr).toContain("HearsayError: there is no option sedes");
    expect(stderr).toContain("at createPeer (");
    expect(stderr.length).toBeLessThan(3_000);
  });
});
