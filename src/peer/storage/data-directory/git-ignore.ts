/**
 * Keeps the secret, the jobs and the keys out of Git. Build tools that scan a project follow the same file, and Turbopack crashes
 * on a socket that is not ignored.
 */
import { readFileSync } from "node:fs";
import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";

const draft = `.dd${"[0-9a-f]".repeat(10)}`;

const heading = "# The files of Hearsay's data directory.";

/** The directory may also have the application's files, such as `mail.queue.ts`, so no pattern is wider than needed. */
export const gitIgnore: string = `${heading}
/.gitignore
/hearsay.json
/hearsay.copies
/hearsay.obliterated
/hearsay.db
/hearsay.db-*
/hearsay.[0-9]*.db
/hearsay.[0-9]*.db-*
/hearsay.[0-9]*.raft
/hearsay.*.holder
/hearsay.*.draft*
/hearsay.reserve
/hearsay.aside/
/hearsay.stored
/hearsay.old/
/hearsay.lock/
/hearsay.lock.*/
/secret
/holder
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

/** The groups of patterns that the first releases did not write. */
const laterGroups = [
  /^\/\*\.keys/,
  /^\/hearsay\.(?:.*(?:db|raft|holder|draft)|reserve|aside)/,
  /^\/(?:hearsay\.(?:stored|old|lock)|holder$)/,
];

/**
 * Adds the patterns for stores, for the log and the database, and for format 2 to a `.gitignore` that Hearsay wrote before it had
 * those. The application's own file, and any lines that a user has added, stay as they are.
 */
export async function updateGitIgnore(path: string): Promise<void> {
  const text = await readFile(path, "utf8").catch(() => "");
  if (!text.startsWith(heading)) return;
  const missing = laterGroups.filter((group) => !text.split(/\r?\n/).some((line) => group.test(line)));
  const patterns = gitIgnore.split("\n").filter((line) => missing.some((group) => group.test(line)));
  if (patterns.length === 0) return;
  await appendFile(path, `${text.endsWith("\n") ? "" : "\n"}${patterns.join("\n")}\n`);
}

/** Whether a directory has a `.gitignore` of the application's that does not cover the secret. */
export function hasOtherGitIgnore(directory: string): boolean {
  try {
    return !/^\/?(?:\*+|secret)\s*$/m.test(readFileSync(join(directory, ".gitignore"), "utf8"));
  } catch {
    return false;
  }
}
