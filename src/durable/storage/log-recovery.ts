/** Reads the log that earlier holders have left, and makes it durable. */
import { DamageError } from "./damage.ts";
import { type Files, type ReadableFile, segmentName, segmentsAmong } from "./files.ts";
import {
  damageAt,
  type EntryRecord,
  type Extent,
  type Header,
  type LogState,
  readHeader,
  readSegment,
} from "./log-format.ts";

/** What a log's files contain. */
export interface RecoveredLog {
  readonly state: LogState;
  /** The entries that follow the base. */
  readonly entries: readonly (readonly [segment: number, record: EntryRecord])[];
  /** The oldest is first. */
  readonly segments: readonly Extent[];
}

/** What reading a log needs of a disk. */
type LogFiles = Pick<Files, "path" | "list" | "open">;

/** Names a file in messages. */
export function pathOf(files: LogFiles, name: string): string {
  return files.path === "" ? name : `${files.path}/${name}`;
}

/** @returns nothing if there is no log. @throws DamageError */
export function recoverLog(files: LogFiles): RecoveredLog | undefined {
  const headers = readHeaders(files);
  const [oldest] = headers;
  if (oldest === undefined) return undefined;
  let { state } = oldest;
  const segments: Extent[] = [];
  // The entries before `firstIndex` were in segments that have been deleted.
  let firstIndex = oldest.lastIndex + 1;
  const entries: [number, EntryRecord][] = [];
  const endAt = (lastIndex: number): void => {
    const kept = lastIndex + 1 - firstIndex;
    if (kept >= 0 && kept <= entries.length) entries.length = kept;
    else [entries.length, firstIndex] = [0, lastIndex + 1];
  };

  for (const [position, header] of headers.entries()) {
    const { number } = header;
    const sealedBytes = headers[position + 1]?.previous?.bytes;
    state = header.state;
    endAt(header.lastIndex);
    withSegment(files, number, (file, path) => {
      const bytes = file.read(0, sealedBytes ?? file.size);
      const { syncedBytes, wholeBytes } = readSegment(bytes, state.id, path, {
        onChange({ lastIndex, ...change }) {
          state = { ...state, ...change };
          if (lastIndex !== undefined) endAt(lastIndex);
        },
        onEntry(record) {
          endAt(record.index - 1);
          entries.push([number, record]);
        },
      });
      // After `kill -9` or a failed sync, what was just read may be in the page cache only.
      if (sealedBytes === undefined) file.syncAgain(bytes.subarray(syncedBytes, wholeBytes), syncedBytes);
      else if (wholeBytes !== sealedBytes) throw damageAt(path, wholeBytes);
      segments.push({ number, bytes: wholeBytes });
    });
  }

  const compacted = state.base.index + 1 - firstIndex;
  if (compacted < 0) {
    const path = pathOf(files, segmentName((oldest.previous ?? oldest).number));
    throw new DamageError(`${path} is missing, and with it the entries before ${firstIndex}`);
  }
  return { state, entries: entries.slice(compacted), segments };
}

/** The headers of the newest segment and of those that it continues, as far as they exist. The oldest is first. */
function readHeaders(files: LogFiles): Header[] {
  const headers: Header[] = [];
  for (let number = segmentsAmong(files.list()).at(-1); number !== undefined;) {
    const header = withSegment(files, number, readHeader);
    if (header === undefined) break;
    if (header.number !== number || header.state.id !== (headers[0] ?? header).state.id)
      throw new DamageError(`${pathOf(files, segmentName(number))} does not belong to the other files of the log`);
    headers.push(header);
    number = header.previous?.number;
  }
  return headers.reverse();
}

/** A segment may go missing at any time, because a fenced holder may still delete what it had compacted. */
function withSegment<Result>(
  files: LogFiles,
  number: number,
  use: (file: ReadableFile, path: string) => Result,
): Result | undefined {
  const file = files.open(segmentName(number));
  try {
    return file && use(file, pathOf(files, segmentName(number)));
  } finally {
    file?.close();
  }
}
