/**
 * Lets a command read a replica's files that are in no data directory, such as those that were set aside. It reads a
 * private copy, because even opening them would change them.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { copyToDirectory } from "../../../../durable/engine/rescue/new-directory.ts";
import { asideFolder } from "../../../../durable/storage/files.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { fileTrouble } from "../../../../peer/storage/file-trouble.ts";
import { exitInterrupted } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import type { Observation } from "../../observer.ts";
import type { VisitorContacts } from "../../options/contacts.ts";
import { withProgress } from "../../terminal/output.ts";

/** Whether a replica has set this folder aside. */
export function isSetAside(folder: string): boolean {
  return basename(dirname(resolve(folder))) === asideFolder;
}

/** Resolves with the result of `visit`, which gets the contacts of the copy. */
export async function withCopyOf<Result>(
  folder: string,
  { options, output, shutdown, unfinished }: Observation,
  visit: (contacts: VisitorContacts) => Promise<Result>,
): Promise<Result> {
  const dataDir = mkdtempSync(join(tmpdir(), "hearsay-"));
  const stop = new AbortController();
  void shutdown.requested.then(() => stop.abort(new Failure(unfinished, exitInterrupted)));
  try {
    const copying = copyToDirectory(folder, dataDir, options.network, stop.signal).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code === undefined) throw error;
        throw new HearsayError("storage", `cannot copy ${folder} to ${dataDir}: ${fileTrouble(error)}`, {
          cause: error,
        });
      },
    );
    const { network, loss } = await withProgress(output, `reading ${folder}`, copying);
    if (loss.rows + loss.entries + loss.orphans.length > 0)
      output.warning(`${folder} is damaged, so jobs and keys may be missing or outdated`);
    return await visit({ seeds: [], peers: [], dataDir, network });
  } finally {
    rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 });
  }
}
