/** Runs a Node.js program so that none of its processes or temporary files outlives it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, closeSync, existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** How to run a program. */
export interface ChildSettings {
  /** The file for its stdout and stderr. */
  readonly log: string;
  readonly env?: NodeJS.ProcessEnv;
  /** Kills the program. A simulation can compute for minutes without handling a gentler signal. */
  readonly signal: AbortSignal;
}

/** An exit code, the signal that something else has sent, or `cut off` by the abort signal. */
export type Exit = number | NodeJS.Signals | "cut off";

/** @param words - the arguments of `node` */
export async function runChild(words: readonly string[], { log, env, signal }: ChildSettings): Promise<Exit> {
  if (signal.aborted) return "cut off";
  const temporary = mkdtempSync(join(tmpdir(), "search-"));
  // Some tests start programs as another user.
  chmodSync(temporary, 0o1777);
  const output = openSync(log, "w");
  const child = spawn(process.execPath, words, {
    detached: true,
    stdio: ["ignore", output, output],
    env: { ...process.env, TMPDIR: temporary, NO_COLOR: "1", ...env },
  });
  closeSync(output);
  const kill = (): void => {
    if (child.pid !== undefined) killGroups(child.pid);
  };
  signal.addEventListener("abort", kill);
  process.on("exit", kill);
  try {
    const [code, killedBy] = await once(child, "exit");
    return code ?? (signal.aborted ? "cut off" : killedBy);
  } finally {
    signal.removeEventListener("abort", kill);
    process.off("exit", kill);
    kill();
    rmSync(temporary, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Kills a process group, and the groups that its members have started, such as a browser's. */
function killGroups(first: number): void {
  const processes = listProcesses();
  const groups = new Set([first]);
  for (const group of groups) {
    for (const one of processes.values()) if (processes.get(one.parent)?.group === group) groups.add(one.group);
    try {
      process.kill(-group, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

/** By process ID. Empty on systems other than Linux. */
function listProcesses(): Map<number, { parent: number; group: number }> {
  const processes = new Map<number, { parent: number; group: number }>();
  for (const pid of existsSync("/proc") ? readdirSync("/proc").map(Number).filter(Number.isInteger) : []) {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
      const [, parent, group] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      processes.set(pid, { parent: Number(parent), group: Number(group) });
    } catch {
      // The process has ended since it was listed.
    }
  }
  return processes;
}
