/** `hearsay backup`: saves a deployment in one file. */
import { openBackup } from "../../../../durable/engine/rescue/backup.ts";
import { encodeBackup } from "../../../../durable/engine/rescue/backup-file.ts";
import { hasReplicaFiles } from "../../../../durable/engine/rescue/new-directory.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitAlone, exitFine } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import { type ContactOptions, readContacts } from "../../options/contacts.ts";
import { withProgress } from "../../terminal/output.ts";
import { CopiedFiles } from "../queue/copied-files.ts";
import { type ExportCommandOptions, saveFile } from "../queue/export-output.ts";
import { withProgressReports } from "../queue/progress.ts";
import { withQueueObserver } from "../queue/queue-observer.ts";
import { progressText, summaryOf } from "./summary.ts";

/** Resolves with the exit code. */
export function runBackup(file: string, { service, ...options }: ExportCommandOptions): Promise<number> {
  if (file === "-") throw usageFailure("name a file: a backup is not text. For a pipe, name /dev/stdout");
  const use = { access: "read", unfinished: "stopped before the backup was complete" } as const;
  return withQueueObserver(options, use, async (peer, output) => {
    try {
      const terms = { service, allowsIncomplete: options.allowIncomplete === true, waitMs: options.timeout };
      await using backup = await withProgress(output, "waiting for the leader", openBackup(peer, terms));
      const { head, isConfirmed, mapValues } = backup;
      if (!isConfirmed)
        output.warning(
          "the backup may be outdated: the voters that are out of reach, or an unfinished upgrade, may have more",
        );
      let bytes = 0;
      async function* content(): AsyncIterable<Uint8Array> {
        for await (const chunk of encodeBackup(head, backup.parts)) {
          bytes += chunk.length;
          yield chunk;
        }
      }
      await withProgressReports(output, () => progressText("saved", bytes, head), saveFile(content(), file));
      const { fields, text } = summaryOf(head);
      output.note(`Saved ${text}, and ${counted(mapValues, "value")} of maps, in ${file}`);
      output.jsonLine({ file, bytes, ...fields, mapValues });
      return exitFine;
    } catch (error) {
      if (!(error instanceof HearsayError) || error.code === "closed") throw error;
      const isMissing = error.code === "no-responder";
      const message = (isMissing && service === undefined && (await earlierFilesText(options))) || error.message;
      output.jsonLine({ error: error.code, message });
      throw isMissing ? new Failure(message, exitAlone, error) : error;
    }
  });
}

/** An operator who makes a backup before the upgrade must not be told that the directory has no queues. */
async function earlierFilesText(options: ContactOptions): Promise<string | undefined> {
  const { dataDir } = await readContacts(options);
  if (dataDir === undefined || hasReplicaFiles(dataDir) || new CopiedFiles(dataDir).queues().length === 0)
    return undefined;
  return `${dataDir} has the files of an earlier release, which a backup can't read. Until it is upgraded, use hearsay queue export and hearsay keys export`;
}
