/** Reads environment variables. The command line's help loads this file, so it imports nothing of Node.js. */
import { warnOnce } from "./process-warning.js";

/** Reads an environment variable. If Deno denies access, it counts as unset, and a warning is emitted. */
export function readVariable(name: string): string | undefined {
  try {
    return process.env[name];
  } catch {
    warnOnce('HEARSAY_ variables that this process may not read are ignored: run Deno with --allow-env="HEARSAY_*"');
    return undefined;
  }
}
