/** Runs the application's responders, and makes one reply for each question. */
import type { PeerId } from "../core/identity.js";
import type { DirectKind } from "../core/message.js";
import { HearsayError } from "./errors.js";
import type { ReceivedMessage } from "./received-message.js";
import { isWantedTopic } from "./topic.js";

/** Gets a question, and returns the answer: bytes, text, nothing, or a promise of these. */
export type Responder = (
  question: ReceivedMessage,
) => Uint8Array | string | undefined | Promise<Uint8Array | string | undefined>;

/** Sends a reply. Throws if the payload can't be sent. */
type Reply = (question: ReceivedMessage, kind: DirectKind, payload: Uint8Array | string) => void;

/** The responders of one peer. */
export class Responders {
  readonly #responders = new Map<string, Responder>();
  readonly #reply: Reply;
  #running = 0;
  /** Set while the peer closes. */
  #onlyAsker: PeerId | undefined;

  constructor(reply: Reply) {
    this.#reply = reply;
  }

  /** Number of questions that were taken, and have no reply yet. */
  get running(): number {
    return this.#running;
  }

  /** Answers questions on a topic. @returns a function that ends it */
  add(topic: string, responder: Responder): () => void {
    if (this.#responders.has(topic)) {
      throw new HearsayError(
        "bad-option",
        `this peer already answers questions on ${JSON.stringify(topic)}: end that responder first`,
      );
    }
    this.#responders.set(topic, responder);
    return () => {
      if (this.#responders.get(topic) === responder) this.#responders.delete(topic);
    };
  }

  /**
   * Takes no more questions, except this peer's own, which a running responder may need. Other askers get `left` with
   * this peer's goodbye. An earlier refusal would make them ask the same owner again.
   */
  drain(self: PeerId): void {
    this.#onlyAsker = self;
  }

  /** Replies to a question. */
  async run(question: ReceivedMessage): Promise<void> {
    if (this.#onlyAsker !== undefined && question.origin !== this.#onlyAsker) return;
    this.#running++;
    // Wait until the core has finished with the question.
    await undefined;
    try {
      const responder = this.#responderOf(question.topic);
      if (responder === undefined) this.#reply(question, "no-handler", "");
      else this.#reply(question, "answer", (await responder(question)) ?? "");
    } catch (error) {
      this.#reply(question, "failure", textOf(error));
    } finally {
      this.#running--;
    }
  }

  /** The responder of exactly this topic, or else the one with the longest matching beginning. */
  #responderOf(topic: string): Responder | undefined {
    const exact = this.#responders.get(topic);
    if (exact !== undefined) return exact;
    const fitting = [...this.#responders.keys()].filter((wanted) => isWantedTopic(wanted, topic));
    return this.#responders.get(fitting.sort((a, b) => b.length - a.length)[0] ?? topic);
  }
}

/** Maximum length of an error message that is sent to the asking peer, in characters. */
const errorCharactersMax = 1_000;

function textOf(error: unknown): Uint8Array {
  let text: string;
  try {
    text = String(error instanceof Error ? error.message : error);
  } catch {
    text = "the responder threw a value that has no text";
  }
  return new TextEncoder().encode(text.slice(0, errorCharactersMax));
}
