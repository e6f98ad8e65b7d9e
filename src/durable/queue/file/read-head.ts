/** Learns a file's marker, format, queue and network: from its start, or from the rest if that is damaged. */
import { latestFormat } from "../model/records.ts";
import { decodePage } from "../protocol/codec.ts";
import { type FileBytes, pieceBytes } from "./file-bytes.ts";
import {
  at,
  bodyAt,
  endOfBlock,
  type FileIdentity,
  formatOf,
  hasAt,
  headBytes,
  identityInStamp,
  markerAt,
  networkOf,
  preambleBytes,
  queueNameOf,
} from "./format.ts";
import { isIntactBlock, nextBlock, readPages } from "./read-pages.ts";

/** What is needed to read a file, and to decide whether it may be used. */
export interface FileHead extends FileIdentity {
  /** Undefined if no block can be trusted. */
  readonly marker: Uint8Array | undefined;
  readonly isIntact: boolean;
}

/** When searching for the marker, only blocks up to this size are considered as the start of a {@link Run}. */
const searchedMaxBytes = pieceBytes / 2;

/** Reads a file's marker and identity. If the file is intact, only its first bytes are needed. */
export async function readHead(file: FileBytes): Promise<FileHead> {
  const head = await file.read(0, headBytes);
  let [format, name, network] = [formatOf(head), queueNameOf(head), networkOf(head)];
  const secondAt = endOfBlock(head, preambleBytes);
  const first = markerAt(head, preambleBytes);
  const isRepeated = hasAt(head, secondAt, first);
  if (format !== undefined && format > latestFormat)
    return { format, name, network, marker: undefined, isIntact: true };
  if (format !== undefined && name !== undefined && isRepeated && (await isIntactBlock(file, secondAt)))
    return { format, name, network, marker: first, isIntact: true };

  // No checksum covers a marker, so the first one counts only if another block has it too.
  const isConfirmed = looksRandom(first) && (await nextBlock(file, preambleBytes + 1, first)) !== undefined;
  const marker = isConfirmed ? first : await recoverMarker(file);
  let stamp = undefined as FileIdentity | undefined;
  await readPages(file, marker, (page) => {
    stamp ??= identityInStamp(page);
  });
  format ??= stamp?.format ?? (await formatByRecords(file, marker));
  name ??= stamp?.name;
  network ??= stamp?.network;
  return { format, name, network, marker, isIntact: false };
}

/**
 * Infers a file's format from its records. Release 0.7 writes no stamps, but unlike older releases, it ends its
 * snapshots with a `vote` record, and its commits with a `mark`.
 */
async function formatByRecords(file: FileBytes, marker: Uint8Array | undefined): Promise<number | undefined> {
  let format: number | undefined;
  await readPages(file, marker, (page) => {
    if (format === undefined && decodePage(page).some(({ type }) => type === "vote" || type === "mark")) format = 3;
  });
  return format;
}

/**
 * Rejects zeros and other fill patterns, which would match everywhere. Fewer than one real marker in a million fails
 * this test.
 */
function looksRandom(marker: Uint8Array): boolean {
  return new Set(marker).size > marker.length / 2;
}

/** Consecutive intact blocks with one marker. */
interface Run {
  readonly marker: Uint8Array;
  readonly end: number;
  readonly hasStamp: boolean;
  /** Whether a block follows that extends past the end of the file. */
  readonly isTorn: boolean;
}

/**
 * Finds the marker of a file whose start is destroyed. The first thing that looks like a block may be part of a
 * payload, such as a queue file that was attached to a job. But a payload lies within a real block, so the search finds
 * it only where that block is damaged, and only real blocks continue to the end of the file.
 *
 * If the end of the file is damaged too, the last blocks found may also be part of a payload. A marker is then accepted
 * only if no different marker was found.
 */
async function recoverMarker(file: FileBytes): Promise<Uint8Array | undefined> {
  const runs: Run[] = [];
  for (let start = await nextRun(file, preambleBytes); start !== undefined;) {
    const run = await followRun(file, start);
    const isAttachedFile = formatOf(await file.read(start - preambleBytes, preambleBytes)) !== undefined;
    if (!isAttachedFile) runs.push(run);
    start = await nextRun(file, Math.max(run.end, start + 1));
  }
  const last = runs.at(-1);
  if (last === undefined) return undefined;
  const rivals = runs.filter(({ marker }) => !hasAt(marker, 0, last.marker));
  const isProven =
    last.end === file.size
      ? !rivals.some(({ isTorn }) => isTorn)
      : rivals.length === 0 && (last.isTorn || runs.some(({ hasStamp }) => hasStamp));
  return isProven ? last.marker : undefined;
}

/**
 * Finds the offset of the next run. Computing a checksum at each offset would take too long, so a candidate block is
 * checked only if it ends the file, or is followed by the same marker.
 */
async function nextRun(file: FileBytes, from: number): Promise<number | undefined> {
  for (let start = from; start < file.size; start += searchedMaxBytes) {
    const piece = await file.read(start, 2 * searchedMaxBytes + at.body);
    for (let offset = 0; offset < searchedMaxBytes && offset + at.body <= piece.length; offset++) {
      const end = endOfBlock(piece, offset);
      if (end - offset > searchedMaxBytes || piece.readUInt32BE(offset) === 0) continue;
      const isLast = start + end === file.size;
      if (!isLast && piece[end] !== piece[offset]) continue;
      const marker = markerAt(piece, offset);
      if ((isLast || hasAt(piece, end, marker)) && looksRandom(marker) && bodyAt(piece, offset)) return start + offset;
    }
  }
  return undefined;
}

async function followRun(file: FileBytes, start: number): Promise<Run> {
  const marker = markerAt(await file.read(start, at.body), 0);
  let hasStamp = false;
  for (let end = start; ;) {
    const piece = await file.read(end, headBytes);
    const length = endOfBlock(piece, 0);
    const body = bodyAt(piece, 0);
    const isMarked = end < file.size && hasAt(piece, 0, marker.subarray(0, piece.length));
    if (!isMarked || (body === undefined && !(await isIntactBlock(file, end))))
      return { marker, end, hasStamp, isTorn: isMarked && end + length > file.size };
    hasStamp ||= body !== undefined && identityInStamp(body) !== undefined;
    end += length;
  }
}
