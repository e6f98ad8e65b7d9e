/**
 * Raft's log, with the term, the vote and the label, as one stream of records in numbered segments.
 *
 * No byte is ever changed: an entry replaces those from its index on, and compaction deletes whole segments. Each
 * holder begins a segment of its own, whose header says where the previous one ends. So whatever a fenced holder
 * still writes is never read.
 */
import type { Base, Configuration, Entry, RaftStorage, ReplicaId } from "../raft/types.ts";
import { mustHold } from "./damage.ts";
import { type Files, ignoreFailure, type Source, segmentName, segmentsAmong, type WritableFile } from "./files.ts";
import {
  type Change,
  damageAt,
  decodeEntry,
  type Extent,
  encodeChange,
  encodeEntry,
  encodeHeader,
  encodeMark,
  type LogState,
  recordAt,
} from "./log-format.ts";
import { pathOf, type RecoveredLog } from "./log-recovery.ts";

/** The newest entries stay in memory, because they are about to be sent and applied. Older ones are read again. */
const cacheMaxBytes = 4 * 2 ** 20;

/** What the objects of a cached entry cost. */
const cachedEntryBytes = 200;

const emptyBase: Base = { index: 0, term: 0, members: { voters: [], learners: [] } };

/** An entry's place in the files. */
interface Slot {
  readonly term: number;
  readonly segment: number;
  readonly offset: number;
  readonly recordBytes: number;
  readonly dataBytes: number;
  cached: Entry | undefined;
}

/** The log of one holder. After a failed write or sync, nobody knows what the file has, so all later ones fail too. */
export class Log implements RaftStorage {
  /** How many bytes have been added since the log was opened. */
  addedBytes = 0;
  readonly #files: Files;
  #state: LogState;
  /** The entries that follow the base, and those of them that have members. */
  #slots: Slot[] = [];
  #configurations: Configuration[] = [];
  /** The last `#cachedCount` entries are cached. */
  #cachedCount = 0;
  #cachedBytes = 0;
  #reader: { readonly segment: number; readonly file: Source } | undefined;

  /** The segment that is being written. All earlier ones are synced. */
  #segment: number;
  /** The segments that make up the log, with that one. The oldest is first. */
  #segments: number[];
  #file: WritableFile | undefined;
  #unwritten: Buffer[] = [];
  /**
   * Offsets in that segment: its end with the unwritten records, the end of the last change that needs a sync, and the
   * end of what is synced.
   */
  #size = 0;
  #changedSize = 0;
  #syncedSize = 0;

  #waiting: ((error?: Error) => void)[] = [];
  #isSyncing = false;
  #failure: Error | undefined;

  /** Continues a log in a new segment, or begins one. */
  constructor(files: Files, recovered: RecoveredLog | undefined) {
    this.#files = files;
    this.#state = recovered?.state ?? {
      id: files.newId(),
      database: null,
      firstBaseIndex: 0,
      label: null,
      term: 0,
      vote: null,
      base: emptyBase,
    };
    for (const [segment, { index, term, members, offset, recordBytes, dataBytes }] of recovered?.entries ?? []) {
      this.#slots.push({ term, segment, offset, recordBytes, dataBytes, cached: undefined });
      if (members !== undefined) this.#configurations.push({ index, members });
    }
    const segments = recovered?.segments ?? [];
    this.#segment = segments.at(-1)?.number ?? 0;
    try {
      const moved = this.#takeSmallSegments();
      const previous = segments.find(({ number }) => number === this.#slots.at(-1)?.segment) ?? null;
      this.#segments = segments.map(({ number }) => number).filter((number) => number <= (previous?.number ?? 0));
      this.#beginSegment(previous, moved);
    } finally {
      this.#closeReader();
    }
  }

  get state(): LogState {
    return this.#state;
  }

  /** The number of the segment that is being written. */
  get segment(): number {
    return this.#segment;
  }

  get term(): number {
    return this.#state.term;
  }

  get vote(): ReplicaId | undefined {
    return this.#state.vote ?? undefined;
  }

  get base(): Base {
    return this.#state.base;
  }

  get lastIndex(): number {
    return this.base.index + this.#slots.length;
  }

  termAt(index: number): number | undefined {
    return index === this.base.index ? this.base.term : this.#slotAt(index)?.term;
  }

  configurationAt(index: number): Configuration {
    const { base } = this;
    return this.#configurations.findLast((each) => each.index <= index) ?? { index: base.index, members: base.members };
  }

  read(after: number, maxBytes: number): Entry[] {
    if (after < this.base.index) throw new RangeError(`entry ${after + 1} has been compacted`);
    const entries: Entry[] = [];
    for (let at = after - this.base.index, bytes = 0; at < this.#slots.length; at++) {
      const slot = this.#slots[at]!;
      bytes += slot.dataBytes;
      if (bytes > maxBytes && entries.length > 0) break;
      entries.push(slot.cached ?? this.#load(slot));
    }
    return entries;
  }

  saveVote(term: number, vote: ReplicaId | undefined): void {
    this.change({ term, vote: vote ?? null });
  }

  append(after: number, entries: readonly Entry[]): void {
    this.#mustHave(after);
    if (after < this.lastIndex) {
      if (entries.length === 0) this.#add(encodeChange({ lastIndex: after }, this.#state.id));
      this.#dropAfter(after);
    }
    for (const [position, entry] of entries.entries()) {
      const index = after + 1 + position;
      const record = encodeEntry(index, entry, position < entries.length - 1, this.#state.id);
      // The cache refers to the record, because the caller's data may be part of a large buffer, or be used again.
      const cached = decodeEntry(record);
      const [segment, offset, dataBytes] = [this.#segment, this.#size, entry.data?.length ?? 0];
      this.#add(record);
      this.#slots.push({ term: entry.term, segment, offset, recordBytes: record.length, dataBytes, cached });
      if (cached.members !== undefined) this.#configurations.push({ index, members: cached.members });
      this.#cachedCount++;
      this.#cachedBytes += dataBytes + cachedEntryBytes;
    }
    while (this.#cachedBytes > cacheMaxBytes) this.#uncache(this.#slots.at(-this.#cachedCount)!);
  }

  compact(index: number): void {
    if (index <= this.base.index) return;
    this.#mustHave(index);
    const count = index - this.base.index;
    const base = { index, term: this.termAt(index)!, members: this.configurationAt(index).members };
    const keepsSegments = (this.#slots[count]?.segment ?? this.#segment) === this.#segments[0];
    this.change({ base }, keepsSegments);
    for (const slot of this.#slots.splice(0, count)) this.#uncache(slot);
    this.#configurations = this.#configurations.filter((each) => each.index > index);
    if (keepsSegments) return;
    // Without the new base, the deleted segments would be missed after a crash.
    this.syncNow();
    this.removeUnneededSegments();
  }

  /**
   * Records new values for some of the state.
   *
   * @param isLazy - whether a crash may undo the change. It then causes no sync, for which a follower's next reply would
   *   wait, and becomes durable with the next change that needs one
   */
  change(change: Change, isLazy = false): void {
    const changedSize = this.#changedSize;
    this.#add(encodeChange(change, this.#state.id));
    if (isLazy) this.#changedSize = changedSize;
    const { lastIndex: _, ...values } = change;
    this.#state = { ...this.#state, ...values };
  }

  /** Switches to another database, durably. With a base, the same step drops all entries. */
  switchDatabase(database: number, base?: Base): void {
    this.#guard(() => {
      const previous = this.#seal();
      if (base !== undefined) this.#dropAfter(this.base.index);
      this.#state = { ...this.#state, database, ...(base && { base, firstBaseIndex: 0 }) };
      this.#beginSegment(previous);
    });
  }

  /** Deletes the segments that have no entry after the base, which must be durable. */
  removeUnneededSegments(): void {
    this.#segments = this.#segments.filter((number) => number >= this.#firstNeededSegment);
    const unneeded = segmentsAmong(this.#files.list()).filter((number) => !this.#segments.includes(number));
    mustHold(this.#files);
    this.#closeReader();
    for (const number of unneeded) this.#files.remove(segmentName(number));
  }

  write(): void {
    this.#guard(() => {
      this.#flush();
      if (this.#size >= this.#files.segmentBytes) this.#beginSegment(this.#seal());
    });
  }

  /** Whether the entries up to an index are durable. */
  isSynced(index: number): boolean {
    const slot = this.#slotAt(index);
    return slot === undefined || slot.segment < this.#segment || slot.offset < this.#syncedSize;
  }

  syncNow(): void {
    this.write();
    this.#guard(() => {
      if (this.#changedSize > this.#syncedSize) this.#file!.syncNow();
      this.#confirm(this.#segment, this.#size);
    });
  }

  /** One sync runs at a time, and the next one serves all who have asked meanwhile. */
  sync(done: (error?: Error) => void): void {
    this.#waiting.push(done);
    this.#serveWaiting();
  }

  /** Never throws. */
  close(): void {
    this.#failure ??= new Error("the storage is closed");
    ignoreFailure(() => this.#closeReader());
    ignoreFailure(() => this.#file?.close());
    this.#file = undefined;
  }

  get #firstNeededSegment(): number {
    return this.#slots[0]?.segment ?? this.#segment;
  }

  #slotAt(index: number): Slot | undefined {
    return index > this.base.index ? this.#slots[index - this.base.index - 1] : undefined;
  }

  #mustHave(index: number): void {
    if (this.termAt(index) === undefined)
      throw new RangeError(`the log reaches from index ${this.base.index} to ${this.lastIndex}, and not to ${index}`);
  }

  #dropAfter(index: number): void {
    for (const slot of this.#slots.splice(index - this.base.index)) this.#uncache(slot);
    this.#configurations = this.#configurations.filter((each) => each.index <= index);
  }

  #uncache(slot: Slot): void {
    if (slot.cached === undefined) return;
    slot.cached = undefined;
    this.#cachedCount--;
    this.#cachedBytes -= slot.dataBytes + cachedEntryBytes;
  }

  #load({ segment, offset, recordBytes }: Slot): Entry {
    this.#guard(() => this.#flush());
    const name = segmentName(segment);
    if (this.#reader?.segment !== segment) {
      this.#closeReader();
      const file = this.#files.open(name);
      this.#reader = file && { segment, file };
    }
    const record = this.#reader && recordAt(this.#reader.file.read(offset, recordBytes), 0, this.#state.id);
    if (record !== undefined) return decodeEntry(record);
    // A successor may have deleted the segment.
    mustHold(this.#files);
    throw damageAt(pathOf(this.#files, name), offset);
  }

  #closeReader(): void {
    const reader = this.#reader;
    this.#reader = undefined;
    reader?.file.close();
  }

  #add(record: Buffer): void {
    this.#unwritten.push(record);
    this.#size += record.length;
    this.#changedSize = this.#size;
    this.addedBytes += record.length;
  }

  #flush(): void {
    const records = this.#unwritten;
    if (records.length === 0) return;
    this.#unwritten = [];
    this.#file!.append(records.length === 1 ? records[0]! : Buffer.concat(records));
  }

  /** Makes the whole segment durable, as the next one's header will claim. */
  #seal(): Extent {
    this.#flush();
    if (this.#size > this.#syncedSize) this.#file!.syncNow();
    return { number: this.#segment, bytes: this.#size };
  }

  /**
   * A command that runs every minute would leave thousands of tiny segments, one for each start. So a new holder moves
   * the entries of the last segments to its own, if they are small. @returns those entries, which it has dropped
   */
  #takeSmallSegments(): Entry[] {
    const slots = this.#slots;
    let kept = slots.length;
    for (let at = kept - 1, bytes = 0; at >= 0; at--) {
      bytes += slots[at]!.recordBytes;
      if (bytes > this.#files.segmentBytes / 64) break;
      if (slots[at - 1]?.segment !== slots[at]!.segment) kept = at;
    }
    const entries = this.read(this.base.index + kept, Number.POSITIVE_INFINITY);
    this.#dropAfter(this.base.index + kept);
    return entries;
  }

  #beginSegment(sealed: Extent | null, entries: readonly Entry[] = []): void {
    const number = ++this.#segment;
    const previous = this.#slots.length === 0 ? null : sealed;
    this.#segments.push(number);
    this.#size = 0;
    this.#add(encodeHeader({ number, state: this.#state, lastIndex: this.lastIndex, previous }));
    this.append(this.lastIndex, entries);
    this.#addMark(this.#size);
    const old = this.#file;
    this.#file = this.#files.create(segmentName(number), Buffer.concat(this.#unwritten.splice(0)));
    old?.close();
  }

  #addMark(syncedSize: number): void {
    const mark = encodeMark(this.#size, syncedSize, this.#state.id);
    this.#unwritten.push(mark);
    this.#size += mark.length;
    this.#syncedSize = syncedSize;
  }

  /**
   * Ends a sync. If the files are still held, any successor will read all that was synced. Only then may a mark say so,
   * because a successor that is reading would take it as proof that it has missed something.
   */
  #confirm(segment: number, size: number): void {
    mustHold(this.#files);
    if (segment !== this.#segment || size <= this.#syncedSize || this.#changedSize <= this.#syncedSize) return;
    this.#addMark(size);
    this.#flush();
  }

  /** This is a loop, because a sync may end at once, and its callbacks may ask for the next one. */
  #serveWaiting(): void {
    while (!this.#isSyncing && this.#waiting.length > 0) {
      const callbacks = this.#waiting;
      this.#waiting = [];
      this.#isSyncing = true;
      let hasReturned = false;
      this.#syncOnce(() => {
        try {
          const failure = this.#failure;
          for (const done of callbacks) done(failure);
        } finally {
          this.#isSyncing = false;
        }
        if (hasReturned) this.#serveWaiting();
      });
      hasReturned = true;
    }
  }

  /** A failure is left in `#failure`. */
  #syncOnce(done: () => void): void {
    ignoreFailure(() => this.write());
    const [segment, size] = [this.#segment, this.#size];
    const end = (error?: Error): void => {
      this.#failure ??= error;
      ignoreFailure(() => this.#guard(() => this.#confirm(segment, size)));
      done();
    };
    if (this.#failure === undefined && this.#changedSize > this.#syncedSize) this.#file!.sync(end);
    else end();
  }

  #guard(step: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      step();
    } catch (error) {
      this.#failure = error as Error;
      throw error;
    }
  }
}
