/** The process of an application in a test network. It waits, computes and stands still in virtual time. */
import type { Peer } from "../../api/peer.js";
import type { TestNetwork } from "../test-network.js";

/** One process, from its start to its end. */
export class App {
  readonly peer: Peer;
  /** From 1, in order of the start. */
  readonly number: number;
  /** Why it ends or has ended. `poison`: a job has crashed it. */
  end: "crash" | "leave" | "poison" | undefined;
  /** The end of its last `freeze`, in milliseconds since 1970. 0 if it had none. */
  pausedUntil = 0;
  /** Whether its code can't run now. */
  isFrozen = false;
  readonly #network: TestNetwork;
  readonly #timers = new Set<{ readonly at: number; resolve(): void }>();
  readonly #computations: { readonly forMs: number; resolve(): void }[] = [];
  #busyUntil = 0;
  #isCrashed = false;

  constructor(network: TestNetwork, peer: Peer) {
    this.#network = network;
    this.peer = peer;
    this.number = network.peers.indexOf(peer) + 1;
  }

  /** Whether none of its handlers waits or computes. */
  get isIdle(): boolean {
    return this.#isCrashed || (!this.isFrozen && this.#timers.size + this.#computations.length === 0);
  }

  /** Does not resolve while the process is frozen, or after its crash. */
  sleep(forMs: number): Promise<void> {
    return new Promise((resolve) => this.#timers.add({ at: this.#network.now + forMs, resolve }));
  }

  /** Freezes the process for a time. Between two computations the event loop turns, as between two slices. */
  compute(forMs: number): Promise<void> {
    return new Promise((resolve) => this.#computations.push({ forMs, resolve }));
  }

  crash(end: "crash" | "poison"): void {
    if (this.#isCrashed) return;
    this.#isCrashed = true;
    this.isFrozen = false;
    this.end = end;
    this.#network.crash(this.peer);
  }

  /** Does what is due. Only while no microtask is pending: a real process never stops between two of them. */
  tick(): void {
    if (this.#isCrashed) return;
    const { now } = this.#network;
    const computation = this.isFrozen || now < this.pausedUntil ? undefined : this.#computations.shift();
    if (computation !== undefined) {
      this.#busyUntil = now + computation.forMs;
      this.#timers.add({ at: this.#busyUntil, resolve: computation.resolve });
    }
    this.isFrozen = now < Math.max(this.#busyUntil, this.pausedUntil);
    if (this.isFrozen) {
      this.#network.freeze(this.peer);
      return;
    }
    this.#network.thaw(this.peer);
    for (const timer of this.#timers) if (timer.at <= now && this.#timers.delete(timer)) timer.resolve();
  }
}
