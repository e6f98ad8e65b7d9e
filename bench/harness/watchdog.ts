/** Ends a process that would outlive a killed benchmark, such as a broker or a frozen worker. */
import { type ChildProcess, spawn } from "node:child_process";

/** Kills the child when this process ends, also by SIGKILL. `tsx` sends that to a program that is slow to take a signal. */
export function killWithParent(child: ChildProcess): void {
  if (child.pid === undefined) return;
  // The pipe closes with this process. A group of its own keeps Ctrl-C from the watchdog.
  const script = 'read -r _; kill -KILL "$0"';
  const watchdog = spawn("sh", ["-c", script, String(child.pid)], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  // Another process may get the child's id.
  child.once("exit", () => watchdog.kill("SIGKILL"));
}
