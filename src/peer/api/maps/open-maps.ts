/** The maps of one kind that an application uses, and the readers of their changes. */
import { HearsayError } from "../errors.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { checkTopic, isBroad, isInternal } from "../topics/topic.ts";
import { Changes } from "./changes.ts";
import type { SharedValue } from "./values.ts";

type Reader = Changes<SharedValue>;

/** A weak cache of maps by name, so that a map can be garbage-collected when the application drops it. */
export class OpenMaps<View extends object> {
  readonly #make: (name: string) => View;
  readonly #views = new Map<string, WeakRef<View>>();
  readonly #freed = new FinalizationRegistry<string>((name) => {
    if (this.#views.get(name)?.deref() === undefined) this.#views.delete(name);
  });
  readonly #readers = new Map<string, Set<Reader>>();
  /** The lengths of the prefixes that were opened, such as 5 for `room:*`. There are at most 255. */
  readonly #prefixLengths = new Set<number>();

  constructor(make: (name: string) => View) {
    this.#make = make;
  }

  /** The map with this name. It is the same object for as long as it is referenced. @throws HearsayError `bad-topic` */
  open(name: string): View {
    const known = this.#views.get(name)?.deref();
    if (known !== undefined) return known;
    checkTopic(name, "name");
    if (name.includes("\0")) throw new HearsayError("bad-topic", "the name of a map can't hold a U+0000");
    const view = this.#make(name);
    this.#views.set(name, new WeakRef(view));
    this.#freed.register(view, name);
    if (isBroad(name)) this.#prefixLengths.add(name.length - 1);
    return view;
  }

  /** Whether the application has opened this map, by its name or through a wildcard. */
  shows(map: string): boolean {
    return this.#namesFor(map).some((name) => this.#views.has(name));
  }

  addReader(name: string, schedule: Schedule): Reader {
    const readers = this.#readers.getOrInsertComputed(name, () => new Set());
    const reader: Reader = new Changes(() => {
      if (readers.delete(reader) && readers.size === 0) this.#readers.delete(name);
    }, schedule);
    readers.add(reader);
    return reader;
  }

  /** The readers that get the changes of this map. */
  readersOf(map: string): Reader[] {
    const found: Reader[] = [];
    if (this.#readers.size > 0) for (const name of this.#namesFor(map)) found.push(...(this.#readers.get(name) ?? []));
    return found;
  }

  /** Ends all readers. */
  end(): void {
    for (const readers of this.#readers.values()) for (const reader of readers) reader.end();
  }

  #namesFor(map: string): string[] {
    const names = [map];
    for (const length of this.#prefixLengths) if (length <= map.length) names.push(`${map.slice(0, length)}*`);
    return isInternal(map) ? names.filter((name) => name !== "*") : names;
  }
}
