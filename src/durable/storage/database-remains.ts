/**
 * Reads what is left of a damaged database. SQLite ends a query at the first bad page, and refuses the whole file if its
 * header or schema is bad. So this reads the pages itself, as https://sqlite.org/fileformat2.html describes them, and
 * loses only the rows of those that are damaged. It can't tell whether a row is right: that is what their checksums are for.
 */
import { databaseName, databasesAmong, type Source } from "./files.ts";
import { pageBytes } from "./replica-storage.ts";
import type { Remains, Sql } from "./types.ts";

type Value = null | number | bigint | string | Uint8Array;

const pageKinds = { indexInterior: 2, tableInterior: 5, indexLeaf: 10, tableLeaf: 13 } as const;
/** What the pointer map says of a page. */
const uses = { free: 2, child: 5 } as const;
/** A page of the pointer map is followed by those that it describes, with five bytes each. */
const pagesPerMap = Math.floor(pageBytes / 5) + 1;
const fileHeaderBytes = 100;
const walHeaderBytes = 32;
const frameHeaderBytes = 24;
/** The sizes of the integers of a record, by their serial type. */
const integerBytes = [0, 1, 2, 3, 4, 6, 8];

/** The pages of a database, with those of its WAL. */
export class DatabaseRemains implements Disposable {
  readonly #file: Source | undefined;
  readonly #wal: Source | undefined;
  /** By the number of a page, the offset of its newest committed version. */
  readonly #inWal = new Map<number, number>();
  #pages: number;
  /** By the number of a page, its children as the pointer map has them. That saves them if their parent is damaged. */
  readonly #children = new Map<number, number[]>();
  /** A free page may still have old rows with good checksums, which a damaged pointer must not bring back. */
  readonly #free = new Set<number>();

  /** @param number - that of the database which the log names. Default: the newest */
  constructor(files: Remains, number?: number | null) {
    const numbers = databasesAmong(files.list());
    const name = databaseName(numbers.find((one) => one === number) ?? numbers.at(-1) ?? 1);
    this.#file = files.open(name);
    this.#wal = this.#file && files.open(`${name}-wal`);
    this.#pages = Math.floor((this.#file?.size ?? 0) / pageBytes);
    if (this.#wal !== undefined) this.#readWal(this.#wal);
    for (let map = 2; map <= this.#pages; map += pagesPerMap) {
      const bytes = this.#page(map);
      for (let at = 0, page = map + 1; at + 5 <= bytes.length && page <= this.#pages; at += 5, page++) {
        if (bytes[at] === uses.free) this.#free.add(page);
        if (bytes[at] === uses.child) this.#children.getOrInsert(bytes.readUInt32BE(at + 1), []).push(page);
      }
    }
  }

  /** The `user_version`, which pairs the database with its log. */
  get id(): number | undefined {
    const header = this.#page(1);
    return header.length < fileHeaderBytes ? undefined : header.readInt32BE(60);
  }

  /**
   * Copies rows into the empty tables of the same names. It yields after each page. The caller ends the transaction.
   *
   * @param target - if its tables were created in the same order, it also tells where those of a lost schema begin
   * @param only - the names of the tables to copy. Default: all
   */
  *copyTo(target: Sql, only?: readonly string[]): Generator<void, void, void> {
    const schema = [...this.#rowsOf(1)].flat().filter(({ values }) => values[0] === "table");
    const tables = target.prepare("select name, rootpage from sqlite_schema where type = 'table'").all();
    for (const { name, rootpage } of tables as { name: string; rootpage: number }[]) {
      if (only !== undefined && !only.includes(name)) continue;
      const { columns, rowIdAt } = layoutOf(target, name);
      const insert = target.prepare(
        `insert or ignore into "${name}" (${columns.map((one) => `"${one}"`)}) values (${columns.map(() => "?")})`,
      );
      const stated = schema.find(({ values }) => values[1] === name)?.values[3];
      const isTaken = schema.some(({ values }) => values[3] === rootpage && tables.some((t) => t.name === values[1]));
      for (const root of new Set([Number(stated ?? 0), isTaken ? 0 : rootpage]))
        for (const rows of this.#rowsOf(root)) {
          for (const { rowId, values } of rows) {
            if (rowIdAt !== undefined) values[rowIdAt] = rowId;
            try {
              if (values.length === columns.length) insert.run(...values);
            } catch (error) {
              if (!/cannot store|datatype mismatch|constraint/i.test((error as Error).message)) throw error;
            }
          }
          yield;
        }
    }
  }

  [Symbol.dispose](): void {
    this.#file?.close();
    this.#wal?.close();
  }

  /** Like SQLite, it ends at the first frame that fails its checksum. The log still has the entries of the later ones. */
  #readWal(wal: Source): void {
    const header = wal.read(0, walHeaderBytes);
    if (header.length < walHeaderBytes) return;
    const isBigEndian = (header[3]! & 1) === 1;
    let [first, second] = [0, 0];
    const add = (bytes: Buffer): void => {
      const word = (at: number): number => (isBigEndian ? bytes.readUInt32BE(at) : bytes.readUInt32LE(at));
      for (let at = 0; at < bytes.length; at += 8) {
        first = (first + word(at) + second) >>> 0;
        second = (second + word(at + 4) + first) >>> 0;
      }
    };
    add(header.subarray(0, 24));
    const uncommitted: [page: number, offset: number][] = [];
    const frameBytes = frameHeaderBytes + pageBytes;
    for (let at = walHeaderBytes; at + frameBytes <= wal.size; at += frameBytes) {
      const frame = wal.read(at, frameBytes);
      add(frame.subarray(0, 8));
      add(frame.subarray(frameHeaderBytes));
      if (frame.readUInt32BE(16) !== first || frame.readUInt32BE(20) !== second) return;
      uncommitted.push([frame.readUInt32BE(0), at + frameHeaderBytes]);
      // Only the last frame of a commit has the size of the database.
      if (frame.readUInt32BE(4) === 0) continue;
      this.#pages = frame.readUInt32BE(4);
      for (const [page, offset] of uncommitted.splice(0)) this.#inWal.set(page, offset);
    }
  }

  /** Empty if there is no such page, or the disk can't read it. */
  #page(number: number): Buffer {
    if (!Number.isInteger(number) || number < 1 || number > this.#pages) return Buffer.alloc(0);
    const inWal = this.#inWal.get(number);
    try {
      if (inWal !== undefined) return this.#wal!.read(inWal, pageBytes);
      return this.#file!.read((number - 1) * pageBytes, pageBytes);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EIO") return Buffer.alloc(0);
      throw error;
    }
  }

  /** The rows of each page of a B-tree, in no order. */
  *#rowsOf(root: number): Iterable<{ rowId: Value; values: Value[] }[]> {
    // A set also iterates over what is added meanwhile, and a damaged pointer can't make it go in circles.
    const pages = new Set([root]);
    for (const number of pages) {
      for (const child of this.#children.get(number) ?? []) pages.add(child);
      const page = this.#page(number);
      const start = number === 1 ? fileHeaderBytes : 0;
      const kind = page[start];
      if (page.length < pageBytes || !Object.values(pageKinds).some((known) => known === kind)) continue;
      const isInterior = kind === pageKinds.indexInterior || kind === pageKinds.tableInterior;
      const descend = (at: number): void => {
        if (!this.#free.has(page.readUInt32BE(at))) pages.add(page.readUInt32BE(at));
      };
      if (isInterior) descend(start + 8);
      const rows = [];
      const pointers = start + (isInterior ? 12 : 8);
      // The pointers end before the first cell, whatever a damaged count says.
      let end = Math.min(pageBytes - 1, pointers + 2 * page.readUInt16BE(start + 3));
      for (let at = pointers; at < end; at += 2) {
        try {
          const cell = page.readUInt16BE(at);
          if (isInterior) descend(cell);
          if (kind !== pageKinds.tableInterior)
            rows.push(this.#rowAt(page, cell + (isInterior ? 4 : 0), kind === pageKinds.tableLeaf));
          end = Math.min(end, Math.max(cell, page.readUInt16BE(start + 5)));
        } catch (error) {
          if (!(error instanceof RangeError)) throw error;
        }
      }
      yield rows;
    }
  }

  /** @throws RangeError if the cell is malformed */
  #rowAt(page: Buffer, offset: number, hasRowId: boolean): { rowId: Value; values: Value[] } {
    const cursor = { at: offset };
    const bytes = Number(varintIn(page, cursor));
    const rowId = hasRowId ? BigInt.asIntN(64, varintIn(page, cursor)) : null;
    if (bytes > this.#pages * pageBytes) throw new RangeError("a row is larger than its database");
    const localMax = hasRowId ? pageBytes - 35 : Math.floor(((pageBytes - 12) * 64) / 255) - 23;
    const localMin = Math.floor(((pageBytes - 12) * 32) / 255) - 23;
    const filling = localMin + ((bytes - localMin) % (pageBytes - 4));
    const localBytes = bytes <= localMax ? bytes : filling <= localMax ? filling : localMin;
    const parts = [page.subarray(cursor.at, cursor.at + localBytes)];
    let next = localBytes < bytes ? page.readUInt32BE(cursor.at + localBytes) : 0;
    for (let missing = bytes - localBytes; missing > 0; missing -= pageBytes - 4) {
      const overflow = this.#page(next);
      next = overflow.readUInt32BE(0);
      parts.push(overflow.subarray(4, 4 + missing));
    }
    return { rowId, values: valuesIn(Buffer.concat(parts)) };
  }
}

/** The columns of a table in the order of its records, and the one that stands for the row ID. */
function layoutOf(sql: Sql, table: string): { columns: string[]; rowIdAt: number | undefined } {
  const all = sql.prepare("select name, type, pk from pragma_table_info(?)").all(table) as {
    name: string;
    type: string;
    pk: number;
  }[];
  const keys = all.filter(({ pk }) => pk > 0).sort((one, other) => one.pk - other.pk);
  const hasRowId = sql.prepare("select wr from pragma_table_list(?)").get(table)!.wr === 0;
  const stored = hasRowId ? all : [...keys, ...all.filter(({ pk }) => pk === 0)];
  const isAlias = hasRowId && keys.length === 1 && keys[0]!.type.toLowerCase() === "integer";
  return { columns: stored.map(({ name }) => name), rowIdAt: isAlias ? all.indexOf(keys[0]!) : undefined };
}

function varintIn(bytes: Buffer, cursor: { at: number }): bigint {
  let value = 0n;
  for (let count = 0; count < 8; count++) {
    const byte = bytes.readUInt8(cursor.at++);
    value = (value << 7n) | BigInt(byte & 0x7f);
    if (byte < 0x80) return value;
  }
  return (value << 8n) | BigInt(bytes.readUInt8(cursor.at++));
}

function valuesIn(record: Buffer): Value[] {
  const cursor = { at: 0 };
  const headerBytes = Number(varintIn(record, cursor));
  const values: Value[] = [];
  for (let at = headerBytes; cursor.at < headerBytes;) {
    const type = Number(varintIn(record, cursor));
    const size = type >= 12 ? Math.floor((type - 12) / 2) : type === 7 ? 8 : (integerBytes[type] ?? 0);
    if (at + size > record.length) throw new RangeError("a value ends after its record");
    if (type >= 12)
      values.push(type % 2 === 0 ? record.subarray(at, at + size) : record.toString("utf8", at, at + size));
    else if (type === 7) values.push(record.readDoubleBE(at));
    else if (type === 6) values.push(exactOrNull(record.readBigInt64BE(at)));
    else if (size > 0) values.push(BigInt(record.readIntBE(at, size)));
    else values.push(type === 8 || type === 9 ? BigInt(type - 8) : null);
    at += size;
  }
  return values;
}

/** We store only safe integers. Reading any other would throw, and so end the query for the rows after it. */
function exactOrNull(integer: bigint): bigint | null {
  return Number.isSafeInteger(Number(integer)) ? integer : null;
}
