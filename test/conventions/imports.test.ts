import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import * as library from "../../src/index.ts";
import * as simulator from "../../src/sim/index.ts";

/** What an installed file loads: packages by name, also those within the files, and the sources that these were made of. */
function loadedBy(entry: string): {
  readonly files: string[];
  readonly sources: string[];
  readonly packages: string[];
} {
  const files = new Set([entry]);
  const packages = new Set<string>();
  const sources = new Set<string>();
  // Not what may be imported later: that has parentheses, and is not awaited at the top level.
  const imports =
    /(?:(?:^|[;}])\s*(?:import|export)\b(?:[^;'"()]*?\bfrom)?\s*|^const .* = await import\()["']([^"']+)["']/gm;
  for (const file of files) {
    const text = readFileSync(file, "utf8");
    for (const [, specifier] of text.matchAll(imports)) {
      if (specifier!.startsWith(".")) files.add(join(dirname(file), specifier!));
      else packages.add(specifier!);
    }
    // The build writes above each source where it stood, also for those of bundled packages.
    for (const [, source] of text.matchAll(/^\/\/ (src\/\S+\.ts)$/gm)) sources.add(source!);
    for (const [, name] of text.matchAll(/^\/\/\S* \S*node_modules\/((?:@[^/]+\/)?[^/]+)\//gm)) packages.add(name!);
  }
  return { files: [...files], sources: [...sources], packages: [...packages] };
}

const ofEndpoint = (name: string) => /^src\/operate\/http\/|^(?:@hono|hono|prom-client|zod)\b/.test(name);

test('import "hearsay" loads no admin endpoint and no scenarios', () => {
  const { sources } = loadedBy("lib/index.js");
  expect(sources).toContain("src/protocol/core/peer-core.ts");
  expect(sources.length).toBeGreaterThan(50);
  expect(sources.filter(ofEndpoint)).toEqual([]);
  expect(sources.filter((path) => /^src\/(?:sim\/scenario|operate|integrations)\//.test(path))).toEqual([]);
});

test('import "hearsay" loads under 8 KB of other packages, because every peer pays for them at its start', () => {
  const code = loadedBy("lib/index.js").files.map((file) => readFileSync(file, "utf8"));
  // Each part begins with the path of its source.
  const parts = code.flatMap((text) => text.split(/^(?=\/\/\S* (?:src\/|\S*node_modules\/)\S+$)/m));
  const bytes = parts.filter((part) => /^\/\/\S* \S*node_modules\//.test(part)).join("").length;
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThan(8_000);
});

test("the library is bundled into few files, because each file slows startup", () => {
  expect(loadedBy("lib/index.js").files.length).toBeLessThanOrEqual(4);
});

test.each([
  ["hearsay", library],
  ["hearsay/sim", simulator],
])("%s is found by that name, and exports what its source does", (name, source) => {
  const code = `console.log(Object.keys(await import("${name}")).sort().join())`;
  const stdout = execFileSync(process.execPath, ["--input-type=module", "--eval", code], { encoding: "utf8" });
  expect(stdout.trim().split(",")).toEqual(Object.keys(source).sort());
});

test('import "hearsay/sim" loads no Node.js module', () => {
  const { sources, packages } = loadedBy("lib/sim/index.js");
  expect(sources).toContain("src/protocol/core/peer-core.ts");
  expect(sources).toContain("src/sim/scenario/run.ts");
  expect(packages.filter((name) => name !== "fastest-levenshtein")).toEqual([]);
});

test.each([
  ["bullmq", ["croner"]],
  ["bullmq/test", ["croner"]],
  ["bullmq/register", ["bullmq", "croner"]],
])("hearsay/%s loads no admin endpoint, and BullMQ only if it must register with it", (entry, imported) => {
  const { sources, packages } = loadedBy(`lib/${entry}/index.js`);
  expect(sources).toContain("src/integrations/bullmq/backend.ts");
  expect(sources.filter(ofEndpoint)).toEqual([]);
  expect(packages.filter((name) => !/^node:|^fastest-levenshtein$|^@exodus\/bytes$/.test(name))).toEqual(imported);
});

test("the command line loads the endpoint only when there is one", () => {
  const { sources, packages } = loadedBy("lib/cli/main.js");
  expect(sources).toContain("src/operate/cli/program.ts");
  expect(packages).toContain("commander");
  expect([...sources, ...packages].filter(ofEndpoint)).toEqual([]);
});

test("the command line's help loads no sockets", () => {
  expect(loadedBy("lib/cli/main.js").packages.filter((name) => /^node:(?:net|dns|tls)\b/.test(name))).toEqual([]);
});
