/**
 * Keeps the secret and the jobs out of Git. Build tools that scan a project follow the same file, and Turbopack crashes
 * on a socket that is not ignored.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const draft = `.dd${"[0-9a-f]".repeat(10)}`;

/** The directory may also have the application's files, such as `mail.queue.ts`, so no pattern is wider than needed. */
export const gitIgnore: string = `# The files of Hearsay's data directory.
/.gitignore
/hearsay.json
/hearsay.copies
/hearsay.obliterated
/secret
/holder/
/holder.${"[0-9a-f]".repeat(16)}/
/processes/
/*.queue
/*.queue.lock
/*.queue.damaged*
/*.queue.replaced*
/*.queue.restored*
/*.queue.stale
/*.keys
/*.keys.lock
/*.keys.damaged*
/*.keys.replaced*
/*.keys.restored*
/*.keys.stale
/*.keys.superseded*
/*${draft}
`;

/** Whether a directory has a `.gitignore` of the application's that does not cover the secret. */
export function hasOtherGitIgnore(directory: string): boolean {
  try {
    return !/^\/?(?:\*+|secret)\s*$/m.test(readFileSync(join(directory, ".gitignore"), "utf8"));
  } catch {
    return false;
  }
}
