/**
 * Turns the calls `publish`, `send` and `enqueue` into messages, and keeps them in the order of the calls. A message
 * that can't go at once waits in the `SendBuffer` of its destination. From there:
 *
 * - **To all.** `Publications` collects a batch, and the core's `Publisher` numbers and signs it. The batch is sent by
 *   direct fan-out or over the broadcast tree (see `core/fanout/direct-fanout.ts`). At each receiver, the `Sequencer`
 *   puts retained batches in order, and the `CoreEventSink` finds the subscriptions.
 * - **To one.** `Unicast` sends the message on the reliable lane of that peer's session, directly or relayed by a
 *   neighbor (see `core/session/remote-process.ts`). It arrives in order, and goes straight to the `CoreEventSink`.
 *
 * The first ack settles the promise. `calls/caller.ts` describes the path of requests and jobs.
 */

import { classicTopic } from "../../../protocol/core/classic.ts";
import type { Content } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { abortError, closedError, HearsayError, rejectionWithCaller } from "../errors.ts";
import type { UnsentEvent } from "../events/send-events.ts";
import { noteOf, writeNote } from "../messages/message-note.ts";
import { checkPayload, PayloadCopies, text } from "../messages/payload.ts";
import { choice } from "../options/option-names.ts";
import type { DrainHooks } from "../scheduling/drain-hooks.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { abortable, type Wait } from "../scheduling/waiting.ts";
import { checkTopic } from "../topics/topic.ts";
import type { EnqueueOptions, PublishOptions, SendOptions } from "./call-options.ts";
import { checkMultipartSize, partBytesOf, partsOf } from "./multipart.ts";
import { type BatchOptions, fillsBatch, type Publications, type Published } from "./publications.ts";
import { Burst, type Outcome, Outgoing, SendBuffer, type Transmit } from "./send-buffer.ts";
import { StrandedMessages } from "./stranded-messages.ts";
import type { Unicast } from "./unicast.ts";

/** A message in the queue of `Peer.enqueue`. */
export interface Queued {
  /**
   * Settles like the promise of `publish` with `allowAlone`, or of `send`. If you don't read this property, a failure
   * is reported as an `unsent` event. If you read it, you must handle its rejection.
   */
  readonly sent: Promise<void>;
}

/** What the sender needs from its peer. */
export interface SenderSources {
  readonly publications: Publications;
  readonly unicast: Unicast;
  readonly schedule: Schedule;
  readonly drainHooks: Pick<DrainHooks, "phase" | "fail">;
  emitLoss(event: UnsentEvent): void;
}

/** The messages of `enqueue` on one topic and to one receiver that have failed since the last report. */
interface Unsent extends Pick<UnsentEvent, "topic" | "to" | "error"> {
  count: number;
  failsDrain: boolean;
}

const strandingTexts = {
  "never-joined": "the peer has closed before it could reach any of its seeds or peers",
  "cut-off": "the peer has closed while it could reach none of the other peers",
};
const unsentAdvice =
  "Catch the rejection of drain and send them again, or use publish with allowAlone for messages that may be lost";

type Payload = Uint8Array | string;

/**
 * An internal option of `Peer.enqueue` for the Redis port. One transaction may publish a million messages, and the port
 * applies its own backpressure, so these messages are never rejected as `busy`. All messages of a {@link Burst} share
 * the result of the last one, and must have the same options.
 */
export const inBursts: unique symbol = Symbol.for("hearsay.inBursts");

/**
 * Sends the messages of one peer. A message bypasses its send buffer only if the buffer is empty, which preserves call
 * order.
 */
export class Sender {
  readonly stranded: StrandedMessages;
  readonly #sources: SenderSources;
  readonly #copies: PayloadCopies;
  readonly #partBytes: number;
  readonly #toAll: SendBuffer;
  /** The buffers for direct messages, by receiver. Empty ones are removed. */
  readonly #toOne = new Map<string, SendBuffer>();
  readonly #unsent = new Map<string, Unsent>();
  #hasFailedDrain = false;
  /** The result of the newest burst. */
  #burstQueued!: Promise<Queued>;

  constructor(sources: SenderSources, maxPayloadBytes: number) {
    this.#sources = sources;
    this.stranded = new StrandedMessages(sources.schedule);
    this.#copies = new PayloadCopies(maxPayloadBytes, "pass inParts: true, or store it elsewhere and pass its address");
    this.#partBytes = partBytesOf(maxPayloadBytes);
    this.#toAll = new SendBuffer(sources.schedule);
  }

  /** The number of buffered messages that have not been passed to the core yet. */
  get waiting(): number {
    return this.#buffers.reduce((sum, { waiting }) => sum + waiting, 0);
  }

  /** Changes whenever a buffered message is acknowledged or fails, so that `close` can detect a stall. */
  get progress(): number {
    return this.#buffers.reduce((sum, { settledCost }) => sum + settledCost, 0);
  }

  publish(topic: string, payload: Payload, options: PublishOptions): Promise<Published> {
    const { allowAlone = false, ack = true, retain = true, inParts, signal } = options;
    // A large message that need not wait is encoded within this call, so an earlier copy would be wasted.
    const isBorrowed = payload instanceof Uint8Array && fillsBatch(payload) && !inParts && this.#toAll.waiting === 0;
    const parts = this.#contentsOf(topic, payload, options, true, isBorrowed);
    const batchOptions = { allowAlone, ack, retain, isBorrowed };
    const { publications } = this.#sources;
    const begin = (wait: Wait<Published>): undefined => {
      if (parts.length === 1 && this.#toAll.waiting === 0) publications.add(parts[0]!, batchOptions, wait);
      else this.#toAll.add(new Outgoing(this.#toAll, parts, this.#publisher(batchOptions), wait as Wait<unknown>));
    };
    if (signal === undefined) {
      return new Promise((resolve) => begin({ resolve, reject: (error) => resolve(rejectionWithCaller(error)) }));
    }
    return abortable(signal, begin);
  }

  send(to: string, topic: string, payload: Payload, options: SendOptions): Promise<void> {
    const parts = this.#contentsOf(topic, payload, options, false);
    const { queue } = this.#sources.schedule;
    return new Promise<void>((resolve) => {
      const wait = {
        resolve: () => resolve(),
        reject(error: unknown): void {
          const fail = (): void => resolve(rejectionWithCaller(error));
          if ((error as HearsayError).code === "gone") queue.resume(to, fail, Sender);
          else fail();
        },
      };
      if (parts.length === 1 && !this.#toOne.get(to)?.waiting) this.#sendTo(to)(parts[0]!, false, wait);
      else {
        const buffer = this.#bufferFor(to);
        buffer.add(new Outgoing(buffer, parts, this.#sendTo(to), wait));
      }
    });
  }

  enqueue(topic: string, payload: Payload, options: EnqueueOptions): Promise<Queued> {
    const { to, retain = true, ack = true, signal } = options;
    const parts = this.#contentsOf(topic, payload, options, to === undefined);
    if (signal?.aborted) throw abortError(signal);
    if (inBursts in options) {
      this.#toAll.addToBurst(parts, () => this.#beginBurst({ allowAlone: true, ack, retain }));
      return this.#burstQueued;
    }
    const buffer = to === undefined ? this.#toAll : this.#bufferFor(to);
    const transmit = to === undefined ? this.#publisher({ allowAlone: true, ack, retain }) : this.#sendTo(to);
    const queued = new QueuedMessage(
      (error) => this.#failed(topic, to, error as HearsayError),
      to === undefined
        ? (published, hasWaited) => published!.neighbors === 0 && this.stranded.add(topic, !retain && !hasWaited)
        : undefined,
    );
    const message = new Outgoing(buffer, parts, transmit, queued);
    if (buffer.hasCapacity) {
      buffer.add(message);
      return Promise.resolve(queued);
    }
    return abortable(signal, ({ resolve, reject }) => {
      const { onUnobservedError } = queued;
      let isQueued = false;
      queued.onUnobservedError = reject;
      message.onQueued = () => {
        isQueued = true;
        queued.onUnobservedError = onUnobservedError;
        resolve(queued);
      };
      buffer.add(message);
      return () => {
        if (!isQueued) message.fail(closedError());
      };
    });
  }

  /** Reports the enqueued messages that end with this peer, because it closes while other peers are missing. */
  reportStranded(): void {
    const { stranding } = this.stranded;
    if (stranding === undefined) return;
    const { cause, counts } = stranding;
    const error = new HearsayError("alone", strandingTexts[cause]);
    for (const [topic, count] of counts) this.#failed(topic, undefined, error, count, cause === "cut-off");
  }

  /** Fails all buffered messages with `closed`, after the core has stopped. */
  end(): void {
    const error = closedError();
    for (const buffer of this.#buffers) buffer.end(error);
    this.#reportUnsent();
  }

  #beginBurst(batchOptions: BatchOptions): Burst {
    const { promise, resolve } = Promise.withResolvers<Queued>();
    const transmit = this.#publisher(batchOptions);
    const last = new QueuedMessage(() => {});
    const open = (parts: Content[], isLast: boolean): Outgoing => {
      const { topic } = parts[0]!;
      const queued = isLast ? last : new QueuedMessage(last.onUnobservedError);
      queued.onUnobservedError = (error) => this.#failed(topic, undefined, error as HearsayError);
      return new Outgoing(this.#toAll, parts, transmit, queued);
    };
    this.#burstQueued = promise;
    return new Burst(open, () => resolve(last));
  }

  get #buffers(): SendBuffer[] {
    return [this.#toAll, ...this.#toOne.values()];
  }

  #bufferFor(to: string): SendBuffer {
    const removeEmpty = (): boolean => this.#toOne.get(to) === buffer && this.#toOne.delete(to);
    const buffer = this.#toOne.getOrInsertComputed(to, () => new SendBuffer(this.#sources.schedule, removeEmpty));
    return buffer;
  }

  #publisher(batchOptions: BatchOptions): Transmit {
    const { publications } = this.#sources;
    return (content, isPart, wait) => {
      if (isPart) publications.flush();
      publications.add(content, batchOptions, wait);
      if (isPart) publications.flush();
    };
  }

  #sendTo(to: string): Transmit {
    return (content, _isPart, wait) => this.#sources.unicast.send(to as PeerId, content, wait);
  }

  /** Checks a message, and copies it unless it is borrowed. */
  #contentsOf(
    topic: string,
    payload: Payload,
    options: SendOptions,
    isPublished: boolean,
    isBorrowed = false,
  ): Content[] {
    checkTopic(topic);
    if (isPublished && topic === classicTopic) {
      throw new HearsayError("bad-topic", `the topic "${classicTopic}" is reserved for messages of classic peers`);
    }
    const note = noteOf(options, this.#sources.schedule.clockMs);
    let small = payload;
    if (options.inParts !== undefined && choice("inParts", options.inParts, [true, false])) {
      checkPayload(payload);
      checkMultipartSize(payload.length);
      // UTF-8 needs at most three bytes for each UTF-16 unit.
      if (typeof payload === "string" && 3 * payload.length > this.#partBytes) small = text(payload);
      if (typeof small !== "string" && small.length > this.#partBytes) {
        checkMultipartSize(small.length);
        return partsOf(topic, small, note, this.#partBytes);
      }
    }
    return [
      { topic, payload: isBorrowed ? this.#copies.borrow(small) : this.#copies.copy(small), note: writeNote(note) },
    ];
  }

  #failed(topic: string, to: string | undefined, error: HearsayError, count = 1, mayFailDrain = true): void {
    if (this.#unsent.size === 0) void this.#sources.schedule.runner.nextTurn().then(() => this.#reportUnsent());
    const unsent = this.#unsent.getOrInsert(`${to} ${topic}`, { topic, to, count: 0, error, failsDrain: false });
    unsent.count += count;
    unsent.failsDrain ||= mayFailDrain && this.#sources.drainHooks.phase !== "idle";
  }

  #reportUnsent(): void {
    for (const { topic, to, count, error, failsDrain } of this.#unsent.values()) {
      const what = `${count} of the queued messages on ${JSON.stringify(topic)}${to === undefined ? "" : ` to ${to}`}`;
      const message = `${what} failed: ${error.message}`;
      this.#sources.emitLoss({ type: "unsent", topic, to, count, error, message });
      if (failsDrain && !this.#hasFailedDrain && !this.#isLeaving(to)) {
        this.#hasFailedDrain = true;
        const code = error.code === "alone" ? "alone" : "timeout";
        this.#sources.drainHooks.fail(new HearsayError(code, `${message}. ${unsentAdvice}`, { cause: error }));
      }
    }
    this.#unsent.clear();
  }

  /** Whether a receiver leaves gracefully or has left, and so no longer wants its messages. */
  #isLeaving(to: string | undefined): boolean {
    if (to === undefined) return false;
    const peer = this.#sources.schedule.runner.call((core) => core.peer(to as PeerId));
    return peer !== undefined && (peer.status === "left" || peer.isDraining);
  }
}

/** Makes the promise `sent` only when it is read. */
class QueuedMessage implements Queued, Outcome {
  /** Called with a failure if the application has not read `sent`. */
  onUnobservedError: (error: unknown) => void;
  #sent: PromiseWithResolvers<void> | undefined;
  #outcome: "sent" | { readonly error: unknown } | undefined;
  readonly #onSent: Outcome["resolve"] | undefined;

  constructor(onUnobservedError: (error: unknown) => void, onSent?: Outcome["resolve"]) {
    this.onUnobservedError = onUnobservedError;
    this.#onSent = onSent;
  }

  get sent(): Promise<void> {
    if (this.#sent === undefined) {
      this.#sent = Promise.withResolvers<void>();
      if (this.#outcome === "sent") this.#sent.resolve();
      else if (this.#outcome !== undefined) this.#sent.reject(this.#outcome.error);
    }
    return this.#sent.promise;
  }

  resolve(published: Published | undefined, hasWaited?: boolean): void {
    this.#outcome = "sent";
    this.#sent?.resolve();
    this.#onSent?.(published, hasWaited);
  }

  reject(error: unknown): void {
    this.#outcome = { error };
    if (this.#sent === undefined) this.onUnobservedError(error);
    else this.#sent.reject(error);
  }
}
