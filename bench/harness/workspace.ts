/** The surroundings of a run: temporary files, signals and the workers' environment. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";

/** The benchmark can't run or was stopped. The message is enough, so no stack is printed. */
export class BenchError extends Error {}

/** Runs work with a temporary folder. SIGINT, SIGTERM and SIGHUP abort the signal, so that the work can clean up. */
export async function inWorkspace<Result>(
  work: (folder: string, signal: AbortSignal) => Promise<Result>,
  parent: string = tmpdir(),
): Promise<Result> {
  if (process.platform !== "linux") throw new BenchError("this benchmark needs Linux: it reads the costs from /proc");
  const folder = mkdtempSync(resolve(parent, "hearsay-bench-"));
  const stop = new AbortController();
  const interrupt = (signal: string): void => stop.abort(new BenchError(`stopped by ${signal}`));
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"];
  for (const signal of signals) process.on(signal, interrupt);
  try {
    return await work(folder, stop.signal);
  } finally {
    for (const signal of signals) process.off(signal, interrupt);
    rmSync(folder, { recursive: true });
  }
}

/** The environment without the variables of a real network, and without extra certificates, which slow each start. */
export function workerEnvironment(): NodeJS.ProcessEnv {
  const isKept = (name: string): boolean => !name.startsWith("HEARSAY_") && name !== "NODE_EXTRA_CA_CERTS";
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isKept(name)));
}
