/** Lets a release's command line write an export. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";

/**
 * Exports from a data directory that is in use. The command gets the writer's clock, to which it converts all times.
 *
 * @param command - such as `["queue", "export", "reports"]`
 */
export async function exportWith(
  checkout: string,
  command: readonly string[],
  dataDir: string,
  target: string,
): Promise<void> {
  const clock = `data:text/javascript,const now = Date.now; Date.now = () => now() + ${Date.now() - Math.round(performance.timeOrigin + performance.now())};`;
  const words = [resolve(checkout, "lib/cli/main.js"), ...command, "--data-dir", dataDir];
  const { stdout } = await promisify(execFile)(process.execPath, ["--import", clock, ...words]);
  writeFileSync(target, stdout);
}
