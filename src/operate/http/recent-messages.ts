/** The payloads of recent messages. Events have only a preview, and a reader asks for the whole of one message. */

/** What is kept of a message. */
export interface RecentMessage {
  readonly topic: string;
  readonly payload: Uint8Array;
}

const defaultMaxBytes = 16_777_216;
/** What a message counts for besides its payload. It also bounds the number of messages that are sorted at once. */
const overheadBytes = 1_024;
/** A full store shrinks to this share of its limit, so that many messages share the cost of one sort. */
const shrunkShare = 0.75;

/** Keeps the latest messages of each topic, within a limit for all. */
export class RecentMessages {
  readonly #maxBytes: number;
  /** Oldest first. */
  readonly #byId = new Map<string, RecentMessage>();
  #bytes = 0;

  constructor(maxBytes: number = defaultMaxBytes) {
    this.#maxBytes = maxBytes;
  }

  add(id: string, { topic, payload }: RecentMessage): void {
    if (this.#byId.has(id)) return;
    // A payload can be a view of a whole batch, which would stay in memory without being counted.
    const message = { topic, payload: new Uint8Array(payload) };
    this.#byId.set(id, message);
    this.#bytes += bytesOf(message);
    if (this.#bytes > this.#maxBytes) this.#shrink();
  }

  get(id: string): RecentMessage | undefined {
    return this.#byId.get(id);
  }

  clear(): void {
    this.#byId.clear();
    this.#bytes = 0;
  }

  /**
   * Dropping the oldest messages would let a busy topic displace the quiet one that an operator follows. So those go
   * first that have the most bytes after them in their own topic.
   */
  #shrink(): void {
    const laterBytes = new Map<string, number>();
    const ranked = [...this.#byId].reverse().map(([id, message]) => {
      const later = laterBytes.get(message.topic) ?? 0;
      laterBytes.set(message.topic, later + bytesOf(message));
      return { id, message, later };
    });
    ranked.sort((a, b) => a.later - b.later);
    while (this.#bytes > shrunkShare * this.#maxBytes && ranked.length > 1) {
      const { id, message } = ranked.pop()!;
      this.#byId.delete(id);
      this.#bytes -= bytesOf(message);
    }
  }
}

function bytesOf({ payload }: RecentMessage): number {
  return overheadBytes + payload.length;
}
