/** The questions that wait for an answer, indexed so that a question costs the same among few and among many. */

import { BusyMap } from "../collections/busy-map.js";
import { Heap } from "../collections/heap.js";
import type { PeerId } from "../model/identity.js";

/** An open question. */
export interface PendingRequest {
  readonly token: number;
  readonly to: PeerId;
  readonly deadline: number;
  readonly staysOpen: boolean;
  readonly isMovable: boolean;
  /** What its answer will name: the asked process and the question's number. The first is undefined until it is sent. */
  processKey: string | undefined;
  seq: number;
  /** Its index in the heap. */
  place: number;
}

/** One peer's open questions. */
export class PendingRequests {
  readonly #byToken = new BusyMap<number, PendingRequest>();
  /** By process, then by number. */
  readonly #byName = new Map<string, BusyMap<number, PendingRequest>>();
  readonly #heap = new Heap<PendingRequest>((one, other) => one.deadline < other.deadline);

  /** The question with the earliest deadline. */
  get first(): PendingRequest | undefined {
    return this.#heap.items[0];
  }

  /** In the order of asking. Questions may be deleted meanwhile. */
  all(): Iterable<PendingRequest> {
    return this.#byToken.current.values();
  }

  get(token: number): PendingRequest | undefined {
    return this.#byToken.current.get(token);
  }

  /** The question that a process, named by its `epochKey`, knows by this number. */
  find(processKey: string, seq: number): PendingRequest | undefined {
    return this.#byName.get(processKey)?.current.get(seq);
  }

  add(token: number, to: PeerId, deadline: number, staysOpen = false, isMovable = false): void {
    const request = { token, to, deadline, staysOpen, isMovable, processKey: undefined, seq: 0, place: 0 };
    this.#byToken.set(token, request);
    this.#heap.add(request);
  }

  /** A question has got its number. It may have ended while it waited for that. */
  numbered(token: number, processKey: string, seq: number): void {
    const request = this.#byToken.current.get(token);
    if (request === undefined) return;
    request.processKey = processKey;
    request.seq = seq;
    const others = this.#byName.get(processKey) ?? new BusyMap();
    if (others.current.size === 0) this.#byName.set(processKey, others);
    others.set(seq, request);
  }

  /** Takes back a question that has not been written. @returns false if it may have left this process */
  withdraw(token: number): boolean {
    const isUnwritten = this.get(token)?.seq === 0;
    if (isUnwritten) this.delete(token);
    return isUnwritten;
  }

  delete(token: number): void {
    const request = this.#byToken.current.get(token);
    if (request === undefined) return;
    this.#byToken.current.delete(token);
    this.#heap.remove(request);
    if (request.processKey === undefined) return;
    const others = this.#byName.get(request.processKey);
    if (others?.current.delete(request.seq) && others.current.size === 0) this.#byName.delete(request.processKey);
  }
}
