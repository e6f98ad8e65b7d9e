/** The topics that one process uses, built from its pages. `config/*` matches all topics that start with `config/`. */
import type { TopicEntry, TopicRole } from "../model/message.ts";
import { isTaskMark, TaskMarks } from "./task-marks.ts";

/** The value of an entry that may match more topics than its process uses, such as a glob or a shortened topic. */
export const approximate = 1;
/** The value of a subscription or responder that uses all matching topics. A worker's value is its concurrency. */
export const exact = 2;

/** The mark of a process that drains: see `OwnTopics.setMark`. */
export const drainingMark = "\u0001hearsay/draining";

/** Sets up to this size are searched linearly. Most are this small, and indexing each would cost every peer memory. */
export const scannedMax = 16;

/** The largest filter that V8 stores as an unboxed small integer. */
const filterBits = 30;
const allBits = (1 << filterBits) - 1;

/** The Bloom filter mask for these topics: one bit per topic, chosen by its FNV-1a hash. */
export function bitsOf(topics: readonly string[]): number {
  let bits = 0;
  for (const topic of topics) {
    let hash = 0x811c9dc5;
    for (let i = 0; i < topic.length; i++) hash = Math.imul(hash ^ topic.charCodeAt(i), 0x01000193);
    bits |= 1 << ((hash >>> 0) % filterBits);
  }
  return bits;
}

/** The topics of one role. */
class RoleIndex {
  readonly values = new Map<string, number>();
  /** The lengths of the prefixes that were ever added. There are at most 255. */
  readonly prefixLengths: number[] = [];
}

/**
 * The entries of one process, indexed on first use. Bits are only ever added to its Bloom filter, so the filter has no
 * false negatives.
 *
 * Specification: docs/internals/protocol/topics.md#entries-and-pages
 */
export class TopicSet {
  /** A Bloom filter: a topic that the process subscribes to has its bit here. See {@link bitsOf}. */
  subscribedBits = 0;
  /** Whether the set has {@link drainingMark}. The member list reads this for every peer, so it needs no index. */
  isDraining = false;
  /** Undefined unless the process takes part in an election. */
  tasks: TaskMarks | undefined;
  readonly #snapshot: readonly TopicEntry[];
  /** Later changes that are not in the index yet. Undefined if there are none, as for most members. */
  #unindexed: (readonly TopicEntry[])[] | undefined;
  /** A peer that never looks a topic up never builds the index. */
  #index: Record<TopicRole, RoleIndex> | undefined;

  constructor(entries: readonly TopicEntry[]) {
    this.#snapshot = entries;
    this.#summarize(entries);
  }

  /** Applies changes. The value 0 removes an entry. */
  change(entries: readonly TopicEntry[]): void {
    this.#unindexed ??= [];
    this.#unindexed.push(entries);
    this.#summarize(entries);
  }

  /**
   * The table has dropped or replaced this set. Sessions may still cache it, so its filter must now match everything.
   */
  outdate(): void {
    this.subscribedBits = allBits;
  }

  #summarize(entries: readonly TopicEntry[]): void {
    this.isDraining ||= entries.some(({ role, topic }) => role === "works" && topic === drainingMark);
    for (const entry of entries) {
      if (!isTaskMark(entry)) continue;
      this.tasks ??= new TaskMarks();
      this.tasks.apply(entry);
    }
    for (let i = 0; i < entries.length && this.subscribedBits !== allBits; i++) {
      const { role, topic } = entries[i]!;
      if (role === "subscribes") this.subscribedBits |= isPattern(role, topic) ? allBits : bitsOf([topic]);
    }
  }

  sizeOf(role: TopicRole): number {
    return this.#indexed()[role].values.size;
  }

  /** The highest value among the entries that match a topic; 0 if none does. Workers have no patterns. */
  match(role: TopicRole, topic: string): number {
    const isOnlySnapshot = this.#index === undefined && this.#unindexed === undefined;
    if (isOnlySnapshot && this.#snapshot.length <= scannedMax) return scan(this.#snapshot, role, topic);
    const { values, prefixLengths } = this.#indexed()[role];
    let value = values.get(topic) ?? 0;
    for (const length of prefixLengths) value = Math.max(value, values.get(`${topic.slice(0, length)}*`) ?? 0);
    return value;
  }

  #indexed(): Record<TopicRole, RoleIndex> {
    if (this.#index !== undefined && this.#unindexed === undefined) return this.#index;
    const entries = [this.#index === undefined ? this.#snapshot : [], ...(this.#unindexed ?? [])].flat();
    this.#index ??= { subscribes: new RoleIndex(), answers: new RoleIndex(), works: new RoleIndex() };
    this.#unindexed = undefined;
    for (const { role, topic, value } of entries) {
      const { values, prefixLengths } = this.#index[role];
      if (value === 0) values.delete(topic);
      else values.set(topic, value);
      const length = topic.length - 1;
      if (isPattern(role, topic) && !prefixLengths.includes(length)) prefixLengths.push(length);
    }
    return this.#index;
  }
}

function isPattern(role: TopicRole, topic: string): boolean {
  return role !== "works" && topic.endsWith("*");
}

function scan(entries: readonly TopicEntry[], role: TopicRole, topic: string): number {
  let value = 0;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.role !== role || entry.value <= value) continue;
    if (entry.topic === topic || (isPattern(role, entry.topic) && topic.startsWith(entry.topic.slice(0, -1)))) {
      value = entry.value;
    }
  }
  return value;
}
