/** Hearsay inside an application's bundle, where the folders next to the code are the application's. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { build } from "rolldown";
import { expect, test } from "vitest";
import { tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";

const run = (...words: string[]) => promisify(execFile)(process.execPath, words, { timeout: patienceMs });

/** A project with private files wherever Hearsay has files of its own. */
function project(): string {
  const root = tempFolder();
  const pages = ["web", "dist/web", "lib/web", "lib/playground", "dist/playground"];
  const files = {
    ...Object.fromEntries(
      pages.flatMap((page) => ["index.html", "db.ts"].map((name) => [`${page}/${name}`, "PRIVATE"])),
    ),
    "package.json": JSON.stringify({ name: "shop", type: "module" }),
    "server.mjs": `
      import { createPeer } from ${JSON.stringify(resolve("lib/index.js"))};
      import { createAdmin } from ${JSON.stringify(resolve("lib/admin/index.js"))};
      const token = "a-token-of-this-test-only";
      createPeer({ network: "bundled-" + process.pid }).then(async (peer) => {
        const admin = createAdmin(peer, { token });
        const answers = [];
        for (const more of [{}, { authorization: "Bearer " + token }]) {
          for (const path of ["/", "/db.ts"]) {
            const headers = { host: "localhost", ...more };
            const response = await admin.fetch(new Request("http://localhost" + path, { headers }));
            answers.push({ status: response.status, text: await response.text() });
          }
        }
        console.log(JSON.stringify(answers));
        await peer.close();
      });`,
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

async function bundle(input: string, file: string): Promise<string> {
  const format = file.endsWith(".cjs") ? "cjs" : "esm";
  const names = { entryFileNames: basename(file), chunkFileNames: `[name]-[hash]${extname(file)}` };
  const output = { ...names, dir: dirname(file), format } as const;
  await build({ input, platform: "node", logLevel: "silent", output });
  return file;
}

test.each(["dist/server.mjs", "lib/chunks/server.cjs"])(
  "an endpoint in %s serves no file of the application",
  async (place) => {
    const root = project();
    const { stdout } = await run(await bundle(join(root, "server.mjs"), join(root, place)));
    expect(stdout).not.toContain("PRIVATE");
    expect(JSON.parse(stdout)).toMatchObject([{ status: 200 }, { status: 401 }, { status: 200 }, { status: 404 }]);
  },
);

test("without a bundle, it serves the dashboard", async () => {
  const { stdout } = await run(join(project(), "server.mjs"));
  expect(JSON.parse(stdout)[0]).toMatchObject({ status: 200, text: expect.stringContaining("./assets/") });
});

test("a bundled command line serves no files of the application", async () => {
  const main = await bundle("lib/cli/main.js", join(project(), "lib/cli/main.mjs"));
  const refusal = (text: string) => ({ stdout: "", stderr: expect.stringContaining(text) });
  await expect(run(main, "playground")).rejects.toMatchObject(refusal("the playground is not in this installation"));
});
