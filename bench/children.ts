/** Starts, commands and ends the child processes of a benchmark. */
import { type ChildProcess, spawn } from "node:child_process";
import { resolve } from "node:path";
import { killWithParent } from "./harness/watchdog.ts";
import { BenchError } from "./harness/workspace.ts";

const exitTimeoutMs = 2_000;

/**
 * Starts a broker's server without output. It has no IPC channel by which to notice our exit, so a watchdog kills it.
 */
export function startBroker([program, ...words]: readonly string[]): ChildProcess {
  const child = spawn(program!, words, { stdio: "ignore" });
  killWithParent(child);
  return child;
}

/** The flags that make Node.js write a CPU profile into the folder. Without a folder, there are none. */
export function profileFlags(folder: string | undefined, name?: string): string[] {
  if (folder === undefined) return [];
  const naming = name === undefined ? [] : [`--cpu-prof-name=${name}.cpuprofile`];
  return ["--cpu-prof", `--cpu-prof-dir=${resolve(folder)}`, ...naming];
}

/** The next message of a process. @throws BenchError as a rejection, which names the process, if it has ended */
export function nextMessage<Message>(child: ChildProcess, name = "a process of the benchmark"): Promise<Message> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new BenchError(`${name} has ended with ${child.exitCode ?? child.signalCode}`));
    if (hasEnded(child)) return fail();
    child.once("exit", fail).once("message", (message) => {
      child.off("exit", fail);
      resolve(message as Message);
    });
  });
}

/** Sends a message to a process, and resolves with its {@link nextMessage}. */
export function order<Result>(child: ChildProcess, message: object, name?: string): Promise<Result> {
  // Sending fails only if the process is ending, which the reply reports.
  child.send(message, () => {});
  return nextMessage(child, name);
}

/** Closes a process's channel, and waits for its exit. It gets some time to write a profile, and is then killed. */
export async function ended(child: ChildProcess, timeoutMs: number = exitTimeoutMs): Promise<void> {
  if (hasEnded(child)) return;
  // Unlike `once`, this does not reject on an `error` event, which an aborted child emits before its exit.
  const exited = new Promise((resolve) => child.once("exit", resolve));
  if (child.connected) child.disconnect();
  const timeout = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
  await exited;
  clearTimeout(timeout);
}

/** Ends several processes at once, as {@link ended} does. */
export async function allEnded(children: Iterable<ChildProcess>): Promise<void> {
  await Promise.all(Array.from(children, (child) => ended(child)));
}

/** Sends a signal to each process that still runs, and waits for their exits. */
export function allKilled(children: readonly ChildProcess[], signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  return allEnded(children.filter((child) => child.kill(signal)));
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}
