/**
 * A *tombstone* records that a queue had no jobs left at a position of its log. A replica that stopped before then still
 * has those jobs in its file, and may return after all newer files are gone. There are two kinds:
 *
 * - `deleted`: an obliterated queue's file was deleted here. See `model/deletion.ts`.
 * - `finished`: no job is left of those that a term had up to this position. See `dormant-copies.ts`.
 *
 * A tombstone is true for every folder, so folders merge their lists: see `tombstone-exchange.ts`.
 */
import { crc32 } from "node:zlib";
import type { Deletion } from "../model/deletion.js";
import { containsAll, type History } from "../model/history.js";

const kinds = ["deleted", "finished"] as const;
/** The limit for each kind. */
const tombstonesMax = 1_000;

/**
 * `at` only orders the list. `log` is the lineage of a deletion, and the leader of a finished term. `erasedAt` is the
 * {@link Deletion.at} of a deletion.
 */
export type Tombstone = readonly [
  at: number,
  kind: (typeof kinds)[number],
  queue: string,
  log: string,
  term: number,
  position: number,
  erasedAt?: number,
];

const fieldTypes = ["number", "string", "string", "string", "number", "number"];

function isTombstone(value: unknown): value is Tombstone {
  return Array.isArray(value) && fieldTypes.every((type, at) => typeof value[at] === type) && kinds.includes(value[1]);
}

const keyOf = (tombstone: Tombstone): string => JSON.stringify(tombstone.slice(1));

/** The latest tombstones that a folder knows. The same tombstones make the same list, in whichever order they arrive. */
export class Tombstones {
  /** Oldest first. The key omits `at`, so two folders that record the same deletion share one entry. */
  #all = new Map<string, Tombstone>();
  #byQueue = new Map<string, Tombstone[]>();
  readonly #onChange: (queues: ReadonlySet<string>) => void;

  /** @param onChange - gets the queues of the new tombstones */
  constructor(stored: readonly unknown[], onChange: (queues: ReadonlySet<string>) => void) {
    this.#take(stored);
    this.#onChange = onChange;
  }

  /** Oldest first. */
  get all(): Tombstone[] {
    return [...this.#all.values()];
  }

  /** Equal for equal lists. Undefined for an empty one. */
  get digest(): number | undefined {
    return this.#all.size === 0 ? undefined : crc32(Buffer.from(JSON.stringify(this.all)));
  }

  /** Adds the tombstones of another folder, and skips any other values. */
  merge(values: readonly unknown[]): void {
    const queues = this.#take(values);
    if (queues.size > 0) this.#onChange(queues);
  }

  addDeleted(now: number, queue: string, { lineage, term, position, at }: Deletion): void {
    const tombstone = [this.#after(now), "deleted", queue, lineage, term, position] as const;
    this.#add([at === undefined ? tombstone : [...tombstone, at]]);
  }

  addFinished(now: number, queue: string, spans: History): void {
    const at = this.#after(now);
    this.#add(spans.map(({ leader, term, position }) => [at, "finished", queue, leader, term, position]));
  }

  /** The deletions of a queue, oldest first. */
  deletionsOf(queue: string): Deletion[] {
    return this.#of(queue, "deleted").map(([, , , lineage, term, position, erasedAt]) => {
      return { lineage, term, position, at: Number.isFinite(erasedAt) ? erasedAt : undefined };
    });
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

  #of(queue: string, kind: Tombstone[1]): Tombstone[] {
    return this.#byQueue.get(queue)?.filter((tombstone) => tombstone[1] === kind) ?? [];
  }

  /** A new tombstone must be the last to be forgotten, even if this machine's clock is behind. */
  #after(now: number): number {
    return Math.max(Math.floor(now), (this.all.at(-1)?.[0] ?? 0) + 1);
  }

  #add(tombstones: readonly Tombstone[]): void {
    this.merge(tombstones.filter((tombstone) => !this.#all.has(keyOf(tombstone))));
  }

  /** @returns the queues whose tombstones are new, or have a later time */
  #take(values: readonly unknown[]): Set<string> {
    const isLater = (tombstone: Tombstone): boolean => tombstone[0] > (this.#all.get(keyOf(tombstone))?.[0] ?? -1);
    const news = values.filter(isTombstone).filter(isLater);
    if (news.length === 0) return new Set();
    for (const tombstone of news) this.#all.set(keyOf(tombstone), tombstone);
    const sorted = [...this.#all].sort(
      ([key, [at]], [otherKey, [otherAt]]) => at - otherAt || (key < otherKey ? -1 : 1),
    );
    this.#all = new Map(sorted);
    for (const kind of kinds)
      for (const [key] of sorted.filter(([, tombstone]) => tombstone[1] === kind).slice(0, -tombstonesMax))
        this.#all.delete(key);
    this.#byQueue = new Map();
    for (const tombstone of this.#all.values())
      this.#byQueue.set(tombstone[2], [...(this.#byQueue.get(tombstone[2]) ?? []), tombstone]);
    return new Set(news.map(([, , queue]) => queue));
  }
}
