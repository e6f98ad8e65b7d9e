/**
 * Decides what a holder writes again when its data directory was deleted.
 *
 * A file that is open outlives its name, so the holder keeps all files of its log and database open. A copy of them is
 * what a crash would have left, with all that was acknowledged. The replica can therefore continue under the same ID.
 */
import { type Source, segmentName, segmentsAmong } from "./files.ts";
import { type Header, readHeader } from "./log-format.ts";

/** The files that a holder has open, and the directory in which they should be. */
export interface KeptFiles {
  readonly names: readonly string[];
  /** The segments and databases that the directory has now. */
  readonly present: readonly string[];
  /** Whether the directory still has the very file that is open under this name. */
  isInPlace(name: string): boolean;
  openKept(name: string): Source | undefined;
  openPresent(name: string): Source | undefined;
}

/** SQLite deletes its WAL when it closes, and needs none. */
const isWal = (name: string): boolean => name.endsWith("-wal");

/** Whether the directory lacks one of the files. */
export function lacksFiles({ names, isInPlace }: Pick<KeptFiles, "names" | "isInPlace">): boolean {
  return names.some((name) => !isWal(name) && !isInPlace(name));
}

/**
 * The files to write, in order. The database comes first, and then the log from its newest segment on. So a crash
 * leaves files that are found damaged, and never a log that seems whole and has lost its end.
 *
 * @returns `hasStrangers` if other files must be set aside first, such as those of a process that has found the
 *   directory empty. No names if nothing is missing, or if a successor has continued the log
 */
export function planRewrite(files: KeptFiles): { readonly names: string[]; readonly hasStrangers: boolean } {
  const { names, present, isInPlace } = files;
  const own = newestHeader(names, files.openKept);
  const found = newestHeader(present, files.openPresent);
  const hasSuccessor = own !== undefined && found?.state.id === own.state.id && found.number > own.number;
  if (!lacksFiles(files) || hasSuccessor) return { names: [], hasStrangers: false };
  const hasStrangers = present.some((name) => !isInPlace(name));
  const segments = segmentsAmong(names).reverse().map(segmentName);
  const ordered = [...names.filter((name) => !segments.includes(name)).sort(), ...segments];
  return { names: ordered.filter((name) => hasStrangers || !isInPlace(name)), hasStrangers };
}

function newestHeader(names: readonly string[], open: (name: string) => Source | undefined): Header | undefined {
  const number = segmentsAmong(names).at(-1);
  const file = number === undefined ? undefined : open(segmentName(number));
  try {
    return file && readHeader(file, "");
  } catch {
    // No successor has written a segment that can't be read.
    return undefined;
  } finally {
    file?.close();
  }
}
