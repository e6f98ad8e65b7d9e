/**
 * A *tombstone* records that the file of an obliterated queue was deleted at a position of its log: see
 * `model/deletion.ts`. A replica that stopped before then still has the jobs in its file, and may return after all newer
 * files are gone.
 *
 * A tombstone is true for every folder, so folders merge their lists: see `tombstone-exchange.ts`.
 */
import { crc32 } from "node:zlib";
import type { Deletion } from "../model/deletion.ts";

const tombstonesMax = 1_000;

/** `at` only orders the list. `erasedAt` is the {@link Deletion.at} of the deletion. */
export type Tombstone = readonly [
  at: number,
  kind: "deleted",
  queue: string,
  lineage: string,
  term: number,
  position: number,
  erasedAt?: number,
];

const fieldTypes = ["number", "string", "string", "string", "number", "number"];

function isTombstone(value: unknown): value is Tombstone {
  return Array.isArray(value) && fieldTypes.every((type, at) => typeof value[at] === type) && value[1] === "deleted";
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
    const entry: Tombstone = at === undefined ? tombstone : [...tombstone, at];
    if (!this.#all.has(keyOf(entry))) this.merge([entry]);
  }

  /** The deletions of a queue, oldest first. */
  deletionsOf(queue: string): Deletion[] {
    return (this.#byQueue.get(queue) ?? []).map(([, , , lineage, term, position, erasedAt]) => {
      return { lineage, term, position, at: Number.isFinite(erasedAt) ? erasedAt : undefined };
    });
  }

  /** A new tombstone must be the last to be forgotten, even if this machine's clock is behind. */
  #after(now: number): number {
    return Math.max(Math.floor(now), (this.all.at(-1)?.[0] ?? 0) + 1);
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
    this.#all = new Map(sorted.slice(-tombstonesMax));
    this.#byQueue = new Map();
    for (const tombstone of this.#all.values())
      this.#byQueue.set(tombstone[2], [...(this.#byQueue.get(tombstone[2]) ?? []), tombstone]);
    return new Set(news.map(([, , queue]) => queue));
  }
}
