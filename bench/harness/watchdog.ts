/** Removes what would outlive a killed benchmark, such as a broker, a frozen worker or a namespace. */
import { type ChildProcess, spawn } from "node:child_process";

/**
 * Runs a command when this process ends, also by SIGKILL. `tsx` sends that to a program that is slow to take a signal.
 *
 * @returns a function that cancels it
 */
export function runAfterExit(...command: readonly string[]): () => void {
  // The pipe closes with this process. A group of its own keeps Ctrl-C from the watchdog.
  const watchdog = spawn("sh", ["-c", 'read -r _; "$@"', "watchdog", ...command], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  return () => void watchdog.kill("SIGKILL");
}

/** Kills the child when this process ends. */
export function killWithParent(child: ChildProcess): void {
  if (child.pid === undefined) return;
  // Another process may get the child's id.
  child.once("exit", runAfterExit("kill", "-KILL", String(child.pid)));
}
