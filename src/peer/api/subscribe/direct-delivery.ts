/**
 * Notices when every reader of a direct message has ended without reading it. The sender was told that the message was
 * delivered, so that loss must be reported. It is no loss while one reader has passed the message on, or still may.
 */
import { isExpired } from "../messages/message-note.ts";
import type { ReceivedMessage } from "../messages/received-message.ts";

/** Counts the readers of some direct messages with consecutive numbers, such as those of one batch. */
export class DirectDelivery {
  /** Whether the messages arrived before their readers existed. */
  readonly hasWaited: boolean;
  readonly #firstSeq: number;
  readonly #sources: DeliverySources;
  /** For each message, the readers that have taken it, and have not discarded it. */
  readonly #readerCounts: number[] = [];

  constructor(firstSeq: number, hasWaited: boolean, sources: DeliverySources) {
    this.#firstSeq = firstSeq;
    this.hasWaited = hasWaited;
    this.#sources = sources;
  }

  /** A reader has queued its copy of a message. */
  onTaken({ seq }: ReceivedMessage): void {
    const index = seq - this.#firstSeq;
    this.#readerCounts[index] = (this.#readerCounts[index] ?? 0) + 1;
  }

  /** A reader that has taken a message has ended before it passed that message to the application. */
  onDiscarded(message: ReceivedMessage): void {
    const remaining = --this.#readerCounts[message.seq - this.#firstSeq]!;
    if (remaining === 0 && !isExpired(message, this.#sources.clockMs)) this.#sources.lost(message);
  }
}

/** What a {@link DirectDelivery} needs from its peer. */
export interface DeliverySources {
  clockMs(): number;
  /** Reports a message that no reader has passed on, and that has not expired by itself. */
  lost(message: ReceivedMessage): void;
}
