/** Lets a release write a data directory. `write-files.ts` calls this. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fillOrders, fillReports } from "./write-extended-queues.ts";

/** The directory is copied while its holder runs, so it has the lock and the process entry that a crash would leave. */
export async function writeDataDirectory(checkout: string, target: string): Promise<void> {
  const { createPeer }: typeof import("../../src/index.ts") = await import(resolve(checkout, "lib/index.js"));
  const dataDir = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const peer = await createPeer({ dataDir, network: "shop", listen: { host: "127.0.0.1" } });
  await fillReports(checkout, peer, { copies: 1 });
  await fillOrders(checkout, peer, { copies: 1 });
  copyRunningDirectory(dataDir, target);
  await peer.close();
  rmSync(dataDir, { recursive: true });
}

/**
 * Copies all but the sockets, and blanks the ID of the writer's machine. The copy has its own `.gitignore`, so it needs
 * `git add --force`.
 */
export function copyRunningDirectory(dataDir: string, target: string): void {
  cpSync(dataDir, target, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  for (const file of globSync(join(target, "processes/.*.json"))) {
    const entry = JSON.parse(readFileSync(file, "utf8"));
    writeFileSync(file, JSON.stringify({ ...entry, machine: "00000000-0000-0000-0000-000000000000" }));
  }
}
