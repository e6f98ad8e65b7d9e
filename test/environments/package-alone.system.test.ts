/** The package works where nothing else is installed, and nothing but its own folder may be read. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { projectWith } from "./project.ts";

const entries = ["", "/sim", "/queue", "/bullmq", "/bullmq/test", "/redis", "/admin"].map((name) => `hearsay${name}`);
const service = `
  async function main() {
    const all = {};
    for (const name of ${JSON.stringify(entries)}) all[name] = await load(name);
    const peer = await all.hearsay.createPeer({ network: "package-alone", listen: { host: "127.0.0.1" } });
    const queue = await all["hearsay/queue"].openQueue(peer, "reports", { store: true, copies: 1 });
    await queue.schedule("often", "report", { cron: "* * * * * *", timeZone: "Europe/Berlin" });
    console.log(await new Promise((resolve) => queue.work((job) => resolve(job.text()))));
    const admin = await all["hearsay/admin"].serveAdmin(peer, { host: "127.0.0.1", port: 0 });
    for (const path of ["", "metrics"]) console.log((await fetch(new URL(path, admin.url))).status);
    await admin.close();
    await peer.close();
  }
  main();`;
const files = {
  "service.mjs": `const load = (name) => import(name); ${service}`,
  // By its path, because Node.js itself prefers the ES modules.
  "service.cjs": `const load = (name) => require(name.replace("hearsay", "./node_modules/hearsay/lib") + "/index.cjs"); ${service}`,
  "scenario.json": '{ "peers": 3, "forMs": 1000 }',
};
const cwd = projectWith(files);

describe("with read access to the package alone, Node.js", () => {
  async function run(...args: string[]): Promise<string> {
    const flags = ["--permission", "--allow-net"];
    for (const path of ["node_modules/hearsay", ...Object.keys(files)])
      flags.push(`--allow-fs-read=${join(cwd, path)}`);
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [...flags, ...args], { cwd });
    expect(stderr).not.toMatch(/ERR_ACCESS_DENIED|cgroup/);
    return stdout;
  }

  test.each(["service.mjs", "service.cjs"])("runs a cron schedule and the admin endpoint in %s", async (file) => {
    expect(await run(file)).toBe("report\n200\n200\n");
  });

  test("runs the command line", async () => {
    const main = "node_modules/hearsay/lib/cli/main.js";
    expect(await run(main, "--help")).toContain("Usage: hearsay");
    expect(await run(main, "sim", "--scenario", "scenario.json", "--json")).toContain('"peers":3');
  });
});
