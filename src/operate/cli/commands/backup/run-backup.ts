/** `hearsay backup`: saves a deployment in one file. */
import { openBackup } from "../../../../durable/engine/rescue/backup.ts";
import { encodeBackup } from "../../../../durable/engine/rescue/backup-file.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitAlone, exitFine } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import { withProgress } from "../../terminal/output.ts";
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
      output.jsonLine({ error: error.code, message: error.message });
      throw error.code === "no-responder" ? new Failure(error.message, exitAlone, error) : error;
    }
  });
}
