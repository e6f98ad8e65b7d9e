/** Each package manager installs the package, from a registry on loopback, and npm and Yarn 1 also from Git. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { minVersion, satisfies } from "semver";
import { beforeAll, describe, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import lock from "../../package-lock.json" with { type: "json" };
import { atFileEnd, tempFolder } from "../support/cleanup.ts";
import { pack } from "../support/pack.ts";
import { patienceMs } from "../support/patience.ts";
import { hasNoOthers, within } from "./runtimes.ts";

/** Ends a hung install of all development dependencies, which takes minutes on a busy host. */
const realBuildMs = 840_000;
const peers = Object.keys(manifest.peerDependenciesMeta);

function folderWith(files: Record<string, unknown>, folder = tempFolder()): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  }
  return folder;
}

test("every development dependency with an install script is in allowScripts, so npm ci does not warn", () => {
  const scripted = Object.entries(lock.packages).filter(([, one]) => "hasInstallScript" in one);
  const names = scripted.map(([path]) => path.split("node_modules/").at(-1));
  expect(Object.keys(manifest.allowScripts)).toEqual(expect.arrayContaining(names));
});

test("every locked package supports our oldest Node.js, so npm ci does not warn", () => {
  const oldest = minVersion(manifest.engines.node)!;
  const needed = Object.entries(lock.packages).map(([path, one]) => [path, one.engines?.node ?? "*"]);
  expect(needed.filter(([, range]) => !satisfies(oldest, range))).toEqual([]);
});

describe.skipIf(hasNoOthers)("with the package managers in HEARSAY_RUNTIMES", () => {
  let tarball: string;
  let registry: string;
  /** The paths that the registry lacks, and was asked for during this test. */
  let missed: string[];

  beforeAll(async () => {
    const folder = tempFolder();
    tarball = join(folder, (await pack("--pack-destination", folder)).filename);
    const path = `/hearsay/-/hearsay-${manifest.version}.tgz`;
    const shasum = createHash("sha1").update(readFileSync(tarball)).digest("hex");
    const server = createServer(({ url }, response) => {
      const versions = { [manifest.version]: { ...manifest, dist: { tarball: registry + path, shasum } } };
      const time = { [manifest.version]: new Date(0) };
      const document = { name: "hearsay", "dist-tags": { latest: manifest.version }, versions, time };
      if (url === path) return response.end(readFileSync(tarball));
      if (url === "/hearsay") return response.end(JSON.stringify(document));
      missed.push(url);
      return response.writeHead(404).end();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    atFileEnd(() => void server.close().closeAllConnections());
    registry = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });

  /** A shell in which `name` is this package manager. It has an empty home, and knows only the registry above. */
  function shellWith(name: string, program?: string) {
    missed = [];
    const home = tempFolder();
    if (program !== undefined) symlinkSync(within(program), join(home, name));
    const env = {
      ...{
        HOME: home,
        PATH: home + delimiter + process.env.PATH,
        npm_config_registry: registry,
        pnpm_config_registry: registry,
      },
      ...{ npm_config_audit: "false", npm_config_update_notifier: "false", pnpm_config_update_notifier: "false" },
      YARN_ENABLE_TELEMETRY: "0",
    };
    return async (cwd: string, command: string) => {
      const { stdout, stderr } = await promisify(execFile)("sh", ["-ec", command], { cwd, env, timeout: patienceMs });
      return stdout + stderr;
    };
  }

  /** A Git repository with our manifest. The real build needs the development dependencies, so it has a stand-in. */
  async function cloneWith(run: ReturnType<typeof shellWith>, build = "node build.ts") {
    // Like the real one, it is TypeScript, which Node.js would refuse if a package manager ran it below node_modules.
    const program = `import fs from "node:fs";
      const folder: string = "lib/cli";
      fs.mkdirSync(folder, { recursive: true });
      fs.writeFileSync(folder + "/main.js", "");`;
    const scripts = { ...manifest.scripts, build, "build:changed": build };
    const clone = folderWith({
      "package.json": { ...manifest, scripts, devDependencies: {} },
      "build.ts": program,
      ".gitignore": "lib",
    });
    await run(clone, "IS_LOCKING=1 npm install --package-lock-only && rm -rf lib && git init -q && git add .");
    await run(clone, "git -c user.name=test -c user.email=test@example.com commit -qm test");
    return clone;
  }

  const isBuiltIn = (project: string) => existsSync(join(project, "node_modules/hearsay/lib/cli/main.js"));

  describe.each([
    ["this host's npm", undefined],
    ["npm 12", "npm12/bin/npm-cli.js"],
  ])("%s", (name, program) => {
    /** Newer versions of npm warn of every package that has the script `prepare`. */
    const otherWarnings = (output: string) => output.match(/^npm warn (?!install-scripts).*/gim);

    test("installs the tarball, resolves no optional peer, and warns of nothing but its build script", async () => {
      const run = shellWith("npm", program);
      const project = folderWith({ "package.json": {} });
      expect(otherWarnings(await run(project, `npm install ${tarball}`))).toBeNull();
      expect(missed).toEqual([]);
      expect(await run(project, "node_modules/.bin/hearsay --version")).toContain(manifest.version);
    });

    test("builds a clone when it is installed, packed or named by a Git URL", async () => {
      const run = shellWith("npm", program);
      const clone = await cloneWith(run);
      expect(await run(clone, "npm pack --dry-run")).toContain("lib/cli/main.js");
      expect(await run(clone, "rm -r lib && npm ci && ls lib/cli")).toContain("main.js");

      const [, documented] = /`(npm install [^`]*git\+)<URL>`/.exec(
        readFileSync("docs/guides/development.md", "utf8"),
      )!;
      const project = folderWith({ "package.json": {} });
      expect(otherWarnings(await run(project, `${documented}file://${clone}`))).toBeNull();
      expect(isBuiltIn(project)).toBe(true);
    });

    test.each([
      ["by its path", (clone) => `npm install ${clone}`],
      ["by npm link", (clone) => `export npm_config_prefix=~/global; (cd ${clone} && npm link) && npm link hearsay`],
    ])("builds a clone that a project names %s, or says that it has blocked the build", async (_way, command) => {
      const run = shellWith("npm", program);
      const project = folderWith({ "package.json": {} });
      const output = await run(project, command(await cloneWith(run)));
      if (name === "npm 12") expect(output).toMatch(/scripts blocked.*\n.*hearsay@\S+ \(prepare/);
      else expect(isBuiltIn(project)).toBe(true);
    });
  });

  test.each([
    ["npm", undefined, "npm install"],
    ["yarn", "yarn/bin/yarn.js", "yarn add"],
  ])("%s (%s) builds a Git URL with `%s`, and fails if the build does", async (name, program, install) => {
    const run = shellWith(name, program);
    const project = () => folderWith({ "package.json": {}, ".yarnrc": "disable-self-update-check true" });
    const built = project();
    await run(built, `${install} git+file://${await cloneWith(run)}`);
    expect(isBuiltIn(built)).toBe(true);

    const broken = await cloneWith(run, 'test -n "$IS_LOCKING"');
    const failure = await run(project(), `${install} git+file://${broken}`).catch((error) => error);
    expect(failure.code).toBe(1);
    expect(failure.stdout + failure.stderr).toContain("build:changed");
  });

  // Yarn 1 ignores package-lock.json, so the newest development dependencies may need a newer Node.js than this one.
  test("Yarn 1 builds the real repository from a Git URL, with this host's Node.js and registry", async () => {
    const run = async (cwd: string, program: string, ...words: string[]) =>
      (await promisify(execFile)(program, words, { cwd, timeout: realBuildMs, maxBuffer: 2 ** 26 })).stdout;
    const clone = tempFolder();
    const files = await run(".", "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard");
    for (const file of files.split("\0").filter(existsSync)) cpSync(file, join(clone, file));
    const commit = "git -c user.name=test -c user.email=test@example.com commit -qm test";
    await run(clone, "sh", "-ec", `git init -q && git add --force . && ${commit}`);

    const project = folderWith({ "package.json": { private: true }, ".yarnrc": "disable-self-update-check true" });
    const variables = [
      `YARN_REGISTRY=${(await run(".", "npm", "config", "get", "registry")).trim()}`,
      `YARN_CACHE_FOLDER=${tempFolder()}`,
    ];
    await run(project, "env", ...variables, process.execPath, within("yarn/bin/yarn.js"), "add", `git+file://${clone}`);
    expect(await run(project, join(project, "node_modules/.bin/hearsay"), "--version")).toContain(manifest.version);
    const program = 'import { createPeer } from "hearsay"; console.log(typeof createPeer)';
    expect(await run(project, process.execPath, "--input-type=module", "-e", program)).toBe("function\n");
  });

  test("Yarn 1 builds a Git URL whose development dependencies ask for a newer Node.js", async () => {
    const run = shellWith("yarn", "yarn/bin/yarn.js");
    const clone = await cloneWith(run);
    const stand = JSON.parse(readFileSync(join(clone, "package.json"), "utf8"));
    const files = {
      "package.json": { ...stand, devDependencies: { tool: "file:./tool" } },
      "tool/package.json": { name: "tool", version: "1.0.0", engines: { node: ">=1000" } },
      ".yarnrc": readFileSync(".yarnrc", "utf8"),
    };
    await run(
      folderWith(files, clone),
      "git add . && git -c user.name=test -c user.email=test@example.com commit -qm tool",
    );
    const project = folderWith({ "package.json": {}, ".yarnrc": "disable-self-update-check true" });
    await run(project, `yarn add git+file://${clone}`);
    expect(isBuiltIn(project)).toBe(true);
  });

  // These layouts keep the package outside of the project, so it finds only the libraries that are linked to it.
  test.each([
    ["pnpm", "pnpm/pnpm", "pnpm install --no-hoist --virtual-store-dir ~/store", "node"],
    ["yarn", "@yarnpkg/cli-dist/bin/yarn.js", "yarn install", "yarn node"],
    ["yarn", "yarn/bin/yarn.js", "yarn install", "node"],
  ])("%s (%s) gives the adapters the application's libraries, and needs none of them", async (...words) => {
    const [name, program, install, node] = words;
    const run = shellWith(name, program);
    for (const libraries of [[], peers]) {
      const dependencies = Object.fromEntries(libraries.map((name) => [name, `file:./libraries/${name}`]));
      const project = folderWith({
        "package.json": { private: true, dependencies: { ...dependencies, hearsay: manifest.version } },
        ".yarnrc": `registry "${registry}"\ndisable-self-update-check true`,
        ".yarnrc.yml": { npmRegistryServer: registry, unsafeHttpWhitelist: ["127.0.0.1"] },
        "main.cjs": `
          const fromHearsay = require("node:module").createRequire(require.resolve("hearsay"));
          const isShared = (name) => fromHearsay(name) === require(name);
          console.log(typeof require("hearsay").createPeer, ${JSON.stringify(libraries)}.filter(isShared).length);`,
      });
      for (const name of libraries)
        folderWith({ "package.json": { name, version: "1.0.0" }, "index.js": "" }, join(project, "libraries", name));
      expect(await run(project, install)).not.toMatch(/peer|doesn't provide/i);
      expect(await run(project, `${node} main.cjs`)).toContain(`function ${libraries.length}\n`);
    }
    expect(missed).toEqual([]);
  });
});
