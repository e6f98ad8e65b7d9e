/** Reads server-sent events. The browser's own EventSource can't send a token. */
import { createParser } from "eventsource-parser";
import type { StreamEvent } from "../../src/operate/http/schemas.ts";
import { printableJson } from "./escapes.ts";

/** An event, and its id if it has one. */
export interface ReceivedEvent {
  readonly id: string | undefined;
  readonly event: StreamEvent;
}

/** Takes the bytes of the stream, in pieces of any size. Skips comments and invalid JSON. */
export class EventText {
  readonly #decoder = new TextDecoder();
  readonly #events: ReceivedEvent[] = [];
  readonly #parser = createParser({
    onEvent: ({ id, data }) => {
      try {
        this.#events.push({ id, event: JSON.parse(printableJson(data)) as StreamEvent });
      } catch {
        // One broken event must not end the stream.
      }
    },
  });

  /** Takes the next bytes. Returns the events that are now complete. */
  take(bytes: Uint8Array): ReceivedEvent[] {
    this.#parser.feed(this.#decoder.decode(bytes, { stream: true }));
    return this.#events.splice(0);
  }
}
