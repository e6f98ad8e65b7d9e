/**
 * Turns the ID of a job into the key of its row. An ID is a producer's name and a number, which as a key would be long,
 * or need an index of its own. So each *block* of consecutive numbers gets a range of keys. Jobs are mostly added and
 * finished in the order of their numbers, and then touch few pages of the database.
 *
 * A block also remembers which of its numbers have ever been stored, so that importing a job again does not repeat it.
 */
import { checksumOf, DamageError } from "../../storage/damage.ts";
import type { JobKey } from "../model/records.ts";
import { mustMatch, type Statements } from "./tables.ts";

/** The numbers in a block. This is part of the stored format. */
export const blockSize = 4_096;
/** A queue keeps at most this many blocks without jobs, and none for longer than this. */
const idleMax = 10_000;
const idleMaxMs = 86_400_000;
/** The cache is emptied when it has this many blocks. */
const cachedMax = 4_096;

/** Some consecutive numbers of one producer in one queue. */
export interface Block {
  readonly id: number;
  readonly queue: number;
  readonly producer: string;
  /** Its first job has the number `1 + number * blockSize`. */
  readonly number: number;
  /** The jobs that are stored. */
  jobs: number;
  /** When its last job was deleted. Null while it has jobs. */
  idleAt: number | null;
  /** A bit for each number that has been stored. */
  readonly used: Uint8Array;
}

interface Row extends Omit<Block, "idleAt"> {
  readonly idle_at: number | null;
  readonly checksum: number;
}

/** The count of a queue's blocks without jobs. */
interface IdleCount {
  idleBlocks: number;
}

/** The number of the block that has a job's number. */
export const blockNumberOf = (seq: number): number => Math.floor((seq - 1) / blockSize);
const offsetOf = (seq: number): number => (seq - 1) % blockSize;
const nameOf = (queue: number, producer: string, number: number): string => `${queue} ${number} ${producer}`;

/** The key of a job's row. */
export const rowIdOf = (block: Block, seq: number): number => block.id * blockSize + offsetOf(seq);
/** The number of the job with this row. */
export const seqOf = (block: Block, id: number): number => block.number * blockSize + (id % blockSize) + 1;

/** Whether a job with this number has ever been stored. */
export function isUsed({ used }: Block, seq: number): boolean {
  const offset = offsetOf(seq);
  return (used[offset >> 3]! & (1 << (offset & 7))) !== 0;
}

/** Nearly all bitmaps are ones followed by zeros. So a row has the count of leading full bytes, and no trailing zeros. */
function packed(used: Uint8Array): Uint8Array {
  let [start, end] = [0, used.length];
  while (start < end && used[start] === 0xff) start++;
  while (end > start && used[end - 1] === 0) end--;
  return Buffer.concat([Uint8Array.of(start >> 8, start & 0xff), used.subarray(start, end)]);
}

function unpacked(bytes: Uint8Array): Uint8Array {
  const full = (bytes[0]! << 8) + bytes[1]!;
  const used = new Uint8Array(blockSize / 8).fill(0xff, 0, full);
  used.set(bytes.subarray(2), full);
  return used;
}

/** The blocks of all queues. They change with each job, so the changes are written when the database is committed. */
export class Blocks {
  readonly #statements: Statements;
  readonly #byId = new Map<number, Block>();
  readonly #byName = new Map<string, Block>();
  readonly #unsaved = new Set<Block>();
  /** Consecutive jobs mostly share their block. */
  #last: Block | undefined;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  /** The highest ID of any block. */
  get lastId(): number {
    return (this.#statements.lastBlock.get()!.id as number | null) ?? 0;
  }

  find(queue: number, { producer, seq }: JobKey): Block | undefined {
    if (!(seq >= 1)) return undefined;
    const number = blockNumberOf(seq);
    const last = this.#last;
    if (last?.number === number && last.queue === queue && last.producer === producer) return last;
    const cached = this.#byName.get(nameOf(queue, producer, number));
    const row = cached === undefined ? this.#statements.blockOf.get(queue, producer, number) : undefined;
    this.#last = cached ?? (row && this.#load(row));
    return this.#last;
  }

  /** Whether a queue has any block of this producer. */
  has(queue: number, producer: string): boolean {
    return this.#statements.blocksFrom.get(queue, producer, 0, 1)?.producer === producer;
  }

  /** The block of a stored job's row. */
  ofRow(id: number): Block {
    const blockId = Math.floor(id / blockSize);
    const cached = this.#byId.get(blockId);
    if (cached !== undefined) return cached;
    const row = this.#statements.block.get(blockId);
    if (row === undefined) throw new DamageError(`the block of the job in row ${id} is missing`);
    return this.#load(row);
  }

  /** A queue's blocks in the order of their jobs' IDs. @param onDamage - if defined, damaged ones are skipped */
  *from(queue: number, key: JobKey, onDamage?: (error: DamageError) => void): Iterable<Block> {
    for (let [producer, number] = [key.producer, blockNumberOf(key.seq)]; ;) {
      const rows = this.#statements.blocksFrom.all(queue, producer, number, 16) as unknown as Row[];
      for (const row of rows) {
        const block = unlessDamaged(() => this.#load(row), onDamage);
        if (block !== undefined) yield block;
      }
      if (rows.length < 16) return;
      [producer, number] = [rows.at(-1)!.producer, rows.at(-1)!.number + 1];
    }
  }

  /** Counts a new job. @returns the key of its row */
  add(queue: number, key: JobKey, count: IdleCount, now: number): number {
    const block = this.find(queue, key) ?? this.#create(queue, key, count, now);
    const offset = offsetOf(key.seq);
    block.used[offset >> 3]! |= 1 << (offset & 7);
    if (block.jobs++ === 0) count.idleBlocks--;
    block.idleAt = null;
    this.#unsaved.add(block);
    return rowIdOf(block, key.seq);
  }

  /** Counts a deleted job. */
  remove(id: number, count: IdleCount, now: number): void {
    const block = this.ofRow(id);
    this.#unsaved.add(block);
    if (--block.jobs > 0) return;
    block.idleAt = now;
    count.idleBlocks++;
  }

  dropAll(queue: number): void {
    this.save();
    this.reload();
    this.#statements.dropBlocks.run(queue);
  }

  save(): void {
    for (const block of this.#unsaved) this.#write(block);
    this.#unsaved.clear();
  }

  reload(): void {
    this.#unsaved.clear();
    this.#byId.clear();
    this.#byName.clear();
    this.#last = undefined;
  }

  /** Only new blocks make the table grow, so old ones expire here, and need no timer. */
  #create(queue: number, { producer, seq }: JobKey, count: IdleCount, now: number): Block {
    if (!Number.isSafeInteger(seq) || seq < 1) throw new RangeError(`a job has the number ${seq}`);
    this.save();
    for (const row of count.idleBlocks === 0 ? [] : this.#statements.idleBlocks.all(queue, 2)) {
      const block = this.#load(row);
      if (count.idleBlocks < idleMax && now - block.idleAt! < idleMaxMs) break;
      this.#statements.dropBlock.run(block.id);
      this.#byId.delete(block.id);
      this.#byName.delete(nameOf(queue, block.producer, block.number));
      count.idleBlocks--;
    }
    const used = new Uint8Array(blockSize / 8);
    const block = { id: this.lastId + 1, queue, producer, number: blockNumberOf(seq), jobs: 0, idleAt: now, used };
    count.idleBlocks++;
    this.#write(block);
    this.#last = this.#cache(block);
    return block;
  }

  #write({ id, queue, producer, number, jobs, idleAt, used }: Block): void {
    const columns = [id, queue, producer, number, jobs, idleAt, packed(used)] as const;
    this.#statements.putBlock.run(...columns, checksumOf(...columns));
  }

  #load(row: object): Block {
    const { id, queue, producer, number, jobs, idle_at: idleAt, used, checksum } = row as Row;
    mustMatch("a block of jobs", checksum, id, queue, producer, number, jobs, idleAt, used);
    return this.#byId.get(id) ?? this.#cache({ id, queue, producer, number, jobs, idleAt, used: unpacked(used) });
  }

  #cache(block: Block): Block {
    if (this.#byId.size >= cachedMax + this.#unsaved.size) {
      this.#last = undefined;
      for (const one of this.#byId.values()) {
        if (this.#unsaved.has(one)) continue;
        this.#byId.delete(one.id);
        this.#byName.delete(nameOf(one.queue, one.producer, one.number));
      }
    }
    this.#byId.set(block.id, block);
    this.#byName.set(nameOf(block.queue, block.producer, block.number), block);
    return block;
  }
}

/** Reads something. With `onDamage`, a damaged row is reported to it, and gives undefined instead of an error. */
export function unlessDamaged<Value>(read: () => Value, onDamage?: (error: DamageError) => void): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (onDamage === undefined || !(error instanceof DamageError)) throw error;
    onDamage(error);
    return undefined;
  }
}
