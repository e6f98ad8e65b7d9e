/** Reads environment variables. The command line's help loads this file, so it imports nothing of Node.js. */
import { warnOnce } from "./process-warning.js";

/** An environment variable. One that Deno does not let this process read counts as unset, with a warning. */
export function readVariable(name: string): string | undefined {
  try {
    return process.env[name];
  } catch {
    warnOnce('HEARSAY_ variables that this process may not read are ignored: run Deno with --allow-env="HEARSAY_*"');
    return undefined;
  }
}
