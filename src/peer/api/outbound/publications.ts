/**
 * Collects published messages into batches. The core reports one outcome per batch, which settles all of its promises.
 *
 * A batch closes when the publishing code returns or awaits, so a single message does not wait. Under load it stays
 * open longer (see `net/pacing/batch-pace.ts`), and in an overloaded network for up to seconds
 * (`PeerCore.publishPauseMs`). It always closes at 64 KiB, or when the next message does not fit.
 */

import {
  type Batch,
  batchMax,
  batchMaxBytes,
  batchTopicsMax,
  type Content,
  hasRoomForNotes,
  type MessageId,
} from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { PeerEvent } from "../../../protocol/core/peer-events.ts";
import type { PublishRequest } from "../../../protocol/core/publish/publisher.ts";
import { closedError, HearsayError } from "../errors.ts";
import { printMessageId } from "../messages/received-message.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { Wait } from "../scheduling/waiting.ts";
import type { TopicCounts } from "../topics/topic-counts.ts";

/** A published message. Subscribers see the same `origin`, `epoch` and `seq`. */
export interface Published extends MessageId {
  /** Readable id for logs, as from {@link printMessageId}. */
  readonly id: string;
  /** Number of peers that this one sends the message to. 0 only with `allowAlone`, or with `retain: false`. */
  readonly neighbors: number;
}

/** One call of `publish`. `hasWaited` is false if the core has reported the outcome at once. */
interface Publication extends Wait<Published> {
  readonly resolve: (published: Published, hasWaited?: boolean) => void;
}

/** Options that are the same for all messages of a batch. */
export type BatchOptions = Required<Pick<PublishRequest, "allowAlone" | "ack" | "retain">> &
  Pick<PublishRequest, "isBorrowed">;

/** Whether a payload gets a batch of its own, which reaches the core before {@link Publications.add} returns. */
export function fillsBatch(payload: Uint8Array): boolean {
  return payload.length > batchMaxBytes;
}

/** A batch whose outcome is not known yet. */
interface PendingBatch {
  readonly token: number;
  readonly options: BatchOptions;
  readonly contents: Content[];
  readonly topics: Set<string>;
  bytes: number;
  noteBytes: number;
  readonly publications: Publication[];
}

/**
 * The pending `publish` calls of one peer. A batch is first open for more messages. During overload it may then be
 * paced (held back). Finally the core has it, until it is acknowledged or fails. At most one batch is open and one is
 * paced, and retained batches reach the core in call order.
 *
 * Specification: docs/internals/protocol/timing.md, "Publisher pacing".
 */
export class Publications {
  readonly #pending = new Map<number, PendingBatch>();
  /** The batch that takes new messages. */
  #open: PendingBatch | undefined;
  /** A retained batch that is held back, and keeps growing, during overload. Unretained batches may overtake it. */
  #paced: PendingBatch | undefined;
  #lastToken = 0;
  /** The batch that the core is taking right now. */
  #sendingToken: number | undefined;
  readonly #counts: TopicCounts;
  readonly #schedule: Schedule;

  /** A more exact message for the error `alone`, if there is one. `PeerServices` replaces this default. */
  explainAlone: () => string | undefined = () => undefined;

  constructor(counts: TopicCounts, schedule: Schedule) {
    this.#schedule = schedule;
    this.#counts = counts;
  }

  /** Number of pending batches, including the open one. */
  get size(): number {
    return this.#pending.size;
  }

  /**
   * Adds a message to the open batch. `publication` is settled when that batch is acknowledged or fails.
   *
   * @param content - is not copied, so the caller must not modify it afterwards
   * @param options - `isBorrowed` lifts that rule, and is valid only for a payload that {@link fillsBatch}
   */
  add(content: Content, options: BatchOptions, publication: Publication): void {
    let batch = (options.retain ? this.#paced : undefined) ?? this.#open;
    if (batch !== undefined && !hasCapacity(batch, content, options)) {
      if (options.retain) this.flush();
      else this.#send(batch, true);
      batch = undefined;
    }
    const isFirst = batch === undefined;
    if (batch === undefined) batch = this.#open = this.#begin(options);
    batch.contents.push(content);
    batch.topics.add(content.topic);
    batch.bytes += content.payload.length;
    batch.noteBytes += content.note?.length ?? 0;
    batch.publications.push(publication);
    if (batch.bytes >= batchMaxBytes) this.#send(batch);
    else if (isFirst) {
      this.#schedule.runner.soon(
        () => {
          if (this.#open === batch) this.#send(batch, true);
        },
        options.retain ? this.size - 1 : Math.min(1, this.size - 1),
      );
    }
  }

  /**
   * Closes the paced and the open batch, and passes them to the core, which may report their outcome before this
   * returns.
   */
  flush(): void {
    if (this.#paced !== undefined) this.#send(this.#paced);
    if (this.#open !== undefined) this.#send(this.#open);
  }

  /** @param mayWait - whether a retained batch may be delayed until `PeerCore.publishPauseMs` returns 0 */
  #send(batch: PendingBatch, mayWait = false): void {
    if (this.#open === batch) this.#open = undefined;
    else this.#paced = undefined;
    const { token, contents } = batch;
    const { allowAlone, ack, retain, isBorrowed } = batch.options;
    try {
      const pauseMs = this.#schedule.runner.call((core, now, publishedAt) => {
        const dueInMs = mayWait && retain ? core.publishPauseMs(now) : 0;
        if (dueInMs > 0) return dueInMs;
        this.#count(batch);
        this.#sendingToken = token;
        core.publish(now, { token, contents, allowAlone, ack, retain, isBorrowed, publishedAt });
        return 0;
      });
      if (pauseMs === 0) return;
      this.#paced = batch;
      this.#schedule.after(pauseMs, () => this.#paced === batch && this.#send(batch, true));
    } catch (error) {
      for (const publication of this.#take(token)) publication.reject(error);
    } finally {
      this.#sendingToken = undefined;
    }
  }

  #count({ contents, topics, bytes }: PendingBatch): void {
    if (topics.size === 1) this.#counts.published(contents[0]!.topic, contents.length, bytes);
    else for (const { topic, payload } of contents) this.#counts.published(topic, 1, payload.length);
  }

  /** Removes a published batch from the pending ones. @returns a function that resolves its `publish` promises */
  published({ token, batch, neighbors }: Extract<PeerEvent, { type: "published" }>): () => undefined {
    const publications = this.#take(token);
    const hasWaited = token !== this.#sendingToken;
    return () => {
      for (let i = 0; i < publications.length; i++)
        publications[i]!.resolve(new PublishedMessage(batch, i, neighbors), hasWaited);
    };
  }

  failed({ token, code, message }: Extract<PeerEvent, { type: "publish-failed" }>): void {
    // Share one error. A stack trace for each message of a rejected burst could block until neighbors suspect this
    // peer.
    const error =
      code === "left" ? closedError() : new HearsayError(code, (code === "alone" && this.explainAlone()) || message);
    for (const publication of this.#take(token)) publication.reject(error);
  }

  end(): void {
    this.#open = this.#paced = undefined;
    for (const token of [...this.#pending.keys()])
      for (const publication of this.#take(token)) publication.reject(closedError());
  }

  #begin(options: BatchOptions): PendingBatch {
    const token = ++this.#lastToken;
    const batch = { token, options, contents: [], topics: new Set<string>(), bytes: 0, noteBytes: 0, publications: [] };
    this.#pending.set(token, batch);
    return batch;
  }

  #take(token: number): readonly Publication[] {
    const batch = this.#pending.get(token);
    this.#pending.delete(token);
    return batch?.publications ?? [];
  }
}

/** Makes the `id` only when it is read: most applications never read it. */
class PublishedMessage implements Published {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly seq: number;
  readonly neighbors: number;
  readonly #batch: Batch;

  constructor(batch: Batch, index: number, neighbors: number) {
    this.origin = batch.origin;
    this.epoch = batch.epoch;
    this.seq = batch.seq + index;
    this.neighbors = neighbors;
    this.#batch = batch;
  }

  get id(): string {
    const { publishedAt, address } = this.#batch;
    return printMessageId({ publishedAt, address, seq: this.seq });
  }
}

/** Whether another message fits into a batch. A message that is too large for any batch gets one of its own. */
function hasCapacity(
  batch: PendingBatch,
  { topic, payload, note }: Content,
  { allowAlone, ack, retain }: BatchOptions,
): boolean {
  const { options, contents, topics, bytes } = batch;
  if (options.allowAlone !== allowAlone || options.ack !== ack || contents.length >= batchMax) return false;
  if (options.retain !== retain) return false;
  // An unretained batch goes only to its topic's subscribers, so it can't mix topics.
  if (topics.size >= (retain ? batchTopicsMax : 1) && !topics.has(topic)) return false;
  const noteBytes = batch.noteBytes + (note?.length ?? 0);
  return bytes + payload.length <= batchMaxBytes && hasRoomForNotes(contents.length + 1, topics.size + 1, noteBytes);
}
