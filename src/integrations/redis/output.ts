/** The bounded output buffer of one client. It keeps the order, and writes once per turn of the event loop. */
import type { Socket } from "node:net";
import { Backlog, type Piece } from "./backlog.ts";
import { type Binary, copyOf } from "./resp/binary.ts";

/** A reply that depends on other peers. It is called once all earlier replies are known, and never rejects. */
export type LateReply = () => Promise<Binary>;

/** Redis' limits for a subscriber: this much at any time, or the soft limit for a minute. */
const unreadMaxBytes = 33_554_432;
const unreadSoftMaxBytes = 8_388_608;
const softLimitMs = 60_000;
/** Output above this size is written at once, so that the client can read while the rest of a burst is processed. */
const collectedMaxBytes = 65_536;
/** A backlog goes to the socket in writes of this size. A write counts as unread until all of it is taken. */
const refillBytes = 262_144;

/** What an output tells its client. */
export interface OutputOwner {
  /** The client reads too slowly. `unread`: how much it has left unread, in words. */
  tooSlow(unread: string): void;
  /** No late reply is pending any more. */
  caughtUp(): void;
  /** Bytes were added. */
  counted(bytes: number): void;
}

/** The output of one connection. */
export class Output {
  static #due: Output[] = [];
  readonly #socket: Socket;
  readonly #owner: OutputOwner;
  #collected: Binary = "";
  #isDue = false;
  /** What waits until the socket has drained. */
  readonly #backlog = new Backlog();
  /** The pending late replies, each with the output that follows it. */
  readonly #late: { readonly reply: LateReply; readonly behind: Backlog }[] = [];
  #behindBytes = 0;
  /**
   * The size of the largest piece since the client last caught up. It is exempt from the hard limit, because a single
   * message may exceed that limit.
   */
  #largestBytes = 0;
  #softTimer: NodeJS.Timeout | undefined;

  constructor(socket: Socket, owner: OutputOwner) {
    this.#socket = socket;
    this.#owner = owner;
    socket.on("drain", () => this.#refill()).once("close", () => clearTimeout(this.#softTimer));
  }

  /** Whether a late reply is pending. */
  get isWaiting(): boolean {
    return this.#late.length > 0;
  }

  /** Number of late replies since the last time that none was pending. */
  get lateReplies(): number {
    return this.#late.length;
  }

  /** Bytes that the system has not taken yet. */
  get unreadBytes(): number {
    return this.#socket.writableLength + this.#backlog.length + this.#collected.length + this.#behindBytes;
  }

  /** Adds bytes, or a placeholder for a late reply. */
  add(piece: Piece | LateReply): void {
    if (!this.#socket.writable) return;
    if (typeof piece === "function") {
      if (this.#late.push({ reply: piece, behind: new Backlog() }) === 1) void this.#awaitInOrder();
      return;
    }
    this.#count(piece);
    if (this.#late.length === 0) this.#write(piece);
    else {
      this.#late.at(-1)!.behind.add(piece);
      this.#behindBytes += piece.length;
      this.#checkLimits();
    }
  }

  /** Gives the socket everything, because the connection is about to end. */
  flushAll(): void {
    this.#flush();
    if (this.#socket.writable) for (const buffer of this.#backlog.take()) this.#socket.write(buffer);
  }

  #count({ length }: Piece): void {
    if (length > this.#largestBytes) this.#largestBytes = length;
    this.#owner.counted(length);
  }

  /** Writes what was collected, and then a buffer. */
  #flush(buffer?: Buffer): void {
    const socket = this.#socket;
    const collected = this.#collected;
    this.#collected = "";
    if (!socket.writable) return;
    if (socket.writableNeedDrain || this.#backlog.length > 0) {
      this.#backlog.add(collected);
      if (buffer !== undefined) this.#backlog.add(buffer);
    } else {
      if (buffer !== undefined) socket.cork();
      // During an unfinished write the socket retains the string, and any larger one that it is a slice of. So copy it.
      if (collected !== "") socket.write(socket.writableLength > 0 ? copyOf(collected) : collected, "latin1");
      if (buffer !== undefined) {
        socket.write(buffer);
        socket.uncork();
      }
    }
    this.#checkLimits();
  }

  #refill(): void {
    const socket = this.#socket;
    while (this.#backlog.length > 0 && socket.writable && !socket.writableNeedDrain) {
      socket.cork();
      for (const buffer of this.#backlog.take(refillBytes)) socket.write(buffer);
      socket.uncork();
    }
    this.#checkLimits();
  }

  #write(piece: Piece): void {
    if (typeof piece !== "string") this.#flush(piece);
    else {
      this.#collected += piece;
      if (this.#collected.length >= collectedMaxBytes) this.#flush();
    }
    if (this.#isDue) return;
    this.#isDue = true;
    if (Output.#due.push(this) === 1) setImmediate(Output.#flushDue);
  }

  static #flushDue(): void {
    const due = Output.#due;
    Output.#due = [];
    for (const output of due) {
      output.#isDue = false;
      output.#flush();
    }
  }

  async #awaitInOrder(): Promise<void> {
    // The list grows while this waits.
    for (const { reply, behind } of this.#late) {
      if (!this.#socket.writable) break;
      const known = await reply();
      this.#count(known);
      this.#write(known);
      this.#behindBytes -= behind.length;
      for (const buffer of behind.take()) this.#write(buffer);
    }
    this.#late.length = 0;
    this.#behindBytes = 0;
    this.#owner.caughtUp();
  }

  #checkLimits(): void {
    const { unreadBytes } = this;
    if (unreadBytes === 0) this.#largestBytes = 0;
    if (unreadBytes - this.#largestBytes > unreadMaxBytes) this.#owner.tooSlow("more than 32 MiB");
    else if (unreadBytes > unreadSoftMaxBytes) {
      this.#softTimer ??= setTimeout(() => this.#softLimitPassed(), softLimitMs).unref();
    } else if (this.#softTimer !== undefined) {
      clearTimeout(this.#softTimer);
      this.#softTimer = undefined;
    }
  }

  #softLimitPassed(): void {
    this.#softTimer = undefined;
    if (this.unreadBytes > unreadSoftMaxBytes) this.#owner.tooSlow("more than 8 MiB for a minute");
  }
}
