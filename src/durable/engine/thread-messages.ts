/** How inputs and outputs cross between a host and the thread of its replica. */
import type { Worker } from "node:worker_threads";
import type { Input, Output, ReplicaOptions } from "../deployment/channel.ts";
import { asBuffer } from "../queue/protocol/codec.ts";

/** Fewer bytes travel as a string, because each `ArrayBuffer` costs both threads an allocation outside their heaps. */
const transferMinBytes = 4_096;

/** What the thread starts with. */
export interface ThreadData {
  readonly path: string;
  readonly lockFile: string;
  readonly options: ReplicaOptions;
}

/** What one `postMessage` carries. */
export interface Posted<Message> {
  readonly messages: Message[];
  /** See {@link clockOrigin}. */
  readonly clockOrigin: number;
}

const { bigint: nanoseconds } = process.hrtime;

/**
 * This thread's `Date.now()` minus a monotonic clock that all threads share. It differs between two threads only if one of
 * them has replaced `Date`, as the fake timers of a test do.
 */
export function clockOrigin(): number {
  return Date.now() - Number(nanoseconds() / 1_000_000n);
}

/** Collects the messages of one `postMessage`. */
export class Parcel {
  readonly #messages: object[] = [];
  readonly #transferred: ArrayBuffer[] = [];

  /** A view would be cloned with all the memory behind it, such as a socket's buffer. So its bytes are copied first. */
  add(message: Input | Output): void {
    if (!("bytes" in message) || message.bytes === undefined) return void this.#messages.push(message);
    const view = message.bytes;
    const bytes = view.length < transferMinBytes ? asBuffer(view).toString("latin1") : new Uint8Array(view).buffer;
    this.#messages.push({ ...message, bytes });
    if (typeof bytes !== "string") this.#transferred.push(bytes);
  }

  post(to: Pick<Worker, "postMessage">): void {
    const posted: Posted<object> = { messages: this.#messages, clockOrigin: clockOrigin() };
    to.postMessage(posted, this.#transferred);
  }
}

/** Turns the bytes of the messages that have arrived into buffers again, in place. */
export function asBuffers<Message extends Input | Output>(messages: Message[]): Message[] {
  for (const message of messages as { bytes?: unknown }[]) {
    const { bytes } = message;
    if (bytes !== undefined)
      message.bytes = typeof bytes === "string" ? Buffer.from(bytes, "latin1") : Buffer.from(bytes as ArrayBuffer);
  }
  return messages;
}
