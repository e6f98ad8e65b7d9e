/** Replays the records of an old file, to get what its queue or store contained when the file was last written. */
import { firstReaching } from "../../protocol/core/collections/binary-search.ts";
import type { Source } from "../storage/files.ts";
import { type FileCondition, QueueFile } from "./queue-file.ts";
import {
  decodeRecords,
  type KeyPosition,
  type KeysStep,
  lastFormat,
  type OldAttribute,
  type OldEntry,
  type OldJob,
  type OldRecord,
  type OldState,
  type OldValue,
  type Span,
  type VoterList,
} from "./records.ts";

/** Reading pauses after this much of a file, which takes a few milliseconds. */
const stepBytes = 131_072;
/** The attribute whose version says up to which line a job's log was dropped. */
const logFloor = "logFloor";
const isLogLine = ({ name }: OldAttribute): boolean => name.startsWith("log:");

/** The list of a copy that has never had one. */
export const noVoters: VoterList = { lineage: "", since: 0, term: 0, index: 0, voters: [], copies: 0 };

/** A job with all that has become of it. */
export interface HeldJob {
  readonly record: OldJob;
  state: OldState | undefined;
  /** The named attributes, and then the lines of the log in their order. */
  attributes: OldAttribute[] | undefined;
  /** Orders jobs that are due together. Negative if the job was moved ahead of the waiting ones. */
  turn: number;
  /** A removal stands until a `reset` takes it back, even if the file ends before it was confirmed. */
  isRemoved: boolean;
}

interface Producer {
  readonly jobs: Map<number, HeldJob>;
  /** The first and last numbers of its finished jobs, as sorted ranges. */
  readonly done: [first: number, last: number][];
}

/** The content of one file. */
export class Contents {
  condition: FileCondition = "intact";
  network: string | undefined;
  /** How far the queue's clock was ahead of the machine's. */
  skewMs = 0;
  pause = { version: 0, isPaused: false };
  /** By name, including the deleted ones. */
  readonly entries: Map<string, OldEntry> = new Map();
  /** The keys and locks of a store, including those that have expired. */
  keys: Map<string, OldValue> = new Map();
  history: readonly Span[] = [];
  voters: VoterList = noVoters;
  /** Empty if the copy has none, or may have forgotten what it has acknowledged. */
  copyId = "";
  replicaCount = 0;
  /** Whether the copy was emptied because other replicas had its jobs, and has not been filled since. */
  isCleared = false;
  #horizon = -1;
  readonly #producers = new Map<string, Producer>();
  #turns = 0;
  #position: KeyPosition = { writer: "", version: 0 };
  #floor = 0;
  #transfer: { readonly isWhole: boolean; readonly keys: Map<string, OldValue> } | undefined;

  /**
   * Reads a file in steps, between which the caller lets other work run.
   *
   * @throws Error if the file can't be read, has a later format, or holds another queue
   */
  static *read(source: Source, name: string): Generator<void, Contents, void> {
    const file = new QueueFile(source);
    const { format, name: owner = name, network } = file.identity;
    if (format !== undefined && format > lastFormat)
      throw new Error(`it has format ${format}, and this release reads up to ${lastFormat}`);
    if (owner !== name) throw new Error(`it holds ${JSON.stringify(owner)}`);
    const contents = new Contents();
    const pages = file.pages();
    let page = pages.next();
    for (let bytes = 0; !page.done; page = pages.next()) {
      for (const record of decodeRecords(page.value, format)) contents.#apply(record);
      bytes += page.value.length;
      if (bytes < stepBytes) continue;
      bytes = 0;
      yield;
    }
    contents.network = network;
    contents.condition = page.value;
    contents.#transfer = undefined;
    if (page.value !== "damaged") return contents;
    contents.#markIncomplete();
    contents.copyId = "";
    return contents;
  }

  /** The highest version or fencing token that the store has heard of. */
  get highestVersion(): number {
    return Math.max(this.#position.version, this.#floor);
  }

  /** Whether the copy has ever had a job or a key. */
  get hasPast(): boolean {
    return this.#horizon >= 0 || (!this.isCleared && (this.#producers.size > 0 || this.#position.version > 0));
  }

  /** The queue's clock had reached this time, whatever the machine's clock says now. */
  get earliestNow(): number {
    return this.jobs().reduce((latest, { record }) => Math.max(latest, record.addedAt), this.#horizon + 1);
  }

  /** The jobs that have not been removed. */
  *jobs(): Generator<HeldJob, void, void> {
    for (const { jobs } of this.#producers.values()) for (const job of jobs.values()) if (!job.isRemoved) yield job;
  }

  #apply(record: OldRecord): void {
    switch (record.type) {
      case "job":
        return void this.#add(record);
      case "state":
      case "attribute":
      case "removal":
      case "reset":
        return void this.#change(record);
      case "done":
        return void this.#finish(this.#producerOf(record.producer), record.seq, record.last);
      case "forget":
        if (this.#producers.get(record.producer)?.jobs.size === 0) this.#producers.delete(record.producer);
        return;
      case "entry":
        return void this.#setEntry(record);
      case "pause":
        if ((record.version - this.pause.version || Number(record.isPaused) - Number(this.pause.isPaused)) > 0)
          this.pause = record;
        return;
      case "resetValues":
        this.pause = { version: 0, isPaused: false };
        return void this.entries.clear();
      case "clear":
        return void this.#clear();
      case "value":
      case "storedValue":
      case "stagedValue":
      case "keys":
        if (record.type === "keys") this.#stepKeys(record);
        else this.#setKey(record);
        this.isCleared &&= this.#position.version === 0;
        return;
      default:
        return void this.#note(record);
    }
  }

  /** Applies a record about the copy itself. */
  #note(record: OldRecord): void {
    const last = this.history.at(-1);
    if (record.type === "clock") this.skewMs = record.skewMs;
    else if (record.type === "history") this.history = record.spans;
    else if (record.type === "voters") this.voters = record.list;
    else if (record.type === "replicaCount") this.replicaCount = record.count;
    else if (record.type === "mark" && last?.term === record.term && record.position >= last.position) {
      const confirmed = Math.max(record.confirmed, last.confirmed);
      this.history = this.history.with(-1, { ...last, position: record.position, confirmed });
    } else if (record.type === "horizon") {
      // Every snapshot ends with a horizon, so from here on a cleared copy is whole again.
      this.#horizon = Math.max(this.#horizon, record.at);
      this.isCleared = false;
    } else if (record.type === "vote") {
      const { term, copyId } = record;
      const { voters } = this;
      // Release 0.7 has ignored the voters, so the list no longer says which copies have the confirmed changes.
      if (copyId === undefined && term > voters.term)
        this.voters = {
          ...voters,
          voters: [],
          mark: undefined,
          since: Math.max(term, voters.since + 1),
          term,
          index: voters.index + 1,
        };
      this.copyId = copyId ?? "";
    }
  }

  #producerOf(name: string): Producer {
    return this.#producers.getOrInsertComputed(name, () => ({ jobs: new Map(), done: [] }));
  }

  #add(record: OldJob): void {
    const { jobs, done } = this.#producerOf(record.producer);
    const range = done[firstReaching(done, ([, last]) => last >= record.seq)];
    if (jobs.has(record.seq) || (range !== undefined && range[0] <= record.seq)) return;
    jobs.set(record.seq, { record, state: undefined, attributes: undefined, turn: ++this.#turns, isRemoved: false });
    this.isCleared = false;
  }

  #change(record: Extract<OldRecord, { seq: number }>): void {
    const job = this.#producers.get(record.producer)?.jobs.get(record.seq);
    if (job === undefined || (job.isRemoved && record.type !== "reset")) return;
    if (record.type === "attribute") job.attributes = withAttribute(job.attributes ?? [], record);
    else if (record.type === "removal") job.isRemoved = true;
    else if (record.type === "reset")
      Object.assign(job, { state: undefined, attributes: undefined, turn: Math.abs(job.turn), isRemoved: false });
    else if (record.type === "state" && record.version >= (job.state?.version ?? 0)) {
      const placement = record.extension?.placement ?? "kept";
      if (placement !== "kept" && record.version !== job.state?.version)
        job.turn = ++this.#turns * (placement === "first" ? -1 : 1);
      job.state = record;
    }
  }

  #finish({ jobs, done }: Producer, first: number, last: number): void {
    const from = firstReaching(done, (range) => range[1] >= first - 1);
    const to = firstReaching(done, (range) => range[0] > last + 1);
    const touched = done.slice(from, to);
    done.splice(from, to - from, [
      Math.min(first, touched[0]?.[0] ?? first),
      Math.max(last, touched.at(-1)?.[1] ?? last),
    ]);
    if (last - first < jobs.size) for (let seq = first; seq <= last; seq++) jobs.delete(seq);
    else for (const seq of jobs.keys()) if (first <= seq && seq <= last) jobs.delete(seq);
  }

  #setEntry(entry: OldEntry): void {
    const old = this.entries.get(entry.name);
    const lead =
      old === undefined
        ? 1
        : entry.at - old.at ||
          entry.step - old.step ||
          (entry.term ?? 0) - (old.term ?? 0) ||
          entry.expiresAt - old.expiresAt;
    if (lead === 0 ? entry.value > old!.value : lead > 0) this.entries.set(entry.name, entry);
  }

  /** The numbers of the finished jobs stay, because they keep later records from bringing those jobs back. */
  #clear(): void {
    for (const [name, { jobs, done }] of this.#producers) {
      jobs.clear();
      if (done.length === 0) this.#producers.delete(name);
    }
    this.isCleared = true;
    this.keys = new Map();
    this.#transfer = undefined;
    this.#moveTo({ writer: "", version: 0 });
    this.#markIncomplete();
  }

  #markIncomplete(): void {
    this.#horizon = -1;
    this.history = [];
  }

  #setKey(record: OldValue): void {
    const { key, version, type } = record;
    if (type === "stagedValue") return void this.#transfer?.keys.set(key, record);
    if (type === "value" && !this.#advance({ writer: this.#position.writer, version })) return;
    // Damage may have destroyed the record that has the store's version.
    if (version > this.#position.version) this.#position = { writer: this.#position.writer, version };
    if (record.value === "") this.keys.delete(key);
    else this.keys.set(key, record);
  }

  /** A *transfer* makes a copy equal to another, by all keys or by the changes since a `base`. It applies at its end. */
  #stepKeys(record: KeysStep): void {
    const transfer = this.#transfer;
    if (record.step === "writer") this.#advance(record);
    else if (record.step === "floor") this.#floor = Math.max(this.#floor, record.version);
    else if (record.step === "begin") {
      const { base } = record;
      const { writer, version } = this.#position;
      const isUsable =
        base === undefined || (base.version === version && base.writer === writer && (writer !== "" || version === 0));
      this.#transfer = isUsable ? { isWhole: base === undefined, keys: new Map() } : undefined;
    } else if (record.step === "snapshot" || transfer !== undefined) this.#moveTo(record.lineage.positions.at(-1)!);
    if (record.step !== "end" || transfer === undefined) return;
    this.#transfer = undefined;
    if (transfer.isWhole) this.keys = transfer.keys;
    else
      for (const [key, change] of transfer.keys)
        if (change.value === "") this.keys.delete(key);
        else this.keys.set(key, change);
  }

  /** A write belongs to the copy as it is, so it shows that an unfinished transfer was given up. */
  #advance({ writer, version }: KeyPosition): boolean {
    if (version <= this.#position.version) return false;
    this.#position = { writer, version };
    this.#transfer = undefined;
    return true;
  }

  #moveTo(position: KeyPosition): void {
    this.#floor = this.highestVersion;
    this.#position = position;
  }
}

/** Of two values of one name, the higher version wins, and then the higher value. A line's version is its place. */
function withAttribute(all: OldAttribute[], record: OldAttribute): OldAttribute[] {
  const linesAt = firstReaching(all, isLogLine);
  const named = (name: string): number => all.slice(0, linesAt).findIndex((one) => one.name === name);
  const { name, version, value } = record;
  if (isLogLine(record)) {
    const isLater = (one: OldAttribute): boolean =>
      one.version === version ? one.name >= name : one.version > version;
    const place = firstReaching(all, (one) => isLogLine(one) && isLater(one));
    if (version > (all[named(logFloor)]?.version ?? 0) && all[place]?.name !== name) all.splice(place, 0, record);
    return all;
  }
  const place = named(name);
  const old = all[place];
  if (old !== undefined && (old.version === version ? old.value >= value : old.version > version)) return all;
  // A copy has no spare room, unlike an array that has grown.
  const next = old === undefined ? all.toSpliced(linesAt, 0, record) : all.with(place, record);
  return name === logFloor ? next.filter((one) => !isLogLine(one) || one.version > version) : next;
}
