/** Lets a release's command line export a queue. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import type { Peer } from "../../src/index.ts";

/**
 * Exports a queue that the peer stores. The command gets the writer's clock, to which it converts the times of the jobs.
 *
 * @param cli - the path of the release's `main.js`
 */
export async function exportQueue(cli: string, peer: Peer, name: string, target: string): Promise<void> {
  const clock = `data:text/javascript,const now = Date.now; Date.now = () => now() + ${Date.now() - Math.round(performance.timeOrigin + performance.now())};`;
  const words = ["queue", "export", name, "--peer", peer.address, "--host", "127.0.0.1"];
  const { stdout } = await promisify(execFile)(process.execPath, ["--import", clock, cli, ...words]);
  writeFileSync(target, stdout);
}
