/** Lets a release's command line write an export. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";

/**
 * Runs a command on a data directory that is in use. It gets the writer's clock, to which it converts all times.
 *
 * @returns its output
 */
export async function runWith(checkout: string, command: readonly string[], dataDir: string): Promise<string> {
  const clock = `data:text/javascript,const now = Date.now; Date.now = () => now() + ${Date.now() - Math.round(performance.timeOrigin + performance.now())};`;
  const words = [resolve(checkout, "lib/cli/main.js"), ...command, "--data-dir", dataDir];
  return (await promisify(execFile)(process.execPath, ["--import", clock, ...words])).stdout;
}

/** @param command - such as `["queue", "export", "reports"]` */
export async function exportWith(
  checkout: string,
  command: readonly string[],
  dataDir: string,
  target: string,
): Promise<void> {
  writeFileSync(target, await runWith(checkout, command, dataDir));
}
