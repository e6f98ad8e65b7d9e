/** The thread of a data directory's replica starts wherever the package runs: its code is a string in the package. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { build as esbuild } from "esbuild";
import { build as rolldown } from "rolldown";
import { expect, test } from "vitest";
import { installedProject } from "./installed.ts";
import { hasNoOthers, others, within } from "./runtimes.ts";

const { folder, run } = await installedProject();

const imports = [
  ["{ mkdtempSync, readdirSync }", "node:fs"],
  ["{ createPeer }", "hearsay"],
  ["{ openKeys }", "hearsay/keys"],
  ["{ openQueue }", "hearsay/queue"],
];
const asModule = imports.map(([names, from]) => `import ${names} from "${from}";`).join("\n");
const asCommonJs = imports.map(([names, from]) => `const ${names} = require("${from}");`).join("\n");
const twoStarts = `
  async function twoStarts() {
    const dataDir = mkdtempSync(${JSON.stringify(join(folder, "data-"))});
    const seen = [];
    for (const name of ["ann", "bob"]) {
      const peer = await createPeer({ dataDir });
      const [keys, mail] = [await openKeys(peer, "app"), await openQueue(peer, "mail")];
      mail.work((job) => "hello " + job.text());
      seen.push(await keys.increment("starts"), await mail.waitFor(await mail.add(name, { keepResultMs: 60000 })));
      await peer.drain();
    }
    return [...seen, readdirSync(dataDir).includes("hearsay.db")].join();
  }`;
const expected = "1,hello ann,2,hello bob,true";
const printing = `${twoStarts} twoStarts().then(console.log);`;
await writeFile(join(folder, "thread.mjs"), asModule + printing);
await writeFile(join(folder, "thread.cjs"), asCommonJs + printing);
await writeFile(
  join(folder, "thread.test.js"),
  `${asCommonJs} ${twoStarts} test("stores", async () => expect(await twoStarts()).toBe("${expected}"), 120000);`,
);

const runtimes = Object.entries({ "Node.js": [process.execPath], ...others });

test.each(runtimes.flatMap(([name, runtime]) => ["mjs", "cjs"].map((kind) => [name, kind, runtime] as const)))(
  "%s stores keys and jobs from a .%s file",
  async (_name, kind, [program, ...args]) => {
    expect(await run(program!, ...args, `thread.${kind}`)).toBe(`${expected}\n`);
  },
);

test.skipIf(hasNoOthers)("Jest runs a test with a real data directory", async () => {
  await expect(run(within(".bin/jest"), "--rootDir", folder, "thread.test.js")).resolves.toBeTypeOf("string");
});

test.each([
  ["esm", "mjs"],
  ["cjs", "cjs"],
] as const)("a bundle in the format %s needs no file beside it", async (format, kind) => {
  const input = join(folder, "thread.mjs");
  const [minified, plain] = [join(folder, "out", `esbuild.${kind}`), join(folder, "out", `rolldown.${kind}`)];
  await esbuild({ entryPoints: [input], outfile: minified, format, bundle: true, minify: true, platform: "node" });
  await rolldown({
    input,
    platform: "node",
    logLevel: "silent",
    output: { file: plain, format, codeSplitting: false },
  });
  for (const bundle of [minified, plain]) expect(await run(process.execPath, bundle)).toBe(`${expected}\n`);
});

test("the thread does not run what the application preloads", async () => {
  await writeFile(join(folder, "preload.mjs"), `console.log("preloaded");`);
  expect(await run(process.execPath, "--import", "./preload.mjs", "thread.mjs")).toBe(`preloaded\n${expected}\n`);
});
