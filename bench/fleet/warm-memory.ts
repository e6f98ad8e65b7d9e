/**
 * A virtual machine may return free memory to its host, and pays for the next use of each page. The first fleet of a
 * comparison would pay alone, with a fifth of its CPU time.
 */
import { execFile } from "node:child_process";
import { freemem } from "node:os";
import { promisify } from "node:util";

/** Above the private memory of a worker. */
const processBytes = 48 * 2 ** 20;

/** Touches the memory for this many processes, and frees it again. */
export async function warmMemory(processes: number): Promise<void> {
  const length = Math.min(processes, Math.floor(freemem() / 2 / processBytes));
  const code = `Array.from({ length: ${length} }, () => Buffer.alloc(${processBytes}, 1))`;
  await promisify(execFile)(process.execPath, ["--eval", code]);
}
