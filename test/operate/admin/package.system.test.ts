/** `hearsay/admin` as it is built. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const program = `
  const peer = await createPeer({ listen: { host: "127.0.0.1" } });
  const { url } = await serveAdmin(peer);
  const text = async (path) => (await fetch(url + path)).text();
  console.log((await text("")).includes("<script"), (await text("metrics")).includes("hearsay_ready 1"));
  await peer.close();`;

function output(type: string, code: string): string {
  return execFileSync(process.execPath, [`--input-type=${type}`, "--eval", code], {
    encoding: "utf8",
    timeout: 60_000,
  });
}

test("as a module, it serves the dashboard and the metrics, and the process ends with the peer", () => {
  const imports = 'import { createPeer } from "hearsay"; import { serveAdmin } from "hearsay/admin";';
  expect(output("module", `${imports}${program}`)).toBe("true true\n");
});

test("the CommonJS build of the admin endpoint works too, and the library alone does not load it", () => {
  const code = `
    const { createPeer } = require("./lib/index.cjs");
    console.log(Object.keys(require.cache).some((path) => require("node:fs").readFileSync(path, "utf8").includes("/readyz")));
    const { serveAdmin } = require("./lib/admin/index.cjs");
    (async () => { ${program} })();`;
  expect(output("commonjs", code)).toBe("false\ntrue true\n");
});
