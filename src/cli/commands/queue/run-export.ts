/** `hearsay queue export`: writes a queue in the format of `export-format.ts`, one page at a time. */
import { type FileHandle, open, rename, stat } from "node:fs/promises";
import { HearsayError } from "../../../api/errors.js";
import type { Peer } from "../../../api/peer.js";
import { counted } from "../../../observe/format.js";
import { isJob, type MissingJobs, storedJobsOf, Transfer } from "../../../queue/internal.js";
import type { Queue } from "../../../queue/types.js";
import { lostMajorityText } from "../../../queue-admin/voters.js";
import { removeDrafts, targetOf, writeWhole } from "../../../storage/whole-file.js";
import { exitFine, exitUnwritable } from "../../exit-codes.js";
import { Failure } from "../../failure.js";
import type { ObserverOptions } from "../../observer.js";
import { type Output, withProgress } from "../../terminal/output.js";
import { makeOutputPrivate } from "../../terminal/private-output.js";
import { headerLine, itemLines, trailerLine } from "./export-format.js";
import { gapRemedy, gapText } from "./gap-text.js";
import { withObserverQueue } from "./observer-queue.js";
import { withProgressReports } from "./progress.js";

/** The flags of `hearsay queue export`. */
export interface ExportCommandOptions extends ObserverOptions {
  readonly allowIncomplete?: boolean;
}

/** Writes all jobs and entries to a file or to stdout. Resolves with the exit code. */
export function runExport(name: string, given: string | undefined, options: ExportCommandOptions): Promise<number> {
  const file = given === "-" ? undefined : given;
  const work = async (_queue: Queue, output: Output, peer: Peer): Promise<number> => {
    if (file === undefined) makeOutputPrivate(output);
    const transfer = await withProgress(output, "waiting for the queue", Transfer.begin(peer, name, options.timeout));
    const { isPaused, missingCopies } = transfer.status;
    const lostMajority = lostMajorityText(transfer.status, peer);
    if (lostMajority !== undefined && !options.allowIncomplete)
      throw new HearsayError("storage", `the export may be outdated, so it needs --allow-incomplete: ${lostMajority}`);
    if (lostMajority !== undefined) output.warning(`the export may be outdated: ${lostMajority}`);
    const total = storedJobsOf(transfer.status) + transfer.status.completedJobs;
    const isUnconfirmed = options.allowIncomplete === true && missingCopies > 0;
    const onGap = lostMajority ? undefined : gapHandler(name, transfer.status.leader === peer.id, options, output);
    let jobs = 0;
    let attributes = 0;
    let entries = 0;
    async function* lines(): AsyncIterable<string> {
      // The header is written together with the first page, so that a refused export prints nothing.
      let header = headerLine({ queue: name, exportedAt: Date.now(), isPaused, network: peer.network });
      for await (const page of transfer.read(onGap, isUnconfirmed)) {
        yield header + page.map(itemLines).join("");
        header = "";
        const wholeJobs = page.filter(isJob);
        jobs += wholeJobs.length;
        entries += page.length - wholeJobs.length;
        for (const job of wholeJobs) attributes += job.attributes?.length ?? 0;
      }
      yield trailerLine({ jobs, attributes, entries });
    }
    const writing = file === undefined ? print(lines(), output) : save(lines(), file);
    await withProgressReports(output, () => `exported ${jobs} of about ${counted(total, "job")}`, writing);
    output.note(`Exported ${counted(jobs, "job")} of ${name}${file === undefined ? "" : ` to ${file}`}`);
    if (file !== undefined) output.jsonLine({ name, file, jobs });
    return exitFine;
  };
  return withObserverQueue(name, options, work, "export");
}

/**
 * Refuses an incomplete export, which could replace a good backup. If an application is running the queue without its
 * other replicas, this only warns: they may have been replaced for good, and backups must keep working.
 *
 * @param readsFiles - whether this command has opened the queue's file itself
 */
function gapHandler(
  name: string,
  readsFiles: boolean,
  options: ExportCommandOptions,
  output: Output,
): (gap: MissingJobs) => void {
  let hasWarned = false;
  return (gap) => {
    const text = gapText(name, gap);
    if (!options.allowIncomplete && (readsFiles || gap.cause === "handed-over"))
      throw new HearsayError(
        "storage",
        `${text}. For a complete export, ${gapRemedy}. If they are lost, pass --allow-incomplete`,
      );
    if (!hasWarned) output.warning(`${text}. For a complete export, ${gapRemedy}`);
    hasWarned = true;
  };
}

async function print(lines: AsyncIterable<string>, output: Output): Promise<void> {
  for await (const text of lines) {
    output.data(text);
    await output.waitForDrain();
  }
  await output.flush();
}

/** A failed export must not destroy the previous backup, so the file gets its name only when it is complete. */
async function save(lines: AsyncIterable<string>, file: string): Promise<void> {
  const write = async (handle: FileHandle): Promise<void> => {
    for await (const text of lines) await handle.writeFile(text);
  };
  try {
    // Write directly to a pipe or a device, because a rename would replace it.
    if ((await stat(file).catch(() => undefined))?.isFile() === false) {
      const handle = await open(file, "w");
      return await write(handle).finally(() => handle.close());
    }
    const target = targetOf(file);
    await removeDrafts(target);
    await writeWhole(target, write, (draft) => rename(draft, target));
  } catch (error) {
    if (!("syscall" in Object(error))) throw error;
    throw new Failure(`cannot write ${file}: ${(error as Error).message.split(",")[0]}`, exitUnwritable, error);
  }
}
