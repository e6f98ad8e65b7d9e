/** What a leader knows of one member's log, and how much it may send to that member (§3.5 and §10.2.2). */
import { Queue } from "../../protocol/core/collections/queue.ts";

/** What a message counts besides its data. Otherwise the window would allow any number of messages with little data. */
const messageBytes = 64;

/** The leader has one for each member, and for itself. It lasts no longer than the term. */
export class Progress {
  /** The next entry to send. It is beyond `matchIndex`. */
  nextIndex: number;
  /** The member's log is durable, and equal to the leader's, up to here. It falls only in `exclude`. */
  matchIndex = 0;
  /** The highest commit index that the member has reported. */
  commitIndex = 0;
  /** The highest `readRound` and `sentAtMs` that the member has echoed. */
  readRound = 0;
  sentAtMs = -Infinity;
  /** How many rejections have set `nextIndex` back. */
  rewindCount = 0;
  /** For how many ticks the member has owed a reply, and sent none. */
  silentTicks = 0;
  /** Whether the member has not replied since it was taken for dead. The messages in flight are then probably lost. */
  isInDoubt = false;
  /** The member gets an AppendEntries at the next flush, even if there are no entries for it. */
  isMessageDue = false;
  /**
   * - `pipelining`: entries are sent without waiting for replies.
   * - `probing`: after a rejection, messages without entries look for the last entry that both logs have.
   * - `excluded`: the member has lost entries, or has diverged. It counts toward nothing. This is final.
   */
  #state: "pipelining" | "probing" | "excluded" = "pipelining";
  /** The unacknowledged messages that had entries, oldest first, and the sum of their bytes. */
  readonly #inFlight = new Queue<{ readonly lastIndex: number; readonly bytes: number }>();
  #bytesInFlight = 0;

  constructor(nextIndex: number) {
    this.nextIndex = nextIndex;
  }

  get isPipelining(): boolean {
    return this.#state === "pipelining";
  }

  get isExcluded(): boolean {
    return this.#state === "excluded";
  }

  /** How many more bytes may be sent. It is 0 or less if no entry may. */
  roomWithin(maxBytesInFlight: number): number {
    return this.isPipelining ? maxBytesInFlight - this.#bytesInFlight : 0;
  }

  sent(entryCount: number, dataBytes: number): void {
    const bytes = messageBytes + dataBytes;
    this.nextIndex += entryCount;
    this.#inFlight.push({ lastIndex: this.nextIndex - 1, bytes });
    this.#bytesInFlight += bytes;
  }

  /** Replies may be old, so nothing falls here. */
  acknowledged(matchIndex: number, commitIndex: number): void {
    this.matchIndex = Math.max(this.matchIndex, matchIndex);
    this.commitIndex = Math.max(this.commitIndex, commitIndex);
    while (this.#inFlight.first !== undefined && this.#inFlight.first.lastIndex <= matchIndex)
      this.#bytesInFlight -= this.#inFlight.shift()!.bytes;
    if (this.matchIndex + 1 < this.nextIndex) return;
    this.nextIndex = this.matchIndex + 1;
    this.#state = "pipelining";
  }

  /** Gives up the messages in flight, and asks the member whether it has the entry at `index`. */
  probeAt(index: number): void {
    this.#state = "probing";
    this.nextIndex = index + 1;
    this.isMessageDue = true;
    this.#inFlight.takeAll();
    this.#bytesInFlight = 0;
  }

  exclude(): void {
    this.#state = "excluded";
    this.matchIndex = this.readRound = 0;
    this.sentAtMs = -Infinity;
  }
}
