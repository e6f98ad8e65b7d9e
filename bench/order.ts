/** One request to a child process. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

/** Sends a message to a process, and resolves with its answer. */
export async function order<Result>(child: ChildProcess, message: object): Promise<Result> {
  const exit = new AbortController();
  const abort = (): void => exit.abort(new Error("a process of the benchmark has ended"));
  child.once("exit", abort).send(message);
  const [result] = await once(child, "message", { signal: exit.signal });
  child.off("exit", abort);
  return result as Result;
}
