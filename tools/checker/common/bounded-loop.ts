/** The reader of the checker's application that has a small buffer, and so triggers its overflow policy. */
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Subscription } from "../../../src/peer/api/subscribe/subscription.ts";
import { type Host, labelOf, rejectionOf } from "./host.ts";
import type { Label } from "./payloads.ts";
import type { Loop } from "./plan.ts";

/** Runs a `subscribe` loop, and records each loss with the state of the loop at that time. */
export class BoundedLoop {
  /** Resolves when the loop has ended. */
  readonly finished: Promise<void>;
  readonly #host: Host;
  readonly #subscription: Subscription;
  #readCount = 0;
  #droppedCount = 0;
  /** The number of messages that had arrived before the current burst. */
  #earlierCount = 0;
  #isAwaiting = false;
  /** Whether the body has awaited a timer since the buffer was last empty. */
  #hasAwaited = false;

  /** @param onRead - records an iteration */
  constructor(
    peer: Peer,
    host: Host,
    pattern: string,
    { kind: _kind, waitMs, ...limits }: Loop,
    onRead: (label: Label) => void,
  ) {
    this.#host = host;
    this.#subscription = peer.subscribe(pattern, { ...limits, history: "none" });
    this.finished = this.#run(waitMs, onRead).catch((error) => {
      const { code, text } = rejectionOf(error);
      this.inspect();
      host.record(code === "overflow" ? { event: "overflowed" } : { event: "failure", text });
    });
  }

  /**
   * Records the losses since the last call. The `overflow` event would come too late, because it waits for handlers.
   *
   * @param takesTime - whether the caller is about to compute or to await, so that later messages are a new burst
   */
  inspect(takesTime = false): void {
    const { buffered, dropped } = this.#subscription;
    const total = this.#readCount + buffered + dropped;
    const [count, arrived] = [dropped - this.#droppedCount, total - this.#earlierCount];
    if (count > 0) this.#host.record({ event: "dropped", count, arrived, buffered, hasAwaited: this.#hasAwaited });
    this.#droppedCount = dropped;
    if (takesTime || buffered === 0) this.#earlierCount = total;
    if (buffered === 0) this.#hasAwaited = this.#isAwaiting;
  }

  async #run(waitMs: number | undefined, onRead: (label: Label) => void): Promise<void> {
    for await (const message of this.#subscription) {
      this.#readCount++;
      onRead(labelOf(this.#host, message));
      if (waitMs === undefined) continue;
      this.inspect(true);
      this.#isAwaiting = this.#hasAwaited = true;
      await this.#host.sleep(waitMs);
      this.#isAwaiting = false;
      this.inspect();
    }
  }
}
