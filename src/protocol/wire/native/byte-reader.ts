/** Reads numbers, strings and bytes from the body of a frame. Throws {@link Malformed} for bytes that it refuses. */
import { type PeerId, peerIdBytes } from "../../core/model/identity.ts";
import { Malformed, type NativeRefusal } from "../refusals.ts";
import { keptMemory } from "./memory.ts";
import { RecentTexts } from "./texts.ts";

/** Numbers of this many bits fit into four bytes, and JavaScript engines store them as small integers. */
const smallBits = 28;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const hexDigits = [..."0123456789abcdef"].map((digit) => digit.charCodeAt(0));

const recentIds = new RecentTexts((bytes) => {
  const codes: number[] = [];
  for (const byte of bytes) codes.push(hexDigits[byte >> 4]!, hexDigits[byte & 15]!);
  return String.fromCharCode(...codes);
});
const recentTexts = new RecentTexts((bytes) => decoder.decode(bytes));

/** Enough for an address and a few topics. */
const repeatedMaxBytes = 128;

/** The cached bytes and value of a field that `repeated` has read. `length` is 0 if no bytes are cached. */
interface Repeated {
  readonly bytes: Uint8Array;
  length: number;
  value: unknown;
}

/** Reads the body of a frame. One reader serves all frames of a connection. */
export class ByteReader {
  /** Largest payload in bytes. It is checked where a payload is read. */
  readonly maxPayloadBytes: number;
  /** Index of the next byte. Only this class changes it. */
  at = 0;
  #bytes: Uint8Array = new Uint8Array(0);
  #start = 0;
  #end = 0;
  #isAlone = false;
  readonly #repeated = new Map<unknown, Repeated>();

  constructor(maxPayloadBytes: number) {
    this.maxPayloadBytes = maxPayloadBytes;
  }

  /** Starts reading the body from `start` up to `end`. `isAlone`: `bytes` holds nothing but that body. */
  begin(bytes: Uint8Array, start: number, end: number, isAlone = false): void {
    this.#isAlone = isAlone;
    this.#bytes = bytes;
    this.#start = start;
    this.at = start;
    this.#end = end;
  }

  /** Number of bytes of the body that are not read yet. */
  get left(): number {
    return this.#end - this.at;
  }

  u8(): number {
    if (this.at >= this.#end) this.#truncated();
    return this.#bytes[this.at++]!;
  }

  /** Two bytes, the higher one first. */
  u16(): number {
    return this.u8() * 256 + this.u8();
  }

  /** Four bytes, the highest first. */
  u32(): number {
    const bytes = this.#bytes;
    const at = this.skip(4);
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
  }

  /** Reads a number up to `most`: seven bits a byte, the lowest first. Refuses all but the shortest form. */
  varint(most = Number.MAX_SAFE_INTEGER): number {
    // Both halves stay small integers. A single variable that outgrew those made V8 discard this code again and again.
    let low = 0;
    let high = 0;
    for (let shift = 0; ; shift += 7) {
      // A ninth byte means that the number has more than 53 bits, or is not in its shortest form.
      if (shift > 49) this.fail("bad-number", "a number of more than eight bytes");
      if (this.at >= this.#end) this.#truncated();
      const byte = this.#bytes[this.at++]!;
      if (shift < smallBits) low |= (byte & 0x7f) << shift;
      else high |= (byte & 0x7f) << (shift - smallBits);
      if (byte >= 0x80) continue;
      if (byte === 0 && shift > 0) this.fail("bad-number", "a number that is not in its shortest form");
      // Keep small numbers as integers. Engines store other numbers differently, which slows down every object that
      // holds one.
      const value = high === 0 ? low : low + high * 2 ** smallBits;
      return value <= most ? value : this.fail("bad-number", `a number beyond ${most}`);
    }
  }

  peerId(): PeerId {
    return recentIds.read(this.#bytes, this.skip(peerIdBytes), this.at) as PeerId;
  }

  /** A string with its length in one byte. */
  text(): string {
    const length = this.u8();
    const start = this.skip(length);
    try {
      return recentTexts.read(this.#bytes, start, this.at);
    } catch {
      return this.fail("bad-text", "a text that is not UTF-8");
    }
  }

  /** Decodes a string through this cache. Errors of its decoder propagate. */
  known(table: RecentTexts, length: number): string {
    return table.read(this.#bytes, this.skip(length), this.at);
  }

  /**
   * Reads fields that rarely change on a connection. If their bytes are the same as last time, returns the cached
   * value.
   *
   * @param read - its result must depend on the bytes only, and must not be changed
   */
  repeated<Value>(read: (from: ByteReader) => Value): Value {
    const bytes = this.#bytes;
    const start = this.at;
    const last = this.#repeated.get(read) ?? { bytes: new Uint8Array(repeatedMaxBytes), length: 0, value: undefined };
    let same = 0;
    while (same < last.length && last.bytes[same] === bytes[start + same]) same++;
    if (same > 0 && same === last.length && start + same <= this.#end) this.at += same;
    else {
      this.#repeated.set(read, last);
      const value = read(this);
      if (this.at - start > repeatedMaxBytes) return value;
      last.value = value;
      last.length = this.at - start;
      for (let i = same; i < last.length; i++) last.bytes[i] = bytes[start + i]!;
    }
    return last.value as Value;
  }

  /** The next bytes, without a copy: read them at once, and don't keep them. */
  view(length: number): Uint8Array {
    const start = this.skip(length);
    return this.#bytes.subarray(start, this.at);
  }

  /**
   * The bytes from `start` up to the current position, for the caller to keep. They pin no other received bytes in
   * memory.
   */
  keep(start: number): Uint8Array {
    const bytes = this.#bytes.subarray(start, this.at);
    if (this.#isAlone) return bytes;
    const kept = keptMemory(bytes.length);
    kept.set(bytes);
    return kept;
  }

  /** @returns the index of the first skipped byte */
  skip(length: number): number {
    const start = this.at;
    if (length > this.#end - start) this.#truncated();
    this.at = start + length;
    return start;
  }

  /** Refuses the frame. */
  fail(reason: NativeRefusal["reason"], what: string): never {
    throw new Malformed(reason, `${what}, before byte ${this.at - this.#start} of the body`);
  }

  /** Refuses the frame if bytes follow its last field. */
  finish(): void {
    if (this.at < this.#end) this.fail("trailing-bytes", `${this.left} bytes after the last field`);
  }

  #truncated(): never {
    return this.fail("truncated", "the body ends in the middle of a field");
  }
}
