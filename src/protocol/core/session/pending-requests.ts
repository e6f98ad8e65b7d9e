import { BusyMap } from "../collections/busy-map.ts";
import { Heap } from "../collections/heap.ts";
import type { PeerId } from "../model/identity.ts";

/** A request that awaits its reply. */
export interface PendingRequest {
  readonly token: number;
  readonly to: PeerId;
  readonly deadline: number;
  readonly staysOpen: boolean;
  readonly isMovable: boolean;
  /** The responder's process and the sequence number, used to match the reply. Undefined and 0 until sent. */
  processKey: string | undefined;
  seq: number;
  /** The request's index in the deadline heap. */
  place: number;
}

/**
 * The requests that await a reply, indexed by token, deadline and sequence number.
 *
 * A request is *unsent* until it is numbered, and can be withdrawn only in that state.
 *
 * Specification: docs/internals/protocol/sessions.md#direct-messages
 */
export class PendingRequests {
  readonly #byToken = new BusyMap<number, PendingRequest>();
  /** Sent requests by the responder's process key, then by sequence number. */
  readonly #byName = new Map<string, BusyMap<number, PendingRequest>>();
  readonly #heap = new Heap<PendingRequest>((one, other) => one.deadline < other.deadline);

  /** The request with the earliest deadline. */
  get first(): PendingRequest | undefined {
    return this.#heap.items[0];
  }

  /** All requests, oldest first. They may be deleted during the iteration. */
  all(): Iterable<PendingRequest> {
    return this.#byToken.values();
  }

  get(token: number): PendingRequest | undefined {
    return this.#byToken.get(token);
  }

  /** Finds a request by the `epochKey` of its responder and its sequence number. */
  find(processKey: string, seq: number): PendingRequest | undefined {
    return this.#byName.get(processKey)?.get(seq);
  }

  add(token: number, to: PeerId, deadline: number, staysOpen = false, isMovable = false): void {
    const request = { token, to, deadline, staysOpen, isMovable, processKey: undefined, seq: 0, place: 0 };
    this.#byToken.set(token, request);
    this.#heap.add(request);
  }

  /** Records a request's sequence number, unless the request has already ended. */
  numbered(token: number, processKey: string, seq: number): void {
    const request = this.#byToken.get(token);
    if (request === undefined) return;
    request.processKey = processKey;
    request.seq = seq;
    const others = this.#byName.get(processKey) ?? new BusyMap();
    if (others.size === 0) this.#byName.set(processKey, others);
    others.set(seq, request);
  }

  /** Withdraws an unsent request. @returns false if it may already have been sent */
  withdraw(token: number): boolean {
    const isUnwritten = this.get(token)?.seq === 0;
    if (isUnwritten) this.delete(token);
    return isUnwritten;
  }

  delete(token: number): void {
    const request = this.#byToken.get(token);
    if (request === undefined) return;
    this.#byToken.delete(token);
    this.#heap.remove(request);
    if (request.processKey === undefined) return;
    const others = this.#byName.get(request.processKey);
    if (others?.delete(request.seq) && others.size === 0) this.#byName.delete(request.processKey);
  }
}
