/** Makes a stored data directory usable. */
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { machineId } from "../../src/peer/net/platform/machine.ts";
import { tempFolder } from "../support/cleanup.ts";

/** @returns a copy, which looks as if its process had crashed on this machine */
export function restoreDirectory(path: string): string {
  const dataDir = tempFolder();
  cpSync(path, dataDir, { recursive: true });
  // Git does not keep the mode.
  if (existsSync(join(dataDir, "secret"))) chmodSync(join(dataDir, "secret"), 0o600);
  // On any machine but the writer's, each start would first watch the writer's heartbeat for ten seconds.
  for (const name of readdirSync(join(dataDir, "processes")).filter((one) => one.endsWith(".json"))) {
    const file = join(dataDir, "processes", name);
    const entry = JSON.parse(readFileSync(file, "utf8"));
    if ("machine" in entry) writeFileSync(file, JSON.stringify({ ...entry, machine: machineId() }));
  }
  return dataDir;
}
