/** Reads what is left of a damaged log. Unlike a start, it goes on after a bad record, with the next good one. */
import type { Entry, Members } from "../raft/types.ts";
import { DamageError } from "./damage.ts";
import { type Source, segmentName, segmentsAmong } from "./files.ts";
import { decodeEntry, type Header, type LogState, readHeader, recordAt, scanSegment } from "./log-format.ts";
import type { Remains } from "./types.ts";

/** The intact records of a log. */
export interface LogRemains {
  /** Values may be missing or outdated, unless it {@link isWhole}. */
  readonly state: Partial<LogState>;
  /** Whether no record is known to be lost. */
  readonly isWhole: boolean;
  /** The latest members that any record names. */
  readonly members: Members | undefined;
  /** The highest index of an entry, or of the base. */
  readonly lastIndex: number;
  /** Also returns entries before the base, if their segment is still there. */
  entryAt(index: number): Entry | undefined;
}

/** @param databaseId - the ID of the log as the database has it, for the case that no header is left */
export function readLogRemains(files: Remains, databaseId: number | undefined): LogRemains {
  const numbers = segmentsAmong(files.list());
  const headers = numbers.map((number) => withSegment(files, number, headerIn));
  const id = headers.findLast((header) => header !== undefined)?.state.id ?? databaseId;
  const places = new Map<number, { segment: number; offset: number; bytes: number; members: Members | undefined }>();
  let state: Partial<LogState> = {};
  let isWhole = numbers.length > 0 && !headers.includes(undefined);
  let lastIndex = 0;
  const endAt = (index: number): void => {
    if (index < lastIndex) for (const known of places.keys()) if (known > index) places.delete(known);
    lastIndex = index;
  };

  for (const [at, segment] of numbers.entries()) {
    const header = headers[at];
    if (id === undefined || (header !== undefined && header.state.id !== id)) continue;
    if (header !== undefined) {
      state = header.state;
      endAt(header.lastIndex);
    }
    // What a fenced holder has written after its successor had read the segment was never confirmed.
    const sealedBytes = headers.findLast((later) => later?.previous?.number === segment)?.previous?.bytes;
    const bytes = withSegment(files, segment, (file) => file.read(0, sealedBytes ?? file.size)) ?? Buffer.alloc(0);
    const hasGaps = scanSegment(bytes, id, {
      onChange({ lastIndex: index, ...change }) {
        state = { ...state, ...change };
        if (index !== undefined) endAt(index);
      },
      onEntry({ index, offset, recordBytes, members }) {
        endAt(index);
        places.set(index, { segment, offset, bytes: recordBytes, members });
      },
    });
    isWhole &&= !hasGaps;
  }

  const changed = [...places].filter(([index, { members }]) => members && index > (state.base?.index ?? 0));
  return {
    state,
    isWhole,
    members: changed.sort(([one], [other]) => one - other).at(-1)?.[1].members ?? state.base?.members,
    lastIndex: Math.max(lastIndex, state.base?.index ?? 0),
    entryAt(index) {
      const place = places.get(index);
      const bytes = place && withSegment(files, place.segment, (file) => file.read(place.offset, place.bytes));
      const record = bytes && recordAt(bytes, 0, id!);
      return record && decodeEntry(record);
    },
  };
}

function headerIn(file: Source): Header | undefined {
  try {
    return readHeader(file, "the log");
  } catch (error) {
    if (error instanceof DamageError) return undefined;
    throw error;
  }
}

function withSegment<Result>(files: Remains, number: number, use: (file: Source) => Result): Result | undefined {
  const file = files.open(segmentName(number));
  try {
    return file && use(file);
  } finally {
    file?.close();
  }
}
