/**
 * Holds a large frame of a link, and the later frames that must not pass it, and lets them out in fragments.
 *
 * The kernel would take them all at once, and calls would wait there. So the reader acks each fragment, and those under
 * way have a window, like the slices of a session.
 */

import { Queue } from "../core/collections/queue.js";
import type { Message } from "../core/message.js";
import { broadcastLimits } from "../core/session/lane.js";
import { SliceWindow } from "../core/session/slicer.js";
import { fragmentCode, fragmentedAboveBytes, fragmentMaxBytes, passesFragments } from "../wire/native/fragments.js";
import { FrameWriter } from "../wire/native.js";

/** The frames of one link that wait for their window. Times are milliseconds of a steady clock. */
export class FragmentQueue {
  /** Bytes that wait. Only this class changes it. */
  bytes = 0;
  readonly #frames = new FrameWriter();
  readonly #pieces = new Queue<Uint8Array>();
  /** How much of the first piece has left. */
  #offset = 0;
  readonly #window = new SliceWindow(broadcastLimits.windowBytes);
  readonly #unacked = new Queue<{ readonly bytes: number; readonly sentAt: number }>();

  /** Takes a message if it is large, or must stay behind one that is. @throws RangeError like `FrameWriter.add` */
  offer(message: Message): boolean {
    const batch = "batch" in message ? message.batch : undefined;
    if (this.bytes === 0 && (batch?.payloadBytes ?? 0) <= fragmentedAboveBytes) return false;
    if (passesFragments(message.type)) return false;
    const before = this.#frames.bytes;
    this.#frames.add(message);
    this.bytes += this.#frames.bytes - before;
    // Never released: its memory is left to the garbage collector, which knows when the last fragment is sent.
    batch?.hold?.();
    return true;
  }

  /** Adds the fragments that have room in the window. `isClosing`: all of them. */
  writeTo(writer: FrameWriter, at: number, isClosing = false): void {
    const window = this.#window;
    while (this.bytes > 0 && (window.hasRoom || isClosing)) {
      if (this.#pieces.size === 0) for (const piece of this.#frames.take()) this.#pieces.push(piece);
      const piece = this.#pieces.first!;
      const body = piece.subarray(this.#offset, this.#offset + Math.min(window.sliceBytes, fragmentMaxBytes));
      this.#offset += body.length;
      if (this.#offset === piece.length) {
        this.#pieces.shift();
        this.#offset = 0;
      }
      writer.addRaw(fragmentCode, body);
      this.bytes -= body.length;
      window.usedBytes += body.length;
      this.#unacked.push({ bytes: body.length, sentAt: at });
    }
  }

  /** The reader has the oldest fragment under way. */
  acked(at: number): void {
    const fragment = this.#unacked.shift();
    if (fragment === undefined) return;
    this.#window.measured(at, fragment.bytes, at - fragment.sentAt);
    this.#window.usedBytes -= fragment.bytes;
  }
}
