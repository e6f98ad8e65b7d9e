/** Reads environment variables. The command line's help loads this file, so it imports nothing of Node.js. */
import { warnOnce } from "./process-warning.ts";

interface DenoGlobal {
  readonly permissions: { querySync(permission: { name: "env"; variable?: string }): { readonly state: string } };
}

const deno = (globalThis as { Deno?: DenoGlobal }).Deno?.permissions;

/** Whether this process may list all of its environment variables. Never prompts. */
export function mayListVariables(): boolean {
  return deno === undefined || deno.querySync({ name: "env" }).state === "granted";
}

/** Whether an environment variable is set that this process may read. Never throws or prompts. */
export function isVisibleVariable(variable: string): boolean {
  const mayRead = deno === undefined || deno.querySync({ name: "env", variable }).state === "granted";
  return mayRead && process.env[variable] !== undefined;
}

/** Reads an environment variable. If Deno denies access, it counts as unset, and a warning is emitted. */
export function readVariable(name: string): string | undefined {
  try {
    return process.env[name];
  } catch {
    warnOnce('HEARSAY_ variables that this process may not read are ignored: run Deno with --allow-env="HEARSAY_*"');
    return undefined;
  }
}
