/**
 * The classic text protocol: bytes ⇄ {@link ClassicMessage}. Reading never throws, and never holds many bytes.
 *
 * Writing is exact, because other programs compare these texts and their hashes. Reading is tolerant. The texts have no
 * length and no terminator: the original takes each read as one message, but TCP can split and join them. So a
 * {@link ClassicReader} parses at three points. When a chunk arrives, it returns the messages that no further byte
 * could change. After a short silence, it also returns those that look complete. When the connection ends, it parses
 * all remaining bytes. `classic/requests.ts` says how messages are told apart.
 */

import type { ClassicMessage } from "../core/classic.ts";
import { connectAccepted, readConnectAccepted, readLivenessReply, readPeerList, replyHead } from "./classic/answers.ts";
import { reportText } from "./classic/death-reports.ts";
import { bracketed, connectHead, livenessHead, type Moment, maxClassicMessageBytes } from "./classic/fields.ts";
import { HeldBytes } from "./classic/held-bytes.ts";
import { readRequests, type TextReading } from "./classic/requests.ts";
import { readUtf8, utf8Length } from "./classic/utf8.ts";
import type { ClassicRefusal } from "./refusals.ts";

export { maxClassicMessageBytes };

/** Maximum size of a peer list that is read here. Original seeds send their whole list, whatever its length. */
const maxReadListBytes = 1_048_576;

/** Maximum length of {@link ClassicRefusal.preview}. */
const maxPreviewLength = 80;

const encoder = new TextEncoder();

/**
 * The bytes of a message, exactly as the original writes them. A gossip is its `text`, byte for byte. The caller
 * respects the limit {@link maxClassicMessageBytes}, or for a peer list the seed's `maxListBytes`.
 */
export function encodeClassic(message: ClassicMessage): Uint8Array {
  return encoder.encode(textOf(message));
}

function textOf(message: ClassicMessage): string {
  switch (message.type) {
    case "registration":
      return message.address;
    case "peer-list":
      return message.peers.join(",");
    case "connect-request":
      return `${connectHead}${message.from}`;
    case "connect-accepted":
      return connectAccepted;
    case "liveness-request":
      return `${livenessHead}${message.timestamp}:${bracketed(message.ip)}`;
    case "liveness-reply":
      return `${replyHead}${message.timestamp}:${bracketed(message.ip)}:${bracketed(message.ownIp)}`;
    case "gossip":
      return message.text;
    case "death-report":
      return message.text ?? reportText(message);
  }
}

/** What the other side may send: gossip and all kinds of requests, one specific answer, or nothing. */
export type ClassicExpectation = "requests" | "peer-list" | "connect-accepted" | "liveness-reply" | "nothing";

/** The kind of answer that is expected on the same connection after this message was sent. */
export function answerTo(message: ClassicMessage): ClassicExpectation {
  switch (message.type) {
    case "registration":
      return "peer-list";
    case "connect-request":
      return "connect-accepted";
    case "liveness-request":
      return "liveness-reply";
    default:
      return "nothing";
  }
}

/** The result of one call to a reader. If there is a refusal, the messages preceded it and are still valid. */
export interface ClassicReading {
  readonly messages: ClassicMessage[];
  readonly refusal?: ClassicRefusal;
}

/** What a reader must know of its connection. */
export interface ClassicReaderOptions {
  readonly expects: ClassicExpectation;
  /** Source IP of the connection. Decides how registrations without a separator are split. */
  readonly remoteIp: string;
  /** For `peer-list`: the port that this side registered. A complete list ends with it. */
  readonly ownPort?: number | undefined;
}

/**
 * Reads one direction of one connection. Call {@link push} with each chunk, {@link quiet} when it is {@link waiting}
 * and nothing came for some 150 ms, and {@link end} when the other side has ended.
 *
 * After a refusal or the expected answer, it ignores all bytes. It holds 1,024 undecided bytes at most (a list: 1 MiB).
 */
export class ClassicReader {
  readonly expects: ClassicExpectation;
  readonly #remoteIp: string;
  readonly #ownPort: number | undefined;
  readonly #held = new HeldBytes();
  #first = true;
  #done: boolean;

  constructor(options: ClassicReaderOptions) {
    this.expects = options.expects;
    this.#remoteIp = options.remoteIp;
    this.#ownPort = options.ownPort;
    this.#done = options.expects === "nothing";
  }

  /** Whether unparsed bytes are buffered, which {@link quiet} may turn into a message. */
  get waiting(): boolean {
    return this.#held.length > 0;
  }

  get heldBytes(): number {
    return this.#held.length;
  }

  /**
   * Takes the next bytes, and returns the messages that no further byte could change. The remaining bytes are copied
   * into a buffer.
   */
  push(bytes: Uint8Array): ClassicReading {
    const limit = this.expects === "peer-list" ? maxReadListBytes : maxClassicMessageBytes;
    const messages: ClassicMessage[] = [];
    let taken = 0;
    while (!this.#done && taken < bytes.length) {
      // Take at most one byte above the limit, so that the result does not depend on how the stream was cut.
      const piece = bytes.subarray(taken, taken + limit + 1 - this.#held.length);
      this.#held.append(piece);
      taken += piece.length;
      const reading = this.#decide("open", messages, bytes.subarray(taken));
      if (reading.refusal !== undefined) return reading;
      if (this.#held.length > limit) return this.#refuse("too-long", messages, bytes.subarray(taken));
    }
    return { messages };
  }

  /**
   * Called after a silence: parses the complete messages, and keeps bytes that may begin another.
   *
   * @param isStalled - the silence is so long that a number after `ts:ip:` is no longer taken for an unfinished port
   */
  quiet(isStalled = false): ClassicReading {
    return this.#done ? { messages: [] } : this.#decide(isStalled ? "stalled" : "quiet", []);
  }

  /** Called when the other side has ended: parses all remaining bytes, and holds nothing afterwards. */
  end(): ClassicReading {
    if (this.#done) return { messages: [] };
    const reading = this.#decide("ended", []);
    if (reading.refusal === undefined) this.#finish();
    return reading;
  }

  #decide(moment: Moment, messages: ClassicMessage[], unread: Uint8Array = new Uint8Array(0)): ClassicReading {
    // Parsing a list again at each chunk would take quadratic time, so it is parsed only at its end.
    if (moment === "open" && this.expects === "peer-list") return { messages };
    const { text, tail } = readUtf8(this.#held.view);
    const reading = this.#readText(text, tail === "ends" ? moment : "open");
    for (const message of reading.messages) messages.push(message);
    if (messages.length > 0) this.#first = false;
    this.#held.drop(reading.consumed === 0 ? 0 : utf8Length(text.slice(0, reading.consumed)));
    if (reading.refusal !== undefined) return this.#refuse(reading.refusal, messages, unread);
    if (this.#done) this.#finish();
    else if (tail === "broken" || (tail === "unfinished" && moment === "ended")) {
      return this.#refuse("not-utf8", messages, unread);
    }
    return { messages };
  }

  #readText(text: string, moment: Moment): TextReading {
    if (this.expects === "requests") {
      return readRequests(text, { moment, remoteIp: this.#remoteIp, first: this.#first });
    }
    const answer =
      this.expects === "connect-accepted"
        ? readConnectAccepted(text, moment)
        : this.expects === "liveness-reply"
          ? readLivenessReply(text, moment)
          : readPeerList(text, moment, this.#ownPort);
    if (answer === "wait") return { messages: [], consumed: 0 };
    if (typeof answer === "string") return { messages: [], consumed: 0, refusal: answer };
    this.#done = true;
    return { messages: [answer], consumed: text.length };
  }

  #refuse(reason: ClassicRefusal["reason"], messages: ClassicMessage[], unread: Uint8Array): ClassicReading {
    const bytes = this.#held.length + unread.length;
    const preview = previewOf(this.#held.view, unread);
    this.#finish();
    return { messages, refusal: { reason, bytes, preview } };
  }

  #finish(): void {
    this.#done = true;
    this.#held.drop(this.#held.length);
  }
}

function previewOf(...parts: Uint8Array[]): string {
  let preview = "";
  for (const part of parts) {
    for (const byte of part.subarray(0, maxPreviewLength)) {
      const printable = byte >= 0x20 && byte < 0x7f && byte !== 0x5c;
      const next = printable ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, "0")}`;
      if (preview.length + next.length > maxPreviewLength) return preview;
      preview += next;
    }
  }
  return preview;
}
