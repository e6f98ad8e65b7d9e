/** What /proc says of processes. It is read from outside, so that all systems are counted alike. Linux only. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

/** The state ESTABLISHED in /proc/net/tcp. */
const established = "01";

/** The number of established IPv4 connections of each process. */
export function connectionsOf(pids: readonly number[]): number[] {
  const rows = readFileSync("/proc/net/tcp", "utf8")
    .split("\n")
    .map((line) => line.trim().split(/\s+/));
  const sockets = new Set(rows.filter((row) => row[3] === established).map((row) => `socket:[${row[9]}]`));
  return pids.map((pid) => {
    const folder = `/proc/${pid}/fd`;
    const files = unlessGone(() => readdirSync(folder)) ?? [];
    return files.filter((file) => sockets.has(unlessGone(() => readlinkSync(`${folder}/${file}`)) ?? "")).length;
  });
}

/** Reads from /proc. Undefined if the file, thread or process has ended meanwhile. */
export function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") return undefined;
    throw error;
  }
}

/** The CPU time of all threads of a process, with the kernel's share, in microseconds. */
export function cpuUsOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  const lines = threads.map((thread) =>
    unlessGone(() => readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8")),
  );
  return lines.reduce((total, line) => total + Number.parseInt(line ?? "0", 10), 0) / 1_000;
}
