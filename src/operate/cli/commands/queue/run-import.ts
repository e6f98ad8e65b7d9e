/** `hearsay queue import`: adds the jobs and entries of an export. Repeating it adds only what is missing. */
import { createHash } from "node:crypto";
import { type ImportCounts, type Item, Transfer, withProducers } from "../../../../durable/queue/internal.ts";
import type { Queue } from "../../../../durable/queue/types.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { databaseCheck } from "./export-database.ts";
import type { Header } from "./export-format.ts";
import { peekExport } from "./export-peek.ts";
import { ExportReader } from "./export-reader.ts";
import { bytesOf, importInput, otherNetworkNote, unnamedDirectory } from "./import-input.ts";
import { withObserverQueue } from "./observer-queue.ts";
import { withProgressReports } from "./progress.ts";

/** The flags of `hearsay queue import`. `newIds` lets it restore jobs that the queue has already finished. */
export interface ImportCommandOptions extends ObserverOptions {
  readonly newIds?: boolean;
  readonly allowIncomplete?: boolean;
}

/** Adds the jobs of an export from a file or from stdin. Resolves with the exit code. */
export async function runImport(
  name: string,
  given: string | undefined,
  options: ImportCommandOptions,
): Promise<number> {
  const { newIds = false, allowIncomplete = false } = options;
  const { source, input, isFile } = await importInput(given, "queue");
  const newDirectory = await unnamedDirectory(options);
  // An input that is no export must not leave a directory or a queue behind, so its header is read before the join.
  const peeked = await peekExport(input, source);
  const network = newDirectory === undefined ? undefined : peeked.header.network;
  const work = async (_queue: Queue, output: Output, peer: Peer): Promise<number> => {
    if (newDirectory !== undefined) output.note(otherNetworkNote);
    const transfer = await withProgress(output, "waiting for the queue", Transfer.begin(peer, name, options.timeout));
    const rules = { source, jobMaxBytes: transfer.jobMaxBytes, allowIncomplete };
    const checkDatabase = await databaseCheck(peer, name, peeked.header.queue, options.timeout);
    // Jobs may run as soon as they are added, so a file is validated in full first. A pipe is not, as it can be read
    // only once.
    const total = isFile ? await check(new ExportReader(rules), source, output, checkDatabase) : undefined;
    const reader = new ExportReader(rules);
    async function* items(): AsyncIterable<Item> {
      for await (const item of reader.read(peeked.bytes)) {
        checkDatabase(item);
        yield newIds ? withProducers(item, (producer) => newProducer(producer, reader.header!)) : item;
      }
    }
    const { imported } = transfer;
    const progress = (): string =>
      `imported ${imported.added + imported.present + imported.finished + imported.duplicates + imported.dropped}${total === undefined ? "" : ` of ${total}`} jobs`;
    try {
      await withProgressReports(output, progress, transfer.write(items()));
    } catch (error) {
      if (reader.counts.jobs > 0)
        output.warning(
          `the import stopped after adding ${counted(imported.added, "job")}. It is safe to repeat, and then adds only the rest`,
        );
      throw error;
    }
    summarize(name, imported, newIds, output);
    if (reader.header!.queue !== name)
      output.warning(
        `this is an export of the queue ${JSON.stringify(reader.header!.queue)}, whose workers don't get the jobs of ${JSON.stringify(name)}. Unless you are renaming it, import it under its own name`,
      );
    if ((reader.header!.network ?? peer.network) !== peer.network)
      output.note(`The export is from the network ${reader.header!.network}, and the jobs are now in ${peer.network}`);
    if (reader.header!.isPaused && !transfer.status.isPaused)
      output.note(`${reader.header!.queue} was paused when it was exported, but ${name} is not paused`);
    output.jsonLine({ name, ...imported });
    return exitFine;
  };
  return withObserverQueue(name, network === undefined ? options : { ...options, network }, work, "import");
}

function summarize(name: string, counts: ImportCounts, hasNewIds: boolean, output: Output): void {
  const { added, present, finished, duplicates, dropped, entries } = counts;
  output.note(`Imported ${counted(added, "job")} into ${name}${present === 0 ? "" : `; it already had ${present}`}`);
  if (entries > 0) output.note(`Restored ${entries} of its settings, schedules and other entries`);
  if (finished > 0) {
    const hint = hasNewIds ? "" : ". To add them again, pass --new-ids";
    output.warning(`skipped ${counted(finished, "job")} that this queue has already completed or removed${hint}`);
  }
  if (duplicates > 0)
    output.warning(`skipped ${counted(duplicates, "job")} whose key or schedule already has another job`);
  if (dropped > 0) output.warning(`skipped ${counted(dropped, "completed job")}, because the queue is full`);
}

/** Validates a whole file without importing it. Resolves with its number of jobs. */
async function check(
  reader: ExportReader,
  file: string,
  output: Output,
  checkItem: (item: Item) => void,
): Promise<number> {
  const readAll = async (): Promise<void> => {
    for await (const item of reader.read(bytesOf(file))) checkItem(item);
  };
  await withProgressReports(output, () => `checked ${counted(reader.counts.jobs, "job")}`, readAll());
  return reader.counts.jobs;
}

/**
 * A job's producer for `--new-ids`. It depends only on the export, so that a repeated import still adds no job twice.
 * Its first two parts stay, because they name the process that added the job.
 */
function newProducer(producer: string, { queue, exportedAt }: Header): string {
  const hash = createHash("sha256").update(`${exportedAt} ${producer} ${queue}`).digest("hex");
  return `${producer.split("-", 2).join("-").slice(0, 51)}-${hash.slice(0, 12)}`;
}
