/** `hearsay keys export` and `import`, in the format of `export-format.ts`. */

import { checkStoreName, Restoration, readBackup, type StoreClient } from "../../../../durable/keys/internal.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { Output } from "../../terminal/output.ts";
import { beginExport, type ExportCommandOptions, writeExport } from "../queue/export-output.ts";
import { importInput, otherNetworkNote, unnamedDirectory } from "../queue/import-input.ts";
import { withProgressReports } from "../queue/progress.ts";
import { headerLine, KeysReader, keyLine, trailerLine } from "./export-format.ts";
import { withObserverStore } from "./observer-store.ts";

/** The flags of `hearsay keys import`. */
export interface ImportOptions extends ObserverOptions {
  readonly overwrite?: boolean;
  readonly allowIncomplete?: boolean;
}

/** Writes all keys to a file or to stdout. Resolves with the exit code. */
export function runExport(name: string, given: string | undefined, options: ExportCommandOptions): Promise<number> {
  const file = given === "-" ? undefined : given;
  const work = async (store: StoreClient, output: Output, peer: Peer): Promise<number> => {
    const { transfer, ...terms } = await beginExport(peer, store.queue.name, options, output);
    let count = 0;
    async function* lines(): AsyncIterable<string> {
      for await (const { keys, ...point } of readBackup(store, { ...terms, waitMs: options.timeout })) {
        const header = count === 0 ? headerLine({ store: name, ...point, network: peer.network }) : "";
        count += keys.length;
        yield header + keys.map(keyLine).join("");
      }
      yield trailerLine(count);
    }
    const progress = (): string => `exported ${count} of about ${counted(transfer.status.keys!, "key")}`;
    await withProgressReports(output, progress, writeExport(lines(), file, output));
    output.note(`Exported ${counted(count, "key")} of ${name}${file === undefined ? "" : ` to ${file}`}`);
    if (file !== undefined) output.jsonLine({ name, file, keys: count });
    return exitFine;
  };
  return withObserverStore(name, options, work, "export");
}

/** Writes the keys of an export from a file or from stdin. Resolves with the exit code. */
export async function runImport(name: string, given: string | undefined, options: ImportOptions): Promise<number> {
  const { overwrite: overwrites = false, allowIncomplete = false, timeout: waitMs } = options;
  checkStoreName(name);
  const { source, input } = await importInput(given, "keys");
  const newDirectory = await unnamedDirectory(options);
  // A store fits into memory. So even a pipe is read to its end first, and a bad line changes nothing.
  const reader = new KeysReader({ source, allowIncomplete });
  const reading = Array.fromAsync(reader.read(input));
  const keys = await withProgressReports(new Output(options), () => `checked ${reader.content}`, reading);
  const header = reader.header!;
  const work = async (store: StoreClient, output: Output): Promise<number> => {
    if (newDirectory !== undefined) output.note(otherNetworkNote);
    const restoration = new Restoration(store, { waitMs, overwrites });
    const { counts } = restoration;
    const progress = (): string =>
      `imported ${counts.written + counts.present + counts.differing + counts.expired} of ${reader.content}`;
    try {
      await withProgressReports(output, progress, restoration.write(header, keys));
    } catch (error) {
      if (counts.written > 0)
        output.warning(`the import stopped after writing ${counted(counts.written, "key")}. It is safe to repeat`);
      throw error;
    }
    summarize(name, counts, output);
    if (header.store !== name) output.note(`The export is from the store ${header.store}`);
    output.jsonLine({ name, ...counts });
    return exitFine;
  };
  const network = newDirectory === undefined ? undefined : header.network;
  return withObserverStore(name, network === undefined ? options : { ...options, network }, work, "import");
}

function summarize(
  name: string,
  { written, present, differing, expired }: Restoration["counts"],
  output: Output,
): void {
  output.note(`Imported ${counted(written, "key")} into ${name}${present === 0 ? "" : `; it already had ${present}`}`);
  if (expired > 0) output.note(`Skipped ${counted(expired, "expired key")}`);
  if (differing > 0)
    output.warning(
      `skipped ${counted(differing, "key")} for which the store has another value. To replace those values, pass --overwrite`,
    );
}
