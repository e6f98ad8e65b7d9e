/** The list of the processes that use a data directory: one small file for each, next to its socket. */
import { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseWireAddress } from "../../core/model/address.js";
import { type Contact, parsePeerId } from "../../core/model/identity.js";
import { removeIfPossible } from "./layout.js";
import { hasEnded, socketNameOf } from "./sockets.js";

/** What a process tells the others of itself. */
export interface ProcessEntry extends Contact {
  /** See `processName`. */
  readonly name: string;
  readonly pid: number;
  readonly maxPauseMs: number;
  /** The fingerprints of its secrets, `tls` for certificates, and none for links without encryption. */
  readonly credentials: readonly string[];
  /** Whether its secret is the one in the directory. */
  readonly hasGeneratedSecret: boolean;
  /** Identifies its network namespace. Empty where the system has none, or hides it. */
  readonly namespace: string;
}

const suffix = ".json";
/** A process creates its socket just before its entry. A socket that is this much older has lost its process. */
const orphanedMs = 60_000;

/** The names of the listed processes. @throws the errors of Node.js */
export function listProcesses(folder: string): string[] {
  return readdirSync(folder).flatMap((file) => (file.endsWith(suffix) ? file.slice(0, -suffix.length) : []));
}

/** @returns undefined if the process is not listed, or if a power loss has damaged its entry */
export function readEntry(folder: string, name: string): ProcessEntry | undefined {
  try {
    const entry: ProcessEntry = JSON.parse(readFileSync(join(folder, name + suffix), "utf8"));
    const isValid = parsePeerId(entry.id) && parseWireAddress(entry.address) && Array.isArray(entry.credentials);
    return isValid ? { ...entry, name } : undefined;
  } catch {
    return undefined;
  }
}

/** Others never see the entry half written. It is not synced, because it ends with the process. @throws the errors of Node.js */
export function writeEntry(folder: string, { name, ...entry }: ProcessEntry): void {
  const draft = join(folder, `${name}.draft`);
  try {
    writeFileSync(draft, JSON.stringify(entry), { mode: 0o600 });
    renameSync(draft, join(folder, name + suffix));
  } finally {
    rmSync(draft, { force: true });
  }
}

/** Removes the entry and the socket of a process. If that fails, the next process that finds it ended tries again. */
export function removeProcess(folder: string, name: string): void {
  for (const file of [name + suffix, socketNameOf(name)]) removeIfPossible(join(folder, file));
}

/** The entries of those of these processes that still run. The others are removed. */
export async function runningOf(folder: string, names: readonly string[]): Promise<ProcessEntry[]> {
  const entries = await Promise.all(
    names.map(async (name) => ((await hasEnded(folder, name)) ? removeProcess(folder, name) : readEntry(folder, name))),
  );
  return entries.filter((entry) => entry !== undefined);
}

/** Removes what processes have left that were killed before they were listed. @throws the errors of Node.js */
export function removeOrphans(folder: string): void {
  const used = new Set(listProcesses(folder).map(socketNameOf));
  for (const file of readdirSync(folder)) {
    if (!/\.(?:sock|draft)$/.test(file) || used.has(file)) continue;
    // A result in bigints has its own buffer in Node.js, so it can't break imports: see `removeIfPossible`.
    const stats = statSync(join(folder, file), { bigint: true, throwIfNoEntry: false });
    const changedAt = Number(stats?.mtimeMs ?? Date.now());
    if (Date.now() - changedAt > orphanedMs) removeIfPossible(join(folder, file));
  }
}
