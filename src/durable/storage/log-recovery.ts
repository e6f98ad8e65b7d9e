/** Reads the log that earlier holders have left, and makes it durable. */
import { DamageError } from "./damage.ts";
import { type Files, segmentName, segmentsAmong } from "./files.ts";
import { damageAt, type EntryRecord, type Header, type LogState, readHeader, readSegment } from "./log-format.ts";

/** What a log's files contain. */
export interface RecoveredLog {
  readonly state: LogState;
  /** The entries that follow the base. */
  readonly entries: readonly (readonly [segment: number, record: EntryRecord])[];
  /** The number of the newest segment, and how many of its bytes count. */
  readonly segment: number;
  readonly segmentBytes: number;
}

/** Names a file in messages. */
export function pathOf(files: Files, name: string): string {
  return files.path === "" ? name : `${files.path}/${name}`;
}

/** @returns nothing if there is no log. @throws DamageError */
export function recoverLog(files: Files): RecoveredLog | undefined {
  const headers = readHeaders(files);
  if (headers.length === 0) return undefined;
  let { state } = headers[0]!;
  let segmentBytes = 0;
  // The entries before `firstIndex` were in segments that have been deleted.
  let firstIndex = headers[0]!.lastIndex + 1;
  const entries: [number, EntryRecord][] = [];
  const endAt = (lastIndex: number): void => {
    const kept = lastIndex + 1 - firstIndex;
    if (kept >= 0 && kept <= entries.length) entries.length = kept;
    else [entries.length, firstIndex] = [0, lastIndex + 1];
  };

  for (const [position, header] of headers.entries()) {
    const path = pathOf(files, segmentName(header.number));
    const expectedBytes = headers[position + 1]?.previousBytes ?? undefined;
    const bytes = readDurably(files, header.number, expectedBytes);
    state = header.state;
    endAt(header.lastIndex);
    // A fenced holder may still delete what it had compacted.
    if (bytes === undefined) continue;
    segmentBytes = readSegment(bytes, state.id, path, {
      onChange({ lastIndex, ...change }) {
        state = { ...state, ...change };
        if (lastIndex !== undefined) endAt(lastIndex);
      },
      onEntry(record) {
        endAt(record.index - 1);
        entries.push([header.number, record]);
      },
    });
    if (expectedBytes !== undefined && segmentBytes !== expectedBytes) throw damageAt(path, segmentBytes);
  }

  const compacted = state.base.index + 1 - firstIndex;
  if (compacted < 0) {
    const path = pathOf(files, segmentName(headers[0]!.number - 1));
    throw new DamageError(`${path} is missing, and with it the entries before ${firstIndex}`);
  }
  return { state, entries: entries.slice(compacted), segment: headers.at(-1)!.number, segmentBytes };
}

/** The headers of the newest segment and of those that it continues, as far as they exist. The oldest is first. */
function readHeaders(files: Files): Header[] {
  const headers: Header[] = [];
  const newest = segmentsAmong(files.list()).at(-1) ?? 0;
  for (let number = newest; number > 0 && headers.at(-1)?.previousBytes !== null; number--) {
    const path = pathOf(files, segmentName(number));
    const file = files.open(segmentName(number));
    if (file === undefined) break;
    try {
      const header = readHeader(file, path);
      if (header.number !== number || header.state.id !== (headers[0] ?? header).state.id)
        throw new DamageError(`${path} does not belong to the other files of the log`);
      headers.push(header);
    } finally {
      file.close();
    }
  }
  return headers.reverse();
}

/** @param sealedBytes - how much the next segment says was synced. Undefined for the newest segment */
function readDurably(files: Files, number: number, sealedBytes: number | undefined): Buffer | undefined {
  const file = files.open(segmentName(number));
  if (file === undefined) return undefined;
  try {
    const bytes = file.read(0, sealedBytes ?? file.size);
    // After `kill -9`, what was just read may be in the page cache only.
    if (sealedBytes === undefined) file.syncNow();
    return bytes;
  } finally {
    file.close();
  }
}
