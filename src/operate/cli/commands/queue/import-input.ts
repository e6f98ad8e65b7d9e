/** What the imports of queues and stores share: where the export comes from, and the network of a new data directory. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { readVariable } from "../../../../peer/net/platform/read-variable.ts";
import { isDataDirectory } from "../../../../peer/storage/data-directory/layout.ts";
import { type Failure, usageFailure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { readContacts } from "../../options/contacts.ts";
import { CopiedFiles } from "./copied-files.ts";

/** The export that a user has named. */
export interface ImportInput {
  /** Its name in errors. */
  readonly source: string;
  readonly input: AsyncIterable<Uint8Array>;
  /** Whether it can be read again. */
  readonly isFile: boolean;
}

/** @param given - a file, or `-` or undefined for standard input */
export async function importInput(given: string | undefined, command: "queue" | "keys"): Promise<ImportInput> {
  if (given === undefined && process.stdin.isTTY)
    throw usageFailure(`name the file of an export, or pipe one in; see hearsay ${command} import --help`);
  if (given === undefined || given === "-") return { source: "standard input", input: process.stdin, isFile: false };
  const stats = await stat(given).catch((error) => Promise.reject(unreadable(given, error)));
  return { source: given, input: bytesOf(given), isFile: stats.isFile() };
}

/** Follows the note that a directory of {@link unnamedDirectory} was created. */
export const otherNetworkNote = "If your application names another network, import into a new directory with --network";

/**
 * The data directory, if the import creates it and nothing says which network it belongs to. Such a directory gets the
 * network named in the export, because `export` reads that name from its own directory, so the user may never have
 * typed it.
 */
export async function unnamedDirectory(options: ObserverOptions): Promise<string | undefined> {
  const { dataDir, seeds, peers } = await readContacts(options);
  const isNamed = options.network !== undefined || Boolean(readVariable("HEARSAY_NETWORK")?.trim());
  if (dataDir === undefined || isNamed || seeds.length + peers.length > 0) return undefined;
  return isDataDirectory(dataDir) || new CopiedFiles(dataDir).queues().length > 0 ? undefined : dataDir;
}

/** Reads a file. An error is a usage failure. */
export async function* bytesOf(file: string): AsyncIterable<Uint8Array> {
  try {
    yield* createReadStream(file);
  } catch (error) {
    throw unreadable(file, error);
  }
}

function unreadable(file: string, error: unknown): Failure {
  return usageFailure(`cannot read ${file}: ${(error as Error).message.split(",")[0]}`);
}
