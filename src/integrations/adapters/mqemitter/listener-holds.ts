/** Makes a drain wait for the listeners of the messages that an emitter has received. */
import type { Message, MQEmitter } from "mqemitter";
import type { Peer } from "../../../index.ts";
import { DrainHold } from "../drain.ts";

type Listener = Parameters<MQEmitter["on"]>[1];

/**
 * The holds of one emitter.
 *
 * The callback of `emit` can't tell when the listeners have finished. Without `concurrency`, a listener need not take a
 * callback, and the callback of `emit` is then never called. So each call of a listener that does take a callback gets
 * its own hold. Until the first such call, a message counts only as backlog, because the emitter's queue may be stuck.
 */
export class ListenerHolds {
  readonly #peer: Peer;
  readonly #wrappers = new WeakMap<Listener, Listener>();
  /** The received messages, each with the hold for its time in the emitter's queue. */
  readonly #received = new WeakMap<Message, DrainHold>();
  #usesCallbacks = false;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Notes a message from another emitter. @returns the callback for its `emit` */
  receive(message: Message): (() => void) | undefined {
    if (!this.#usesCallbacks) return undefined;
    const queued = new DrainHold(this.#peer, "an MQEmitter message", { isBacklog: true });
    this.#received.set(message, queued);
    return queued.release;
  }

  /**
   * The wrapper to register in place of a listener. A listener always gets the same wrapper, so that it can be removed.
   */
  wrap(listener: Listener): Listener {
    if (typeof listener !== "function" || listener.length < 2) return listener;
    this.#usesCallbacks = true;
    if (!this.#wrappers.has(listener)) {
      const call = this.#call.bind(this, listener);
      this.#wrappers.set(listener, function (this: unknown, message, done) {
        call(this, message, done);
      });
    }
    return this.#wrappers.get(listener)!;
  }

  #call(listener: Listener, emitter: unknown, ...[message, done]: Parameters<Listener>): void {
    const queued = this.#received.get(message);
    if (queued === undefined) return void listener.call(emitter, message, done);
    const hold = new DrainHold(this.#peer, "an MQEmitter listener");
    queued.release();
    const finish = (...results: Parameters<typeof done>): void => {
      hold.release();
      done(...results);
    };
    // A listener that has failed will not call back. Its error is the application's, as without the hold.
    const fail = (error: unknown): never => {
      hold.release();
      throw error;
    };
    try {
      hold.run(() => listener.call(emitter, message, finish)).catch(fail);
    } catch (error) {
      fail(error);
    }
  }
}
