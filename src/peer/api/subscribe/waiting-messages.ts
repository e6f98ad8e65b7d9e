/** Stores the direct messages that wait for a reader, within a limit. `unclaimed-messages.ts` decides their fate. */
import { readNote } from "../messages/message-note.ts";
import { ReceivedMessage } from "../messages/received-message.ts";
import { globPrefix } from "./glob.ts";
import type { TopicFilter } from "./topic-filter.ts";
import { TopicsByPrefix } from "./topics-by-prefix.ts";

/**
 * How long a message waits, and how much may wait. Once the count or the bytes are reached, late messages give way, and
 * then further messages without a reader are refused. The message that crosses the limit is kept, so that one of any
 * size fits.
 *
 * `bytes` counts payloads and headers. A message's objects and topic take up to 1 KiB more, so the waiting messages
 * hold up to about 170 MiB of memory.
 */
export const unclaimedLimits = { seconds: 30, count: 100_000, bytes: 67_108_864 } as const;

/** Finding the oldest entry of a set takes longer after each deletion, so an eviction frees a tenth of the room. */
const shareAfterEviction = 0.9;

/** One waiting message. */
export interface Waiting {
  /** The message without its note. Parsed headers can take many times the memory that {@link bytes} counts. */
  readonly message: ReceivedMessage;
  readonly note: string;
  readonly bytes: number;
  /** Counts arrivals across all topics. */
  readonly number: number;
  /** The second of the arrival, on the clock of `UnclaimedMessages`. */
  readonly since: number;
}

/** A copy of a message that shares its payload, and has the headers and the expiry of this note. */
export function withNote({ message, note }: Pick<Waiting, "message" | "note">): ReceivedMessage {
  return new ReceivedMessage(message, message.seq, message.topic, message.payload, true, readNote(note));
}

function reachesLimit(count: number, bytes: number, share = 1): boolean {
  return count >= share * unclaimedLimits.count || bytes >= share * unclaimedLimits.bytes;
}

/**
 * The waiting messages, in the order of arrival. A message is *late* if a reader of its topic had already ended. A
 * sender may go on streaming to such a topic, and must not block other topics. So late messages only use free room.
 */
export class WaitingMessages {
  readonly #all = new Set<Waiting>();
  readonly #late = new Set<Waiting>();
  readonly #byTopic = new Map<string, Set<Waiting>>();
  readonly #byPrefix = new TopicsByPrefix(this.#byTopic);
  #bytes = 0;
  #lateBytes = 0;
  #arrivals = 0;

  /** All waiting messages, oldest first. */
  get all(): ReadonlySet<Waiting> {
    return this.#all;
  }

  /** Whether a further message would find no room, even if all late ones gave way. */
  get isFull(): boolean {
    return reachesLimit(this.#all.size - this.#late.size, this.#bytes - this.#lateBytes);
  }

  /** Adds a message. @returns the late messages that have given way, oldest first. That can include this one */
  add(message: ReceivedMessage, note: string, since: number, isLate: boolean): Waiting[] {
    const bytes = message.payload.length + note.length;
    const waiting = { message: withNote({ message, note: "" }), note, bytes, number: this.#arrivals++, since };
    if (isLate && this.isFull) return [waiting];
    const evicted = reachesLimit(this.#all.size, this.#bytes) ? this.#evictLate() : [];
    if (!this.#byTopic.has(message.topic)) {
      this.#byTopic.set(message.topic, new Set());
      this.#byPrefix.onAdded(message.topic);
    }
    this.#byTopic.get(message.topic)!.add(waiting);
    this.#all.add(waiting);
    this.#bytes += bytes;
    if (isLate) {
      this.#late.add(waiting);
      this.#lateBytes += bytes;
    }
    return evicted;
  }

  delete(waiting: Waiting): void {
    const { topic } = waiting.message;
    const ofTopic = this.#byTopic.get(topic)!;
    ofTopic.delete(waiting);
    if (ofTopic.size === 0) {
      this.#byTopic.delete(topic);
      this.#byPrefix.onDeleted();
    }
    this.#all.delete(waiting);
    this.#bytes -= waiting.bytes;
    if (this.#late.delete(waiting)) this.#lateBytes -= waiting.bytes;
  }

  /** The topics with waiting messages that a filter matches. */
  topicsOf(filter: TopicFilter): string[] {
    const prefixes = new Set([...filter.prefixes, ...Array.from(filter.globs, globPrefix)]);
    const candidates = new Set([...filter.topics, ...[...prefixes].flatMap((prefix) => this.#byPrefix.find(prefix))]);
    return [...candidates].filter((topic) => this.#byTopic.has(topic) && filter.matches(topic));
  }

  /** The messages on these results of {@link topicsOf}, oldest first. */
  on(topics: Iterable<string>): Waiting[] {
    const found = [...topics].flatMap((topic) => [...this.#byTopic.get(topic)!]);
    return found.sort((one, other) => one.number - other.number);
  }

  #evictLate(): Waiting[] {
    const evicted: Waiting[] = [];
    for (const waiting of this.#late) {
      if (!reachesLimit(this.#all.size, this.#bytes, shareAfterEviction)) break;
      this.delete(waiting);
      evicted.push(waiting);
    }
    return evicted;
  }
}
