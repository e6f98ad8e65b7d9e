/**
 * Remembers the obliterated queues whose files a folder has deleted. A missing file can't say that, and two kinds of
 * process need to know after a restart:
 *
 * - A replica that was away while the others deleted their files. It would wait for them for ever.
 * - A new holder, which may still see an old request for the queue, and creates an empty file for it.
 */
import type { NameList } from "../file/queue-folder.js";
import type { Deletion } from "../model/deletion.js";

/** The limit for the remembered names. Forgetting one leaves at most a file without jobs behind. */
const namesMax = 1_000;
/** A replica announces this many deletions of its queue. */
const deletionsMax = 4;

/** Deletions share the list with the names. Release 0.8 takes them for the names of unknown queues, and keeps them. */
const deletionMark = "\u0001deleted ";
const isDeletion = (entry: string): boolean => entry.startsWith(deletionMark);
const prefixOf = (queue: string): string => `${deletionMark}${JSON.stringify(queue)} `;

/** The names of the latest such queues, oldest first. */
export class Obliterations {
  readonly #list: NameList | undefined;
  readonly #names: Set<string>;

  /** @param list - without it, the names end with this process */
  constructor(list?: NameList) {
    this.#list = list;
    this.#names = new Set(list?.read());
  }

  has(queue: string): boolean {
    return this.#names.has(queue);
  }

  hasPrefix(prefix: string): boolean {
    return [...this.#names].some((name) => name.startsWith(prefix));
  }

  add(...names: string[]): void {
    if (names.every((name) => this.has(name))) return;
    for (const name of names) this.#names.add(name);
    const all = [...this.#names];
    for (const kind of [all.filter(isDeletion), all.filter((entry) => !isDeletion(entry))])
      for (const oldest of kind.slice(0, -namesMax)) this.#names.delete(oldest);
    this.#list?.write([...this.#names]);
  }

  /** Adds a queue, and the point at which its file is deleted. That point is kept when the name is used again. */
  addDeleted(queue: string, at: Deletion | undefined): void {
    this.add(queue, ...(at === undefined ? [] : [`${prefixOf(queue)}${at.lineage} ${at.term} ${at.position}`]));
  }

  /** The latest deletions of a queue. */
  deletionsOf(queue: string): Deletion[] {
    const prefix = prefixOf(queue);
    const entries = [...this.#names].filter((entry) => entry.startsWith(prefix)).slice(-deletionsMax);
    return entries.map((entry) => {
      const [lineage = "", term, position] = entry.slice(prefix.length).split(" ");
      return { lineage, term: Number(term), position: Number(position) };
    });
  }

  /** Notes that the name is in use again. */
  delete(queue: string): void {
    if (this.#names.delete(queue)) this.#list?.write([...this.#names]);
  }
}
