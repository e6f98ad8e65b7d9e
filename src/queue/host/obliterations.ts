/**
 * Remembers the obliterated queues whose files a folder has deleted. A missing file can't say that, and two kinds of
 * process need to know after a restart:
 *
 * - A replica that was away while the others deleted their files. It would wait for them for ever.
 * - A new holder, which may still see an old request for the queue, and creates an empty file for it.
 */
import type { NameList } from "../file/queue-folder.js";

/** The limit for the remembered names. Forgetting one leaves at most a file without jobs behind. */
const namesMax = 1_000;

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
    while (this.#names.size > namesMax) this.#names.delete(this.#names.values().next().value!);
    this.#list?.write([...this.#names]);
  }

  /** Notes that the name is in use again. */
  delete(queue: string): void {
    if (this.#names.delete(queue)) this.#list?.write([...this.#names]);
  }
}
