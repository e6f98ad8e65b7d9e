/** The built entry points in an application that has BullMQ 5. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { describe, expect, test } from "vitest";
import { tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { bullProject, linkPackage } from "./project.ts";

const folder = "test/integrations/adapters/versions/unsupported";
const old = `${folder}/node_modules`;
const version = JSON.parse(readFileSync(`${folder}/package.json`, "utf8")).dependencies.bullmq;
const isInstalled = process.env.CI === "true" || existsSync(`${old}/bullmq`);
if (!isInstalled) console.warn(`A test of BullMQ is skipped. It needs: npm ci --ignore-scripts --prefix ${folder}`);

function run(cwd: string, ...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, args, { cwd, encoding: "utf8", timeout: patienceMs, killSignal: "SIGKILL" });
}

const refusal = (entryPoint: string) => ({ status: 1, stderr: expect.stringContaining(message(entryPoint)) });

const factories = {
  "hearsay/bullmq": `const peer = await require("hearsay").createPeer({ listen: { host: "127.0.0.1" } });
    peer.unref();
    const factory = require("hearsay/bullmq").createBackendFactory(peer, { store: true, copies: 1 });`,
  "hearsay/bullmq/test": `const factory = require("hearsay/bullmq/test").createTestBackendFactory();`,
};
const main = (body: string): string => `(async () => { ${body} })();`;
const addJob = `
  const queue = new (require("bullmq").Queue)("mail", { connection: { path: "no-redis.sock" } }, factory);
  console.log((await queue.add("welcome", {})).name);
  await queue.close();`;
const message = (entryPoint: string): string => `${entryPoint} needs BullMQ 6 or newer, but found version ${version}`;

describe.runIf(isInstalled).each(Object.entries(factories))("%s", (entryPoint, makeFactory) => {
  test("reports the required and the found version when the factory is created", () => {
    const code = `const bullmq = require("bullmq"); ${makeFactory} bullmq.setDefaultBackendFactory(factory);`;
    expect(run(bullProject({ "app.js": main(code) }, old), "app.js")).toMatchObject(refusal(entryPoint));
  });

  test("reports both versions when a queue gets the factory, if BullMQ is loaded only then", () => {
    const project = bullProject({ "app.js": main(makeFactory + addJob) }, old);
    expect(run(project, "app.js")).toMatchObject(refusal(entryPoint));
  });

  test("works if only another package has loaded BullMQ 5", () => {
    const project = bullProject({ "app.js": main(`require("./legacy"); ${makeFactory} ${addJob}`) });
    linkPackage(join(project, "legacy"), "bullmq", old);
    writeFileSync(join(project, "legacy/index.js"), 'require("bullmq");');
    expect(run(project, "app.js")).toMatchObject({ status: 0, stdout: "welcome\n" });
  });
});

test.each(Object.entries(factories))("%s works in a bundle, where no BullMQ can be found", (_, makeFactory) => {
  const project = bullProject({ "app.js": main(`require("bullmq"); ${makeFactory} ${addJob}`) });
  const cwd = tempFolder();
  const bundling = { bundle: true, platform: "node", logLevel: "silent" } as const;
  buildSync({ ...bundling, entryPoints: [join(project, "app.js")], outfile: join(cwd, "app.js") });
  expect(run(cwd, "app.js")).toMatchObject({ status: 0, stdout: "welcome\n" });
});

describe.runIf(isInstalled)("hearsay/bullmq/register", () => {
  const register = "hearsay/bullmq/register";

  test.each(["--import", "--require"])("reports both versions with %s, and the application does not start", (flag) => {
    const result = run(bullProject({ "app.js": 'console.log("started")' }, old), flag, register, "app.js");
    expect(result).toMatchObject({ ...refusal(register), stdout: "" });
  });

  test("checks the application's copy of BullMQ, if Hearsay resolves another one in a workspace", () => {
    const code = 'console.log(require("bullmq").getDefaultBackendFactory() !== require("bullmq").createRedisBackend)';
    const runWith = (atRoot: string, ofApplication: string) => {
      const project = bullProject({}, atRoot);
      mkdirSync(join(project, "api"));
      linkPackage(join(project, "api"), "bullmq", ofApplication);
      writeFileSync(join(project, "api/app.js"), code);
      return run(project, "--import", register, "api/app.js");
    };
    expect(runWith(old, "node_modules")).toMatchObject({ status: 0, stdout: "true\n" });
    expect(runWith("node_modules", old)).toMatchObject(refusal(register));
  });
});
