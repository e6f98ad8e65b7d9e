/** `hearsay restore`: makes a data directory from the file of `hearsay backup`. */
import { type BackupPart, BadBackupError, decodeBackup } from "../../../../durable/engine/rescue/backup-file.ts";
import { restoreDirectory } from "../../../../durable/engine/rescue/new-directory.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { readVariable } from "../../../../peer/net/platform/read-variable.ts";
import { exitFine, exitInterrupted } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import { hasAddresses, readContacts } from "../../options/contacts.ts";
import type { OutputOptions } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { bytesOf } from "../queue/import-input.ts";
import { withProgressReports } from "../queue/progress.ts";
import { progressText, summaryOf } from "./summary.ts";

/** The flags of `hearsay restore`. */
export interface RestoreOptions extends OutputOptions {
  readonly dataDir?: string;
  readonly copies?: number;
}

/** Resolves with the exit code. */
export async function runRestore(file: string, options: RestoreOptions): Promise<number> {
  const { dataDir, ...addresses } = await readContacts(options);
  if (dataDir === undefined) throw usageFailure("name the directory with --data-dir, or the variable HEARSAY_DATA_DIR");
  const { output, shutdown } = takeTerminal(options);
  const stopped = shutdown.requested.then(() => {
    throw new Failure("stopped before the restore was complete, so the directory has no data", exitInterrupted);
  });
  const copies = options.copies ?? (hasAddresses(addresses) ? undefined : 1);
  try {
    const backup = await Promise.race([decodeBackup(file === "-" ? process.stdin : bytesOf(file)), stopped]);
    const { head } = backup;
    let bytes = 0;
    async function* parts(): AsyncIterable<BackupPart> {
      const all = backup.parts[Symbol.asyncIterator]();
      const read = (): Promise<IteratorResult<BackupPart>> => Promise.race([stopped, all.next()]);
      for (let next = await read(); !next.done; next = await read()) {
        bytes += next.value.bytes.length;
        yield next.value;
      }
    }
    const warn = (message: string): void => output.warning(message);
    const restoring = restoreDirectory(dataDir, { head, parts: parts() }, { copies, warn });
    await withProgressReports(output, () => progressText("restored", bytes, head), restoring);
    const { fields, text } = summaryOf(head);
    output.note(`Restored ${text} into ${dataDir}, as of ${new Date(head.savedAt).toISOString()}`);
    if (copies === 1) output.note("It keeps one copy until another machine joins it");
    const named = readVariable("HEARSAY_NETWORK")?.trim();
    if (named && named !== head.network)
      warn(`the directory belongs to the backup's network ${JSON.stringify(head.network)}, and not to HEARSAY_NETWORK`);
    output.jsonLine({ file, dataDir, ...fields });
    return exitFine;
  } catch (error) {
    if (error instanceof HearsayError) output.jsonLine({ error: error.code, message: error.message });
    if (error instanceof BadBackupError)
      throw usageFailure(`${file === "-" ? "standard input" : file} ${error.message}`);
    throw error;
  }
}
