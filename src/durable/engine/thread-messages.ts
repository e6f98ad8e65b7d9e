/** How inputs and outputs cross between a host and the thread of its replica. */
import type { Worker } from "node:worker_threads";
import type { Input, Output, ReplicaOptions } from "../deployment/channel.ts";

/** Handing memory over costs about as much as copying this many bytes. */
const transferMinBytes = 16_384;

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
  readonly #messages: (Input | Output)[] = [];
  readonly #transferred: ArrayBuffer[] = [];

  /** A view would be cloned with all the memory behind it, such as a socket's buffer. So its bytes are copied first. */
  add(message: Input | Output): void {
    if (!("bytes" in message) || message.bytes === undefined) return void this.#messages.push(message);
    const bytes = new Uint8Array(message.bytes);
    this.#messages.push({ ...message, bytes });
    if (bytes.length >= transferMinBytes) this.#transferred.push(bytes.buffer);
  }

  post(to: Pick<Worker, "postMessage">): void {
    const posted: Posted<Input | Output> = { messages: this.#messages, clockOrigin: clockOrigin() };
    to.postMessage(posted, this.#transferred);
  }
}

/** A `Buffer` arrives as a plain `Uint8Array`, and under Jest as one of another realm. This undoes that in place. */
export function asBuffers<Message extends Input | Output>(messages: Message[]): Message[] {
  for (const message of messages as { bytes?: Uint8Array | undefined }[])
    if (message.bytes !== undefined) message.bytes = Buffer.from(message.bytes.buffer);
  return messages;
}
