/**
 * The points in their logs at which queues have ended. A file that has left a queue earlier still has jobs, and may return
 * long after the files that knew better are gone. An *ending* takes their place:
 *
 * - `deleted`: an obliterated queue's file was deleted here. See `model/deletion.ts`.
 * - `finished`: no job is left of those that a term had up to this position. See `dormant-copies.ts`.
 *
 * An ending is true for every folder, so folders merge their lists: see `ending-exchange.ts`.
 */
import { crc32 } from "../file/format.js";
import type { Deletion } from "../model/deletion.js";
import { containsAll, type History } from "../model/history.js";

const kinds = ["deleted", "finished"] as const;
/** The limit for each kind. */
const endingsMax = 1_000;
/** A replica announces this many deletions of its queue. */
const deletionsMax = 4;

/** `at` only orders the list. `log` is the lineage of a deletion, and the leader of a finished term. */
export type Ending = readonly [
  at: number,
  kind: (typeof kinds)[number],
  queue: string,
  log: string,
  term: number,
  position: number,
];

const fieldTypes = ["number", "string", "string", "string", "number", "number"];

function isEnding(value: unknown): value is Ending {
  return Array.isArray(value) && fieldTypes.every((type, at) => typeof value[at] === type) && kinds.includes(value[1]);
}

const keyOf = (ending: Ending): string => JSON.stringify(ending.slice(1));

/** The latest endings that a folder knows. The same endings make the same list, in whichever order they arrive. */
export class Endings {
  /** By their fields without the time, oldest first. */
  #all = new Map<string, Ending>();
  #byQueue = new Map<string, Ending[]>();
  readonly #onChange: (queues: ReadonlySet<string>) => void;

  /** @param onChange - gets the queues of the new endings */
  constructor(stored: readonly unknown[], onChange: (queues: ReadonlySet<string>) => void) {
    this.#take(stored);
    this.#onChange = onChange;
  }

  /** Oldest first. */
  get all(): Ending[] {
    return [...this.#all.values()];
  }

  /** Equal for equal lists. Undefined for an empty one. */
  get digest(): number | undefined {
    return this.#all.size === 0 ? undefined : crc32(Buffer.from(JSON.stringify(this.all)));
  }

  /** Adds the endings of another folder, and skips any other values. */
  merge(values: readonly unknown[]): void {
    const queues = this.#take(values);
    if (queues.size > 0) this.#onChange(queues);
  }

  addDeleted(now: number, queue: string, { lineage, term, position }: Deletion): void {
    this.#add([[this.#after(now), "deleted", queue, lineage, term, position]]);
  }

  addFinished(now: number, queue: string, spans: History): void {
    const at = this.#after(now);
    this.#add(spans.map(({ leader, term, position }) => [at, "finished", queue, leader, term, position]));
  }

  /** The latest deletions of a queue. */
  deletionsOf(queue: string): Deletion[] {
    const latest = this.#of(queue, "deleted").slice(-deletionsMax);
    return latest.map(([, , , lineage, term, position]) => ({ lineage, term, position }));
  }

  hasFinished(queue: string): boolean {
    return this.#of(queue, "finished").length > 0;
  }

  /** Whether no job is left of those that a copy with this history has. */
  isFinished(queue: string, history: History): boolean {
    return this.#of(queue, "finished").some(([, , , leader, term, position]) =>
      containsAll([{ term, leader, position, confirmed: 0 }], history),
    );
  }

  #of(queue: string, kind: Ending[1]): Ending[] {
    return this.#byQueue.get(queue)?.filter((ending) => ending[1] === kind) ?? [];
  }

  /** A new ending must be the last to be forgotten, even if this machine's clock is behind. */
  #after(now: number): number {
    return Math.max(Math.floor(now), (this.all.at(-1)?.[0] ?? 0) + 1);
  }

  #add(endings: readonly Ending[]): void {
    this.merge(endings.filter((ending) => !this.#all.has(keyOf(ending))));
  }

  /** @returns the queues whose endings are new, or have a later time */
  #take(values: readonly unknown[]): Set<string> {
    const isLater = (ending: Ending): boolean => ending[0] > (this.#all.get(keyOf(ending))?.[0] ?? -1);
    const news = values.filter(isEnding).filter(isLater);
    if (news.length === 0) return new Set();
    for (const ending of news) this.#all.set(keyOf(ending), ending);
    const sorted = [...this.#all].sort(
      ([key, [at]], [otherKey, [otherAt]]) => at - otherAt || (key < otherKey ? -1 : 1),
    );
    this.#all = new Map(sorted);
    for (const kind of kinds)
      for (const [key] of sorted.filter(([, ending]) => ending[1] === kind).slice(0, -endingsMax))
        this.#all.delete(key);
    this.#byQueue = new Map();
    for (const ending of this.#all.values())
      this.#byQueue.set(ending[2], [...(this.#byQueue.get(ending[2]) ?? []), ending]);
    return new Set(news.map(([, , queue]) => queue));
  }
}
