/** Decides which files of the stored maps to merge. */

/** This many files are merged, however small they are. It bounds the files that a start reads. */
const filesMax = 8;
/** Fewer files are merged if that may free this many bytes. */
const wasteMaxBytes = 1_048_576;
/** A file of this size is as cheap to rewrite as a smaller one. */
const smallBytes = 65_536;

/**
 * Size-tiered compaction: a file takes part once the smaller ones together have reached its size. So a large map is
 * rewritten only when as many bytes have been added, and the number of files grows with the logarithm of the total.
 *
 * @param sizes - the bytes of each file
 * @returns no names if no merge is due
 */
export function filesToMerge(sizes: ReadonlyMap<string, number>): string[] {
  const files = [...sizes].sort(([, one], [, other]) => one - other);
  let [count, wasteBytes, smallerBytes] = [0, 0, 0];
  for (const [index, [, bytes]] of files.entries()) {
    if (bytes <= smallerBytes + smallBytes) [count, wasteBytes] = [index + 1, smallerBytes];
    smallerBytes += bytes;
  }
  return count >= filesMax || wasteBytes >= wasteMaxBytes ? files.slice(0, count).map(([name]) => name) : [];
}
