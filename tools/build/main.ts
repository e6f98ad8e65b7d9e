/**
 * `npm run build`. It makes `lib/`, which is the package, and `dist/`, which has the unbundled modules for tests and
 * benchmarks. It needs no shell, so it runs on every system. With `--if-changed`, it skips the build if no input has
 * changed.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { build as buildPage } from "vite";
import bundles from "../../rolldown.config.ts";
import { writeDashboardModule } from "./embed-dashboard.ts";
import { writeThreadModule } from "./embed-thread.ts";
import { hashOfInputs, isBuiltFrom, markBuiltFrom } from "./inputs.ts";
import { writeBillOfMaterials } from "./packages.ts";
import { skipQueueEntry } from "./skip-queue-entry.ts";

/** Runs the compiler in a process of its own. It prints its errors itself. */
async function compile(): Promise<boolean> {
  const tsc = fileURLToPath(new URL("bin/tsc", import.meta.resolve("typescript/package.json")));
  const compiler = spawn(process.execPath, [tsc, "-p", "tsconfig.build.json"], { stdio: "inherit" });
  const [code] = await once(compiler, "exit");
  return code === 0;
}

/** Routes and metrics have no type declarations, so a reader of the package needs these pages. */
async function writeReference(): Promise<void> {
  const { routesPage } = await import("./reference/routes.ts");
  const { metricsPage } = await import("./reference/metrics.ts");
  mkdirSync("lib/reference");
  writeFileSync("lib/reference/routes.md", routesPage());
  writeFileSync("lib/reference/metrics.md", metricsPage());
}

const inputs = hashOfInputs();
if (process.argv.includes("--if-changed") && isBuiltFrom(inputs)) process.exit(0);

for (const folder of ["dist", "lib"]) rmSync(folder, { recursive: true, force: true });

const compiled = compile();
// These builds run in sequence, because they append to one license file whose order must be deterministic.
for (const configFile of ["web/vite.config.ts", "web/playground.vite.config.ts"]) await buildPage({ configFile });
writeDashboardModule();
await writeThreadModule([skipQueueEntry()]);
await writeReference();
// The bundles take their declarations from the compiler.
if (!(await compiled)) process.exit(1);
await build(bundles);
writeBillOfMaterials();
chmodSync("lib/cli/main.js", 0o755);
markBuiltFrom(inputs);
