/** An event stream for servers of the Fetch standard. */
import { EventEmitter } from "node:events";
import type { StreamResponse } from "./event-stream.ts";

const queuedMaxBytes = 16_384;
const encoder = new TextEncoder();

/** A `Response` that is written like a `ServerResponse`, and signals backpressure when its reader is slow. */
export class StreamedResponse extends EventEmitter implements StreamResponse {
  readonly #body: ReadableStream<Uint8Array>;
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  #head: ResponseInit = {};
  #isFull = false;
  #isDestroyed = false;

  /** @param signal - the request's signal, which is the only way that some servers report a disconnect */
  constructor(signal: AbortSignal) {
    super();
    this.#body = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#pulled(),
        cancel: () => this.#end(),
      },
      new ByteLengthQueuingStrategy({ highWaterMark: queuedMaxBytes }),
    );
    if (signal.aborted) this.destroy();
    else signal.addEventListener("abort", () => this.destroy(), { once: true });
  }

  get destroyed(): boolean {
    return this.#isDestroyed;
  }

  /** The response to send. Read this property only once, after `writeHead`. */
  get response(): Response {
    return new Response(this.#body, this.#head);
  }

  writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    this.#head = { status, headers };
  }

  write(text: string): boolean {
    if (this.#isDestroyed) return false;
    this.#controller.enqueue(encoder.encode(text));
    this.#isFull = (this.#controller.desiredSize ?? 0) <= 0;
    return !this.#isFull;
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    // Close normally instead of with an error, which servers would log.
    this.#controller.close();
    this.#end();
  }

  #pulled(): void {
    if (!this.#isFull) return;
    this.#isFull = false;
    this.emit("drain");
  }

  #end(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.emit("close");
  }
}
