/**
 * What can't go straight goes as a direct message, which a neighbor can forward, and which release 0.2 reads.
 *
 * For a partner that knows the straight way, the message's `about` says what it stands for: the first number of an
 * unretained batch, or else a version of the sender's interest. So a batch that comes both ways is delivered once.
 */
import { type Batch, type Content, NewBatch, unretainedSeqMin } from "../batch.js";
import type { DirectRequest } from "../direct/direct.js";
import type { Direct } from "../message.js";
import type { Partner } from "./partner.js";
import type { Parcel } from "./send-queue.js";

/** What the detours need of the other parts. */
export interface DetourSources {
  sendDirect(now: number, request: DirectRequest): void;
  /** Whether direct messages to its id reach this very process. */
  isListed(partner: Partner): boolean;
}

/** A batch can't be empty. */
const interestNote: readonly Content[] = [{ topic: "interest", payload: new Uint8Array(0) }];

type End = (now: number, hasArrived: boolean) => void;

/** The detours that are under way. */
export class Detours {
  readonly #sources: DetourSources;
  /** By the token of the direct message. Tokens of the application are positive. */
  readonly #ends = new Map<number, End>();
  readonly #beingWarned = new Set<Partner>();
  #lastToken = 0;

  constructor(sources: DetourSources) {
    this.#sources = sources;
  }

  /** Sends an unretained parcel. */
  send(now: number, reader: Partner, parcel: Parcel, end: (hasArrived: boolean) => void): void {
    const { seq, messages: contents, publishedAt } = parcel.batch;
    const about = reader.isCapable ? seq : 0;
    reader.detoured++;
    this.#send(now, reader, { about, contents, publishedAt }, (then, hasArrived) => {
      reader.detoured--;
      // The reader counts only what has come with its number.
      if (about !== 0 || !hasArrived) reader.lose(parcel);
      end(hasArrived);
      reader.write(then);
    });
  }

  /** Tells a publisher that this peer's interest has changed. It then sends everything, until a link works again. */
  warn(now: number, publisher: Partner, version: number): void {
    if (this.#beingWarned.has(publisher)) return;
    this.#beingWarned.add(publisher);
    this.#send(now, publisher, { about: version, contents: interestNote, publishedAt: 0 }, (_then, hasArrived) => {
      this.#beingWarned.delete(publisher);
      if (hasArrived) publisher.warnedVersion = version;
    });
  }

  /** The outcome of a direct message. @returns false if it is no detour */
  ended(now: number, token: number, hasArrived: boolean): boolean {
    const end = this.#ends.get(token);
    this.#ends.delete(token);
    end?.(now, hasArrived);
    return end !== undefined;
  }

  /** A detour has come. @returns its batch, if that is due for delivery */
  take(now: number, from: Partner, { about: seq, batch }: Direct): Batch | undefined {
    if (seq < unretainedSeqMin) {
      from.outdateInterest(now, seq);
      return undefined;
    }
    const { origin, epoch, publishedAt, address, messages } = batch;
    const original = new NewBatch({ origin, epoch, seq, publishedAt, address }, messages);
    return from.takeUnretained(original) ? original : undefined;
  }

  #send(now: number, to: Partner, what: Pick<DirectRequest, "about" | "contents" | "publishedAt">, end: End): void {
    if (!this.#sources.isListed(to)) end(now, false);
    else {
      this.#ends.set(--this.#lastToken, end);
      this.#sources.sendDirect(now, { ...what, token: this.#lastToken, to: to.process.id, kind: "message" });
    }
  }
}
