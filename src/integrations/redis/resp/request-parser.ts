/** Splits a client's bytes into requests. It accepts and refuses what Redis does, with the same error messages. */
import { type Binary, integerOf } from "./binary.ts";
import { wordsOf } from "./inline.ts";

/** Limit for one name or payload. */
export const argumentMaxBytes = 67_108_864;
/** Limit for one request, or for those of one transaction: the longest name with the longest payload. */
export const requestMaxBytes = 2 * argumentMaxBytes + 65_536;
/** The bytes charged for an argument in addition to its length, because empty ones take memory too. */
export const argumentOverheadBytes = 32;
const argumentsMax = 1_048_576;
const lineMaxBytes = 65_536;
const beforeAuth = { argumentsMax: 10, argumentMaxBytes: 16_384 };

/** The client has sent an invalid request, or exceeded a limit. Nothing after that can be parsed. */
export class ProtocolError extends Error {}

/** The parser of one connection. */
export class RequestParser {
  #text: Binary = "";
  #at = 0;
  /** The request that has begun, how many arguments it lacks, and its size so far. */
  #words: Binary[] = [];
  #missing = 0;
  #requestBytes = 0;
  /** Length of the argument whose header was read, or -1. */
  #length = -1;

  /** Adds bytes from the client. */
  push(chunk: Buffer): void {
    this.#forgetRead();
    // The engine joins the pieces only when they are read, so a large argument is copied once.
    this.#text += chunk.toString("latin1");
  }

  /**
   * The words of the next request. Undefined if more bytes are needed. An empty line is a request without words.
   *
   * @throws {@link ProtocolError}
   */
  next(isAuthenticated: boolean): Binary[] | undefined {
    const words = this.#read(isAuthenticated);
    if (words === undefined) this.#forgetRead();
    return words;
  }

  #forgetRead(): void {
    if (this.#at > 0) this.#text = this.#text.slice(this.#at);
    this.#at = 0;
  }

  #read(isAuthenticated: boolean): Binary[] | undefined {
    if (this.#missing === 0) {
      if (this.#at === this.#text.length) return undefined;
      if (this.#text[this.#at] !== "*") return this.#readInline();
      if (!this.#readCount(isAuthenticated)) return undefined;
    }
    for (; this.#missing > 0; this.#missing--) {
      if (this.#length === -1 && !this.#readLength(isAuthenticated)) return undefined;
      const end = this.#at + this.#length;
      if (end + 2 > this.#text.length) return undefined;
      this.#words.push(this.#text.slice(this.#at, end));
      this.#at = end + 2;
      this.#length = -1;
    }
    const words = this.#words;
    this.#words = [];
    return words;
  }

  #readInline(): Binary[] | undefined {
    const end = this.#find("\n", "too big inline request");
    if (end === -1) return undefined;
    const words = wordsOf(this.#text.slice(this.#at, end));
    if (words === undefined) throw new ProtocolError("unbalanced quotes in request");
    this.#at = end + 1;
    return words;
  }

  #readCount(isAuthenticated: boolean): boolean {
    const end = this.#find("\r", "too big mbulk count string");
    if (end === -1 || end + 2 > this.#text.length) return false;
    const count = this.#takeNumber(end);
    if (count === undefined || count > 2 ** 31 - 1) throw new ProtocolError("invalid multibulk length");
    if (!isAuthenticated && count > beforeAuth.argumentsMax) {
      throw new ProtocolError("unauthenticated multibulk length");
    }
    if (count > argumentsMax) throw new ProtocolError(`invalid multibulk length: the limit is ${argumentsMax}`);
    this.#missing = Math.max(0, count);
    this.#requestBytes = this.#missing * argumentOverheadBytes;
    return true;
  }

  #readLength(isAuthenticated: boolean): boolean {
    const end = this.#find("\r", "too big bulk count string");
    if (end === -1 || end + 2 > this.#text.length) return false;
    const mark = this.#text[this.#at];
    if (mark !== "$") throw new ProtocolError(`expected '$', got '${mark}'`);
    const length = this.#takeNumber(end);
    // Redis' own limit is 512 MiB.
    if (length === undefined || length < 0 || length > 2 ** 29) throw new ProtocolError("invalid bulk length");
    if (!isAuthenticated && length > beforeAuth.argumentMaxBytes) {
      throw new ProtocolError("unauthenticated bulk length");
    }
    if (length > argumentMaxBytes) throw new ProtocolError("invalid bulk length: the limit is 64 MiB");
    this.#requestBytes += length;
    if (this.#requestBytes > requestMaxBytes) throw new ProtocolError("too big request: the limit is 128 MiB");
    this.#length = length;
    return true;
  }

  /** Where the current line ends, or -1. */
  #find(ending: string, tooLong: string): number {
    const end = this.#text.indexOf(ending, this.#at);
    if ((end === -1 ? this.#text.length : end) - this.#at > lineMaxBytes) throw new ProtocolError(tooLong);
    return end;
  }

  /** Reads the number between a header's mark and `end`, and goes to the next line. */
  #takeNumber(end: number): number | undefined {
    const start = this.#at + 1;
    this.#at = end + 2;
    let value = 0;
    for (let at = start; at < end; at++) {
      const digit = this.#text.charCodeAt(at) - 48;
      const isPlain = digit <= 9 && digit >= (at === start ? 1 : 0) && at < start + 9;
      if (!isPlain) return integerOf(this.#text.slice(start, end));
      value = value * 10 + digit;
    }
    return start < end ? value : undefined;
  }
}
