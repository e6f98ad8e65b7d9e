/** What the package contains, and that it runs once installed. `environments/package` has the slower checks. */
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { minVersion, satisfies } from "semver";
import { describe, expect, test } from "vitest";
import lock from "../../../package-lock.json" with { type: "json" };
import { installedProject } from "../../environments/installed.ts";

const { folder, packed, run, expectServed } = await installedProject();
const paths = packed.files.map(({ path }) => path);
const shipped = (path: string) => readFileSync(join(folder, "node_modules/hearsay", path), "utf8");
const manifest = JSON.parse(shipped("package.json"));
const bundled: { name: string; version: string }[] = JSON.parse(shipped("lib/sbom.cdx.json")).components;
const lockedAs = (name: string, version: string) =>
  Object.entries(lock.packages).find(
    ([path, one]) => path.endsWith(`node_modules/${name}`) && one.version === version,
  )!;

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
      /^lib\/sbom\.cdx\.json$/,
      /^lib\/reference\/(routes|metrics)\.md$/,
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

  test("has the full license of each bundled package", () => {
    const [, ...sections] = shipped("lib/THIRD-PARTY-LICENSES.md").split(/^## (?=\S+ \d\S+ \()/m);
    const names = sections.map((section) => section.split(" ")[0]!);
    // One each from the library, the command line, the dashboard and its worker.
    const samples = ["prom-client", "log-update", "preact", "graphology-layout-forceatlas2"];
    expect(names).toEqual(expect.arrayContaining(samples));
    // Each file of the package names the sources that it was made of.
    const code = paths.filter((path) => /\.c?js$/.test(path)).map(shipped);
    const sources = code.flatMap(
      (text) => text.match(/(?<=^\/\/\S* \S*node_modules\/)(?:@[^/]+\/)?[^/]+(?!\S*node_modules)(?=\/)/gm) ?? [],
    );
    expect(sources).toEqual(expect.arrayContaining(["@exodus/bytes", "csv-parse", "fastest-levenshtein"]));
    expect(names).toEqual(expect.arrayContaining([...new Set(sources)]));
    for (const section of sections) {
      const [name, version] = section.split(" ");
      const [source] = lockedAs(name, version);
      const file = readdirSync(source).find((file) => /^licen[cs]e/i.test(file))!;
      expect(section).toContain(readFileSync(join(source, file), "utf8").trim());
    }
  });

  test.each([".js", ".cjs"])("has readable %s files, with their doc comments", (type) => {
    const code = paths.filter((path) => path.endsWith(type)).map(shipped);
    expect(code.some((text) => /\*\/\n(async )?function createSeed\(.*\{\n/.test(text))).toBe(true);
  });

  test("lists each bundled package for vulnerability scanners", () => {
    const titles = shipped("lib/THIRD-PARTY-LICENSES.md").match(/(?<=^## )\S+ \d\S+(?= \()/gm);
    expect(bundled.map(({ name, version }) => `${name} ${version}`)).toEqual(titles);
    const { version } = lock.packages["node_modules/@hono/node-server"];
    expect(bundled).toContainEqual(expect.objectContaining({ purl: `pkg:npm/%40hono/node-server@${version}` }));
  });

  // Yarn takes the newest version in a range, also for indirect dependencies, and fails if that asks for a newer Node.js.
  // npm resolves even an optional entry of `peerDependencies`, whose own peers may conflict with the application's.
  test("makes a package manager resolve nothing else, so no later release of a library can break it", () => {
    expect(Object.keys(manifest).filter((field) => /dependencies$/i.test(field))).toEqual(["devDependencies"]);
  });

  // pnpm and Yarn let a package import only what it declares.
  test("declares exactly the libraries that its code and its types import, as optional peers", () => {
    const imports = /^(?:(?:import|export|\}) .*?from |import |(?:let|const|var) .* = .*?require\()"([^."][^"]*)"/gm;
    const imported = paths
      .filter((path) => /^lib\/(?!playground\/).+\.c?[jt]s$/.test(path))
      .flatMap((path) => Array.from(shipped(path).matchAll(imports), ([, name]) => name!))
      .filter((name) => !isBuiltin(name))
      .map((name) => [/^(?:@[^/]+\/)?[^/]+/.exec(name)![0], { optional: true }]);
    expect(manifest.peerDependenciesMeta).toEqual(Object.fromEntries(imported));
  });

  test("bundles only packages that support its oldest Node.js", () => {
    const oldest = minVersion(manifest.engines.node);
    const needs = bundled.map(({ name, version }) => ({ name, range: lockedAs(name, version)[1].engines?.node }));
    expect(needs).toContainEqual({ name: "@hono/node-server", range: expect.any(String) });
    expect(needs.filter(({ range = "*" }) => !satisfies(oldest, range))).toEqual([]);
  });
});

describe("installing the tarball", () => {
  test("adds one package", () => {
    const { packages } = JSON.parse(readFileSync(join(folder, "node_modules/.package-lock.json"), "utf8"));
    expect(Object.keys(packages)).toEqual(["node_modules/hearsay"]);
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
