/**
 * The files in which the processes of a data directory describe themselves.
 *
 * nodemon restarts an application whenever a JSON file appears, unless it is hidden. So an entry's name begins with a
 * dot.
 */
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseWireAddress } from "../../../protocol/core/model/address.ts";
import { type Contact, parsePeerId } from "../../../protocol/core/model/identity.ts";
import { removeIfPossible } from "./layout.ts";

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
  /** See `machineId`. */
  readonly machine: string;
  /**
   * All IPs at which the process listens, if its address is a guess among them. If that address is on none of a
   * dialer's subnets, the dialer uses one of these that is.
   */
  readonly ips?: readonly string[];
  /** Whether the process is a tool, such as a CLI command. */
  readonly isObserver?: boolean;
  /** Whether the entry stands in for a tool that has no peer yet: see `Placeholder`. */
  readonly isPlaceholder?: boolean;
  /** Whether it reads what a process has sent before it ended: see `readToEnd`. */
  readonly readsToEnd?: boolean;
  /** The latest format of a directory that it can use. Releases up to 2.0 name none. */
  readonly format?: number | undefined;
}

/** Whether an entry is that of a process which would use the queue files of format 1. */
export function isOfOlderRelease(entry: ProcessEntry | undefined): boolean {
  return entry !== undefined && entry.format === undefined && !entry.isPlaceholder;
}

/** The file name of a process's entry. */
export const entryFileOf = (name: string): string => `.${name}.json`;

/** The names of the listed processes. @throws the errors of Node.js */
export function listProcesses(folder: string): string[] {
  return readdirSync(folder).flatMap((file) => /^\.(.+)\.json$/.exec(file)?.[1] ?? []);
}

/** @returns undefined if the process is not listed, or if a power loss has damaged its entry */
export function readEntry(folder: string, name: string): ProcessEntry | undefined {
  try {
    const entry: ProcessEntry = JSON.parse(readFileSync(join(folder, entryFileOf(name)), "utf8"));
    const hasLists = Array.isArray(entry.credentials) && Array.isArray(entry.ips ?? []);
    return parsePeerId(entry.id) && parseWireAddress(entry.address) && hasLists ? { ...entry, name } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Writes an entry atomically. It is not synced, because it is only valid while the process runs.
 *
 * @throws the errors of Node.js
 */
export function writeEntry(folder: string, { name, ...entry }: ProcessEntry): void {
  const draft = join(folder, `.${name}.draft`);
  try {
    writeFileSync(draft, JSON.stringify(entry), { mode: 0o600 });
    renameSync(draft, join(folder, entryFileOf(name)));
  } finally {
    removeIfPossible(draft);
  }
}

/** Whether processes run, and none of them has a secret or certificate. */
export function areInsecure(running: readonly ProcessEntry[]): boolean {
  return running.length > 0 && running.every(({ credentials }) => credentials.length === 0);
}
