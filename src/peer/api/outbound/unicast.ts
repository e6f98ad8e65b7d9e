/**
 * Direct messages, requests and replies. `send`, `ask`, `request` and `dispatch` all build on these.
 *
 * ```ts
 * peer.answer("load", () => json(loadavg()));
 * const { answers, missing } = await other.ask("load");
 * ```
 *
 * `ask` resolves when each peer has answered, died, left or timed out. So each missing answer has a peer and a reason.
 */

import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import type { Content } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Direct, DirectKind } from "../../../protocol/core/model/message.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { DirectFailure, UnansweredReason } from "../../../protocol/core/peer-events.ts";
import type { OrderingKey, ReliableMessages } from "../../../protocol/core/session/reliable-sender.ts";
import { closedError, type ErrorDetail, HearsayError } from "../errors.ts";
import type { UnicastEvent } from "../events/send-events.ts";
import type { NativePeerState } from "../membership/peer-filter.ts";
import { isExpired, type MessageHeaders, type Note, noHeaders, readNote } from "../messages/message-note.ts";
import { type Bytes, viewOf, WithPayload } from "../messages/payload.ts";
import { makePrintable } from "../messages/printing.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { abortable, type Wait } from "../scheduling/waiting.ts";
import { controlTopic } from "../topics/topic.ts";

/** The answer of one peer. `Value`: the type of its JSON. */
export class Answer<Value = unknown> extends WithPayload<Value> {
  /** State of the peer when it was asked. */
  readonly peer: PeerState;
  /** The bytes of the answer. Empty if the responder has returned nothing. */
  readonly payload: Bytes;
  /** Empty if the responder has set none. */
  declare readonly headers: MessageHeaders;
  /** When the answer expires, in milliseconds since 1970, by the responder's clock. See `expiresInMs`. */
  declare readonly expiresAt: number | undefined;

  static {
    Object.assign(Answer.prototype, { headers: noHeaders, expiresAt: undefined });
    makePrintable(Answer.prototype);
  }

  constructor(peer: PeerState, payload: Bytes, note?: Note) {
    super();
    this.peer = peer;
    this.payload = payload;
    if (note?.headers !== undefined) this.headers = note.headers;
    if (note?.expiresAt !== undefined) this.expiresAt = note.expiresAt;
  }
}

/** A peer that did not answer. */
export interface MissingAnswer {
  /** State of the peer when it was asked. */
  readonly peer: PeerState;
  /**
   * Why there is no answer:
   *
   * - `dead`, `left`: the peer has died or left.
   * - `timeout`: it is alive, but did not answer in time; or the request or the answer has expired.
   * - `no-handler`: it does not answer requests on this topic.
   * - `failed`: its responder threw an error, its answer could not be delivered, too many messages already waited for
   *   it, it is overloaded, or this peer was closed.
   */
  readonly reason: "dead" | "left" | "timeout" | "no-handler" | "failed";
  /** A human-readable description of what went wrong. */
  readonly message: string;
  /** With `failed`: the code and data of the `AnswerError` that its responder has thrown. */
  readonly detail?: ErrorDetail;
}

/** The result of `Peer.ask`. */
export interface Answers<Value = unknown> {
  /** The answers, in order of arrival. */
  readonly answers: readonly Answer<Value>[];
  /** The peers that did not answer, each with the reason. */
  readonly missing: readonly MissingAnswer[];
}

/** Why a request has no answer. */
export type NoReplyReason = Exclude<UnansweredReason, "recalled"> | "no-handler" | "failed" | "expired";

/** Receives the outcome of one request. It may be called during a core input, so it must not call the core. */
export interface ReplyHandler {
  /** Whether the handler accepts several replies, as a stream does, until `Unicast.forget` is called. */
  readonly staysOpen?: boolean;
  /**
   * Whether the request can be rerouted. It then gets `no-handler` if the peer drains or leaves before receiving it.
   */
  readonly isMovable?: boolean;
  /** Lets successful, non-streamed replies be delivered back to back: see `QueuedCall.group`. */
  readonly group?: object | undefined;
  /**
   * Whether replies to this control request reach the application. Only then are they ordered in the `HandlerQueue`.
   */
  readonly isForApplication?: boolean;
  answered(payload: Bytes, note: Note | undefined): void;
  /** @param message - a human-readable description of what went wrong */
  missing(reason: NoReplyReason, message: string, note: Note | undefined): void;
}

interface PendingRequest {
  readonly handler: ReplyHandler;
  readonly to: PeerId;
  readonly isOrdered: boolean;
  /** Number of this request's replies that are waiting in the `HandlerQueue`. */
  queued: number;
}

/** What a reply needs of the request that it answers. */
interface Question {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly address: Address;
  readonly seq: number;
  readonly topic: string;
  /** Undefined for an `ask`. */
  readonly call: number | undefined;
}

interface AskLimits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

interface ReplyOptions extends Pick<ReliableMessages, "isBulk"> {
  /** Default: the number of the call, so that its replies keep their order. */
  readonly orderingKey?: OrderingKey | undefined;
  /** Settled when the reply is acknowledged. With `false` it is not tracked, and `close` does not wait for it. */
  readonly wait?: Wait<undefined> | false;
}

/** Tracks the delivery of a reply. No promise can report its loss, so `drain` counts those lost at shutdown. */
export class AnswerWait implements Wait<undefined> {
  readonly resolve: () => void;
  readonly reject: () => void;

  /** @param settled - called by the core when the answer has arrived, or never will */
  constructor(settled: () => void) {
    this.resolve = this.reject = settled;
  }
}

const ignored = new AnswerWait(() => {});

/** Tracks the reply of an internal responder. A queue resends a call whose reply is lost, so that loss fails no drain. */
export const internalReplyWait: Wait<undefined> = { resolve() {}, reject() {} };

/**
 * Matches the core's acknowledgements and replies to the calls that await them, by a token that is never reused. Each
 * call gets an outcome unless it is forgotten or withdrawn. A reply to the application never overtakes its sender's
 * earlier messages.
 *
 * Specification: docs/internals/protocol/sessions.md, "Direct messages".
 */
export class Unicast {
  #lostAnswers = 0;
  readonly #sending = new Map<number, Wait<undefined>>();
  readonly #pending = new BusyMap<number, PendingRequest>();
  readonly #schedule: Schedule;
  #lastToken = 0;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Number of replies that were still unacknowledged when this peer left. */
  get lostAnswers(): number {
    return this.#lostAnswers;
  }

  /** Number of unacknowledged messages and replies. */
  get unacked(): number {
    return this.#sending.size;
  }

  /** How many of those are replies of internal responders. */
  get unackedInternalReplies(): number {
    return [...this.#sending.values()].filter((wait) => wait === internalReplyWait).length;
  }

  /** Sends a message to one peer. `wait` is resolved when that peer acknowledges it. */
  send(to: PeerId, content: Content, wait: Wait<undefined>): void {
    const token = ++this.#lastToken;
    this.#sending.set(token, wait);
    this.#schedule.runner.call((core, now, publishedAt) =>
      core.send(now, {
        token,
        to,
        kind: "message",
        orderingKey: "message",
        about: 0,
        contents: [content],
        publishedAt,
      }),
    );
  }

  /** Asks one peer. The reply may come before this returns. @returns a token for {@link forget} */
  question(
    to: PeerId,
    orderingKey: OrderingKey,
    content: Content,
    answerWithinMs: number,
    handler: ReplyHandler,
  ): number {
    const token = ++this.#lastToken;
    const isControl = content.topic === controlTopic;
    this.#pending.set(token, { handler, to, isOrdered: !isControl || handler.isForApplication === true, queued: 0 });
    this.#schedule.runner.call((core, now, publishedAt) =>
      core.send(now, {
        token,
        to,
        kind: "question",
        about: 0,
        contents: [content],
        publishedAt,
        answerWithinMs,
        isControl,
        staysOpen: handler.staysOpen,
        isMovable: handler.isMovable,
        orderingKey,
      }),
    );
    return token;
  }

  /** Stops waiting for a reply. The other peer is not notified. */
  forget(token: number): void {
    if (this.#pending.delete(token)) this.#schedule.runner.call((core) => core.questions.delete(token));
  }

  /**
   * Like `Schedule.after`, but a request must not time out while its reply is waiting in the handler queue. If one of
   * these requests has such a reply, `code` is queued behind it, and can still be canceled.
   */
  timeout(delayMs: number, tokens: () => readonly number[], code: () => void): () => void {
    let isCancelled = false;
    const cancel = this.#schedule.after(delayMs, () => {
      const replied = tokens()
        .map((token) => this.#pending.get(token))
        .find((open) => open?.queued);
      if (replied === undefined) code();
      else this.#schedule.queue.resume(replied.to, () => isCancelled || code());
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  /** Withdraws a request that is still waiting for a connection. @returns false if it may have been sent */
  withdraw(token: number): boolean {
    return this.#schedule.runner.call((core) => core.questions.withdraw(token)) && this.#pending.delete(token);
  }

  /** Sends a reply. If it can't be delivered, the core reports a failure to the caller. */
  reply(question: Question, kind: DirectKind, payload: Uint8Array, note?: string, options?: ReplyOptions): void {
    // After shutdown no reply is needed, because the caller learns that this peer has left or died.
    if (this.#schedule.isEnded) return;
    const { origin: to, epoch, address, seq: about, topic } = question;
    const token = ++this.#lastToken;
    if (options?.wait !== false) this.#sending.set(token, options?.wait ?? ignored);
    // A closing peer takes the refusal of its `ask` as proof that our earlier requests have arrived. The refusal
    // therefore shares their ordering key.
    const orderingKey = options?.orderingKey ?? question.call ?? (kind === "no-handler" ? "question" : "none");
    const contents = [{ topic, payload, note }];
    const asker = { id: to, epoch, address };
    this.#schedule.runner.call((core, now, publishedAt) =>
      core.send(now, { token, to, kind, about, contents, publishedAt, asker, orderingKey, isBulk: options?.isBulk }),
    );
  }

  /** Asks these peers. Resolves when each has answered, or can't answer any more. */
  ask(peers: readonly NativePeerState[], content: Content, { timeoutMs, signal }: AskLimits): Promise<Answers> {
    return abortable(signal, ({ resolve }) => {
      const answers: Answer[] = [];
      const missing: MissingAnswer[] = [];
      const settle = (): void => {
        if (answers.length + missing.length === peers.length) resolve({ answers, missing });
      };
      settle();
      const tokens = peers.map((peer) =>
        this.question(peer.id, "none", content, timeoutMs, {
          group: Unicast,
          answered(payload, note) {
            answers.push(new Answer(peer, payload, note));
            settle();
          },
          missing(reason, message, note) {
            missing.push({
              peer,
              reason: publicReasonOf(reason),
              message,
              ...(note?.detail && { detail: note.detail }),
            });
            settle();
          },
        }),
      );
      return () => {
        for (const token of tokens) this.forget(token);
      };
    });
  }

  notify(event: UnicastEvent): void {
    switch (event.type) {
      case "answered": {
        const { token, message } = event;
        const note = readNote(message.batch.notes?.[0]);
        const hasExpired = isExpired(note, this.#schedule.clockMs);
        const isPlain = message.kind === "answer" && note?.state === undefined && !hasExpired;
        this.#deliverInOrder(token, isPlain, () => this.#onReply(token, message, note, hasExpired));
        break;
      }
      case "unanswered": {
        const { token, reason } = event;
        const deliver = (): void =>
          this.#take(token)?.missing(reason === "recalled" ? "no-handler" : reason, unanswered[reason], undefined);
        if (reason === "dead" || reason === "left") this.#deliverInOrder(token, false, deliver);
        else deliver();
        break;
      }
      default: {
        const wait = this.#sending.get(event.token);
        this.#sending.delete(event.token);
        if (event.type === "send-failed" && event.code === "left" && wait instanceof AnswerWait) this.#lostAnswers++;
        if (event.type === "sent") wait?.resolve(undefined);
        else wait?.reject(event.code === "left" ? closedError() : new HearsayError(event.code, failures[event.code]));
      }
    }
  }

  end(): void {
    for (const wait of this.#sending.values()) wait.reject(closedError());
    this.#sending.clear();
    for (const token of [...this.#pending.keys()]) this.#take(token)?.missing("closed", unanswered.closed, undefined);
  }

  /** Delivers the outcome of a request after everything that the same peer has sent before it. */
  #deliverInOrder(token: number, isPlain: boolean, deliver: () => void): void {
    const open = this.#pending.get(token);
    if (!open?.isOrdered) {
      deliver();
      return;
    }
    const settle = (): void => {
      open.queued--;
      deliver();
    };
    open.queued++;
    this.#schedule.queue.resume(open.to, settle, isPlain ? open.handler.group : undefined);
  }

  #take(token: number): ReplyHandler | undefined {
    const handler = this.#pending.get(token)?.handler;
    this.#pending.delete(token);
    return handler;
  }

  #onReply(token: number, { kind, batch }: Direct, note: Note | undefined, hasExpired: boolean): void {
    const handler = this.#pending.get(token)?.handler;
    if (handler === undefined) return;
    if (!handler.staysOpen) this.#pending.delete(token);
    const payload = batch.open((_seq, _topic, memory, offset, length) => viewOf(memory, offset, length))[0]!;
    if (note?.state === "busy") handler.missing("busy", "it is overloaded, and has not started the call", note);
    else if (kind === "no-handler") handler.missing("no-handler", "it has no responder for this topic", note);
    else if (note?.state === "expired") handler.missing("expired", "the request had expired when it arrived", note);
    else if (kind !== "answer") handler.missing("failed", new TextDecoder().decode(payload), note);
    else if (hasExpired) handler.missing("expired", "its answer had expired", note);
    else handler.answered(payload, note);
  }
}

function publicReasonOf(miss: NoReplyReason): MissingAnswer["reason"] {
  if (miss === "expired") return "timeout";
  return miss === "busy" || miss === "closed" ? "failed" : miss;
}

const unanswered: Readonly<Record<UnansweredReason, string>> = {
  dead: "it died before answering",
  left: "it left before answering",
  timeout: "it did not answer in time",
  busy: "too many messages are already queued for it",
  recalled: "it is draining or has left, and did not receive the request",
  closed: "this peer was closed before the answer came",
};

const failures: Readonly<Record<DirectFailure, string>> = {
  gone: "that peer has died or left, or is unknown. It may still have received the message",
  busy: "too many messages are already queued for that peer, or wait there for a listener: send more slowly, or await each message",
  timeout: "that peer has not acknowledged the message, but may have received it",
  left: "this peer has left the network",
};
