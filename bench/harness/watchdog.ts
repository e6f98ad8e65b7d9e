/** Removes what would outlive a killed benchmark, such as a broker, a frozen worker or a namespace. */
import { type ChildProcess, spawn } from "node:child_process";

/**
 * Runs a command when this process ends, even by SIGKILL.
 *
 * @returns a function that cancels it
 */
export function runAfterExit(...command: readonly string[]): () => void {
  // The pipe closes when this process ends. The watchdog has its own process group, so that Ctrl-C does not reach it.
  const watchdog = spawn("sh", ["-c", 'read -r _; "$@"', "watchdog", ...command], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  return () => void watchdog.kill("SIGKILL");
}

/** Kills the child when this process ends. */
export function killWithParent(child: ChildProcess): void {
  if (child.pid === undefined) return;
  // Cancel the kill when the child exits, because its PID may be reused.
  child.once("exit", runAfterExit("kill", "-KILL", String(child.pid)));
}
