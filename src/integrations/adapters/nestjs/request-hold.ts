/** Decides how long a drain, or a graceful close, waits for a request whose client is gone. */
import type { Peer, PeerState, ReceivedMessage } from "../../../index.ts";
import { DrainHold } from "../drain.ts";

/**
 * The hold of one request. It ends early only if the request is a stream and its client is gone, in either order.
 *
 * Returning an Observable does not prove that a handler streams: `from(promise)` is an Observable, and so is the result
 * of every handler behind an interceptor. A request therefore counts as a running handler until it has sent a value
 * that is not its last.
 */
export class RequestHold extends DrainHold {
  /** Resolves when the request has become a stream without a reader. */
  readonly unread: Promise<void>;
  readonly #client: Pick<ReceivedMessage, "origin" | "epoch">;
  #isStream = false;
  #isClientGone = false;
  #resolveUnread!: () => void;

  constructor(peer: Peer, name: string, { origin, epoch }: ReceivedMessage) {
    super(peer, name);
    // A timer that the handler starts may keep this hold in memory, but must not keep the request's payload.
    this.#client = { origin, epoch };
    this.unread = new Promise((resolve) => {
      this.#resolveUnread = resolve;
    });
  }

  /** Whether the request came from the given process, or from an earlier process with the same peer id. */
  isFrom({ id, epoch }: PeerState): boolean {
    return this.#client.origin === id && this.#client.epoch <= epoch;
  }

  /** The handler has emitted a value, and has not completed. */
  onStreamed(): void {
    this.#isStream = true;
    this.#endIfUnread();
  }

  /** The client has unsubscribed, closed, died or left. */
  onClientGone(): void {
    this.#isClientGone = true;
    this.#endIfUnread();
  }

  #endIfUnread(): void {
    if (!this.#isStream || !this.#isClientGone) return;
    this.#resolveUnread();
    this.release();
  }
}
