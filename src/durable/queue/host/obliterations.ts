/**
 * Remembers the obliterated queues whose files a folder has deleted. A missing file can't say that, and two kinds of
 * process need to know after a restart:
 *
 * - A replica that was away while the others deleted their files. It would wait for them for ever.
 * - A new holder, which may still see an old request for the queue, and creates an empty file for it.
 */
import type { NameList } from "../file/queue-folder.ts";
import { Tombstones } from "./tombstones.ts";

/** The limit for the remembered names. Forgetting one leaves at most a file without jobs behind. */
const namesMax = 1_000;

/** The prefix of a stored tombstone. Tombstones share one file with the names. */
const tombstoneMark = "\u0001ending ";
const isTombstone = (entry: string): boolean => entry.startsWith(tombstoneMark);

function tombstoneIn(entry: string): unknown {
  try {
    return JSON.parse(entry.slice(tombstoneMark.length));
  } catch {
    return undefined;
  }
}

/** The names of the latest such queues, oldest first. */
export class Obliterations {
  /** Unlike the names, these stay when a name is used again. */
  readonly tombstones: Tombstones;
  readonly #list: NameList | undefined;
  readonly #names: Set<string>;

  /**
   * @param list - without it, the names end with this process
   * @param onTombstones - gets the queues that have new tombstones
   */
  constructor(list?: NameList, onTombstones?: (queues: ReadonlySet<string>) => void) {
    const entries = list?.read() ?? [];
    this.#list = list;
    this.#names = new Set(entries.filter((entry) => !isTombstone(entry)));
    this.tombstones = new Tombstones(entries.filter(isTombstone).map(tombstoneIn), (queues) => {
      this.#write();
      onTombstones?.(queues);
    });
  }

  has(queue: string): boolean {
    return this.#names.has(queue);
  }

  add(queue: string): void {
    if (this.has(queue)) return;
    this.#names.add(queue);
    for (const oldest of [...this.#names].slice(0, -namesMax)) this.#names.delete(oldest);
    this.#write();
  }

  /** Notes that the name is in use again. */
  delete(queue: string): void {
    if (this.#names.delete(queue)) this.#write();
  }

  #write(): void {
    this.#list?.write([
      ...this.tombstones.all.map((tombstone) => tombstoneMark + JSON.stringify(tombstone)),
      ...this.#names,
    ]);
  }
}
