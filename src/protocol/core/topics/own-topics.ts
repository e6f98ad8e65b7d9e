import { type TopicEntry, type TopicRole, topicRoles } from "../model/message.ts";
import type { Writable } from "../writable.ts";
import { approximate, drainingMark, exact } from "./topic-set.ts";

/**
 * Above this many subscriptions or responders, topics are collapsed into prefixes. Each costs every peer about 200
 * bytes.
 */
export const advertisedMax = 16_384;
/** Limit for the workers of one process. Dispatchers need each one's concurrency, so prefixes cannot replace them. */
export const workersMax = 131_072;

/** How many subscriptions or responders of each kind an entry stands for. */
interface Uses {
  exact: number;
  approximate: number;
}

/** The subscriptions or the responders of this process. */
class Patterns {
  readonly #uses = new Map<string, Uses>();
  /** Longer topics are advertised as prefixes. While this is infinite, `#advertised` is the same map as `#uses`. */
  #length = Number.POSITIVE_INFINITY;
  #advertised = this.#uses;

  get size(): number {
    return this.#advertised.size;
  }

  topics(): Iterable<string> {
    return this.#advertised.keys();
  }

  valueOf(advertised: string): number {
    const uses = this.#advertised.get(advertised);
    return uses === undefined ? 0 : uses.exact > 0 ? exact : approximate;
  }

  /** @returns the entry that has changed, if any */
  count(topic: string, step: 1 | -1, isExact: boolean): string | undefined {
    const advertised = shortened(topic, this.#length);
    const before = this.valueOf(advertised);
    add(this.#uses, topic, step, isExact);
    if (this.#advertised !== this.#uses) add(this.#advertised, advertised, step, isExact && advertised === topic);
    return this.valueOf(advertised) === before ? undefined : advertised;
  }

  /** Collapses the topics if there are too many, or restores them. @returns whether it did either */
  fit(): boolean {
    const isShortened = this.#advertised !== this.#uses;
    // Hysteresis: restore only at half the limit, so that a single topic cannot cause flapping.
    if (isShortened && this.#uses.size <= advertisedMax / 2) this.#shorten(Number.POSITIVE_INFINITY);
    else if (this.#advertised.size > advertisedMax) this.#shorten(this.#longestFit());
    else return false;
    return true;
  }

  /**
   * Finds the longest prefix length that fits, by bisection. Length 0 always fits, and topics have at most 255
   * characters.
   */
  #longestFit(): number {
    let fits = 0;
    for (let tooLong = Math.min(this.#length, 255); tooLong - fits > 1;) {
      const length = (fits + tooLong) >> 1;
      const advertised = new Set<string>();
      for (const topic of this.#uses.keys())
        if (advertised.add(shortened(topic, length)).size > advertisedMax / 2) break;
      if (advertised.size > advertisedMax / 2) tooLong = length;
      else fits = length;
    }
    return fits;
  }

  #shorten(length: number): void {
    this.#length = length;
    this.#advertised = Number.isFinite(length) ? new Map() : this.#uses;
    if (this.#advertised === this.#uses) return;
    for (const [topic, uses] of this.#uses) {
      const advertised = shortened(topic, length);
      add(this.#advertised, advertised, uses.exact, advertised === topic);
      add(this.#advertised, advertised, uses.approximate, false);
    }
  }
}

function add(all: Map<string, Uses>, topic: string, count: number, isExact: boolean): void {
  const uses = all.get(topic) ?? { exact: 0, approximate: 0 };
  uses[isExact ? "exact" : "approximate"] += count;
  if (uses.exact + uses.approximate > 0) all.set(topic, uses);
  else all.delete(topic);
}

function shortened(topic: string, length: number): string {
  // The cut may split a surrogate pair. Remove the leftover half, which UTF-8 cannot encode.
  return topic.length <= length ? topic : `${topic.slice(0, length).replace(/\p{Surrogate}$/u, "")}*`;
}

/**
 * Counts this process's subscriptions, responders and workers, and tracks the changes not yet written to its log.
 *
 * The advertised entries may match more topics than are in use, but never fewer, except that {@link withdraw}
 * permanently hides responders and workers.
 *
 * Specification: docs/internals/protocol/topics.md#entries-and-pages
 */
export class OwnTopics {
  /** How many times the topics were collapsed or restored. Each time requires a new snapshot. */
  readonly refits: number = 0;
  /** Set by {@link withdraw}. */
  readonly isWithdrawn: boolean = false;
  readonly #writable: Writable<OwnTopics> = this;
  readonly #patterns = { subscribes: new Patterns(), answers: new Patterns() };
  readonly #workers = new Map<string, number>();
  readonly #marks = new Map<string, number>();
  readonly #changed = { subscribes: new Set<string>(), answers: new Set<string>(), works: new Set<string>() };
  #hasServed = false;
  #needsSnapshot = true;

  /** Number of entries. */
  get size(): number {
    const served = this.isWithdrawn ? 0 : this.#patterns.answers.size + this.#workers.size;
    return this.#patterns.subscribes.size + served + this.#marks.size;
  }

  get hasChanged(): boolean {
    const { subscribes, answers, works } = this.#changed;
    return this.#needsSnapshot || subscribes.size + answers.size + works.size > 0;
  }

  /** A subscription or responder has begun (1) or ended (-1). @returns the entry that has changed, if any */
  count(role: "subscribes" | "answers", topic: string, step: 1 | -1, isExact = true): string | undefined {
    this.#hasServed ||= role === "answers";
    const advertised = this.#patterns[role].count(topic, step, isExact);
    if (advertised !== undefined && this.#isAdvertised(role)) this.#changed[role].add(advertised);
    return advertised;
  }

  /** Adds or updates the worker for a topic. A concurrency of 0 removes it. */
  setWorker(topic: string, concurrency: number): void {
    this.#hasServed = true;
    if (concurrency === 0) this.#workers.delete(topic);
    else this.#workers.set(topic, concurrency);
    if (this.#isAdvertised("works")) this.#changed.works.add(topic);
  }

  /**
   * Advertises a number about this process, also after {@link withdraw}. The value 0 removes it. A mark travels as a
   * worker for an internal topic, which every release forwards and no application sees.
   */
  setMark(topic: string, value: number): void {
    if (value === 0) this.#marks.delete(topic);
    else this.#marks.set(topic, value);
    this.#changed.works.add(topic);
  }

  /**
   * Stops advertising responders and workers. The same page says that this process drains, so that no peer learns one
   * without the other.
   *
   * @param isDrain - false if the process closes. It is gone in a moment, so only a process that has served says so
   * @returns whether other peers may still list one, including one that has already ended
   */
  withdraw(isDrain = false): boolean {
    if (this.isWithdrawn) return false;
    const wasServing = this.#hasServed;
    this.#writable.isWithdrawn = true;
    this.#needsSnapshot ||= wasServing;
    if (wasServing || isDrain) this.setMark(drainingMark, 1);
    return wasServing;
  }

  /** All entries of some roles. */
  entries(roles: readonly TopicRole[] = topicRoles): TopicEntry[] {
    this.#fit();
    const entries = roles
      .filter((role) => this.#isAdvertised(role))
      .flatMap((role) => this.entriesOf(role, role === "works" ? this.#workers.keys() : this.#patterns[role].topics()));
    return roles.includes("works") ? entries.concat(this.entriesOf("works", this.#marks.keys())) : entries;
  }

  /** The changes since the last call, or undefined if a snapshot of all {@link entries} is needed. */
  takeChanges(): TopicEntry[] | undefined {
    this.#fit();
    const changed = this.#changed;
    const changes = this.#needsSnapshot ? undefined : topicRoles.flatMap((role) => this.entriesOf(role, changed[role]));
    this.#needsSnapshot = false;
    for (const role of topicRoles) changed[role].clear();
    return changes;
  }

  /** The current entries for these topics. A topic that is no longer used gets the value 0. */
  entriesOf(role: TopicRole, topics: Iterable<string>): TopicEntry[] {
    this.#fit();
    return Array.from(topics, (topic) => {
      const value =
        role === "works"
          ? (this.#marks.get(topic) ?? this.#workers.get(topic) ?? 0)
          : this.#patterns[role].valueOf(topic);
      return { role, topic, value };
    });
  }

  #fit(): void {
    for (const patterns of Object.values(this.#patterns)) {
      if (!patterns.fit()) continue;
      this.#needsSnapshot = true;
      this.#writable.refits++;
    }
  }

  #isAdvertised(role: TopicRole): boolean {
    return role === "subscribes" || !this.isWithdrawn;
  }
}
