/** Converts a folder's path to its canonical form. */
import { realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { mayUsePath } from "../net/platform/permissions.ts";

/**
 * The absolute path behind all links, and on Windows behind junctions, substituted drives and short names. The folder
 * need not exist. Runtimes grant permissions for a path as it is written, so the links are left unresolved if access to
 * the real path is not allowed.
 */
export function realPathOf(path: string): string {
  const real = followLinks(resolve(path));
  return mayUsePath(real) ? real : resolve(path);
}

function followLinks(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    // The path is missing, or its first use reports the error.
    const parent = dirname(path);
    return parent === path || !mayUsePath(parent) ? path : join(followLinks(parent), basename(path));
  }
}
