/**
 * Shows other machines that a process is running. Its Unix socket can't, because it refuses all connections from
 * another machine.
 *
 * Each process regularly touches an empty file. Its change time comes from the file system, so the clocks of two
 * machines are never compared.
 */
import { closeSync, fstatSync, openSync, type Stats, statSync, utimesSync, writeFileSync } from "node:fs";
import { utimes } from "node:fs/promises";
import { join } from "node:path";

/** The time between two heartbeats of a process that does not stall. */
export const heartbeatIntervalMs = 2_000;

/** The file name of a process's heartbeat. */
export const heartbeatFileOf = (name: string): string => `.${name}.alive`;

/** Creates the file. @throws the errors of Node.js */
export function startHeartbeat(folder: string, name: string): void {
  writeFileSync(join(folder, heartbeatFileOf(name)), "", { mode: 0o600 });
}

/** Touches the heartbeat file. @throws the errors of Node.js as a rejection */
export async function renewHeartbeat(folder: string, name: string): Promise<void> {
  await utimes(join(folder, heartbeatFileOf(name)), new Date(), new Date());
}

/**
 * The modification time of the heartbeat file, which only a heartbeat changes. The change time would not do: it also
 * moves when Kubernetes sets the owner of a volume's files. Undefined if the file is missing.
 */
export function lastHeartbeatOf(folder: string, name: string): number | undefined {
  return statsOf(folder, name)?.mtimeMs;
}

function statsOf(folder: string, name: string): Stats | undefined {
  try {
    // NFS answers a plain `stat` from its cache, but asks the server when a file is opened.
    const descriptor = openSync(join(folder, heartbeatFileOf(name)), "r");
    try {
      return fstatSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}

/** The time since the last heartbeat. Undefined if the process has none. */
export function silenceMsOf(folder: string, name: string): number | undefined {
  const last = statsOf(folder, name)?.ctimeMs;
  return last === undefined ? undefined : Math.max(0, fileSystemTime(folder) - last);
}

function fileSystemTime(folder: string): number {
  try {
    utimesSync(folder, new Date(), new Date());
    return statSync(folder).ctimeMs;
  } catch {
    // The volume may be read-only.
    return Date.now();
  }
}
