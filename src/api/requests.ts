/**
 * Messages to one peer, and questions to many.
 *
 * ```ts
 * peer.answer("load", () => json(loadavg()));
 * const { answers, missing } = await other.ask("load");
 * ```
 *
 * `ask` resolves when each peer has answered, died, left or timed out. So each missing answer has a peer and a reason.
 */

import type { DirectRequest } from "../core/direct/direct.js";
import type { PeerId } from "../core/identity.js";
import type { Direct, DirectKind } from "../core/message.js";
import type { DirectFailure, PeerEvent, UnansweredReason } from "../core/peer-events.js";
import type { PeerState } from "../core/record.js";
import { closedError, HearsayError } from "./errors.js";
import { type Bytes, PayloadCopies, WithPayload } from "./payload.js";
import { messagesOf, type ReceivedMessage } from "./received-message.js";
import { Responders } from "./responders.js";
import type { PeerRunner } from "./runner.js";
import type { Wait } from "./waiting.js";
import { abortable } from "./waiting.js";

export type { Responder } from "./responders.js";

/** Events of a core about direct messages. */
export type RequestEvent = Extract<
  PeerEvent,
  { readonly type: "direct" | "answered" | "unanswered" | "sent" | "send-failed" }
>;

/** The answer of one peer. */
export class Answer extends WithPayload {
  /** State of the peer when it was asked. */
  readonly peer: PeerState;
  readonly payload: Bytes;

  constructor(peer: PeerState, payload: Bytes) {
    super();
    this.peer = peer;
    this.payload = payload;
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
   * - `timeout`: it is alive, but did not answer in time.
   * - `no-handler`: it does not answer questions on this topic.
   * - `failed`: its responder threw an error, its answer could not be delivered, too many messages already waited for
   *   it, or this peer was closed.
   */
  readonly reason: "dead" | "left" | "timeout" | "no-handler" | "failed";
  /** For people: what went wrong. */
  readonly message: string;
}

/** The result of a question. */
export interface Answers {
  /** In the order of arrival. */
  readonly answers: readonly Answer[];
  readonly missing: readonly MissingAnswer[];
}

/** A question to one of several peers. */
interface Asked {
  readonly peer: PeerState;
  answered(answer: Answer): void;
  missing(reason: MissingAnswer["reason"], message: string): void;
}

interface HowToAsk {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The application's side of one peer's direct messages. */
export class Requests {
  readonly responders = new Responders((question, kind, payload) => this.#reply(question, kind, payload));
  readonly #sending = new Map<number, Wait<void>>();
  readonly #asked = new Map<number, Asked>();
  #runner: PeerRunner | undefined;
  #copies = new PayloadCopies(0);
  #maxPayloadBytes = 0;
  #lastToken = 0;
  #isEnded = false;

  /** Messages and answers that their receivers have not confirmed. */
  get unconfirmed(): number {
    return this.#sending.size;
  }

  /** Sets the core that sends the messages. */
  start(runner: PeerRunner, maxPayloadBytes: number): void {
    this.#runner = runner;
    this.#maxPayloadBytes = maxPayloadBytes;
    this.#copies = new PayloadCopies(maxPayloadBytes);
  }

  /** Sends a message to one peer. Resolves when that peer has it. */
  send(to: PeerId, topic: string, payload: Uint8Array | string): Promise<void> {
    const bytes = this.#copies.copy(payload);
    return new Promise((resolve, reject) => {
      const token = ++this.#lastToken;
      this.#sending.set(token, { resolve, reject });
      this.#send({ token, to, kind: "message", about: 0 }, topic, bytes);
    });
  }

  /** Asks these peers. Resolves when each has answered, or can't answer any more. */
  ask(peers: readonly PeerState[], topic: string, payload: Uint8Array | string, how: HowToAsk): Promise<Answers> {
    const { timeoutMs, signal } = how;
    const bytes = this.#copies.copy(payload);
    return abortable(signal, ({ resolve }) => {
      const answers: Answer[] = [];
      const missing: MissingAnswer[] = [];
      const settle = () => {
        if (answers.length + missing.length === peers.length) resolve({ answers, missing });
      };
      const tokens = peers.map((peer) => {
        const token = ++this.#lastToken;
        this.#asked.set(token, {
          peer,
          answered(answer) {
            answers.push(answer);
            settle();
          },
          missing(reason, message) {
            missing.push({ peer, reason, message });
            settle();
          },
        });
        return token;
      });
      settle();
      for (const [index, { id }] of peers.entries()) {
        const request = {
          token: tokens[index]!,
          to: id!,
          kind: "question",
          about: 0,
          answerWithinMs: timeoutMs,
        } as const;
        this.#send(request, topic, bytes);
      }
      return () => {
        for (const token of tokens) if (this.#asked.delete(token)) this.#runner!.call((core) => core.forget(token));
      };
    });
  }

  notify(event: RequestEvent): void {
    switch (event.type) {
      case "direct":
        for (const question of messagesOf(event.message.batch)) {
          this.#runner!.isolated(() => void this.responders.run(question));
        }
        break;
      case "answered":
        this.#answered(event.token, event.message);
        break;
      case "unanswered":
        this.#take(event.token)?.missing(...unanswered[event.reason]);
        break;
      case "sent":
        this.#sending.get(event.token)?.resolve();
        this.#sending.delete(event.token);
        break;
      case "send-failed": {
        const { token, code } = event;
        const error = code === "left" ? closedError() : new HearsayError(code, failures[code]);
        this.#sending.get(token)?.reject(error);
        this.#sending.delete(token);
      }
    }
  }

  end(): void {
    this.#isEnded = true;
    for (const { reject } of this.#sending.values()) reject(closedError());
    this.#sending.clear();
    for (const token of [...this.#asked.keys()]) this.#take(token)!.missing(...unanswered.closed);
  }

  #send(request: Omit<DirectRequest, "contents" | "publishedAt">, topic: string, payload: Uint8Array): void {
    const contents = [{ topic, payload }];
    this.#runner!.call((core, now, publishedAt) => core.send(now, { ...request, contents, publishedAt }));
  }

  #take(token: number): Asked | undefined {
    const asked = this.#asked.get(token);
    this.#asked.delete(token);
    return asked;
  }

  #answered(token: number, { kind, batch }: Direct): void {
    const asked = this.#take(token);
    const payload = messagesOf(batch)[0]!.payload;
    if (kind === "answer") asked?.answered(new Answer(asked.peer, payload));
    else if (kind === "no-handler") asked?.missing("no-handler", "it answers no questions on this topic");
    else asked?.missing("failed", new TextDecoder().decode(payload));
  }

  #reply(question: ReceivedMessage, kind: DirectKind, payload: Uint8Array | string): void {
    // The asker learns that this peer has left or died.
    if (this.#isEnded) return;
    const { origin, epoch, address, seq, topic } = question;
    const bytes = this.#copies.copy(kind === "failure" ? payload.slice(0, this.#maxPayloadBytes) : payload);
    const token = ++this.#lastToken;
    // Only `close` waits for the outcome. If the answer can't be delivered, the core tells the asker.
    this.#sending.set(token, { resolve() {}, reject() {} });
    this.#send({ token, to: origin, kind, about: seq, asker: { id: origin, epoch, address } }, topic, bytes);
  }
}

const unanswered: Readonly<Record<UnansweredReason, readonly [MissingAnswer["reason"], string]>> = {
  dead: ["dead", "it died, and had not answered"],
  left: ["left", "it left, and had not answered"],
  timeout: ["timeout", "it did not answer in time"],
  busy: ["failed", "too many messages already wait for it"],
  closed: ["failed", "this peer was closed before the answer came"],
};

const failures: Readonly<Record<DirectFailure, string>> = {
  gone: "that peer has died or left, or is unknown. It may still have received the message",
  busy: "too many messages already wait for that peer: send more slowly, or await each message",
  timeout: "that peer has not confirmed the message, but may have received it",
  left: "this peer has left the network",
};
