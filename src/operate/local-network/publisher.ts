/** Lets every peer publish once per interval. The peers take turns, so that messages flow evenly. */
import { now } from "../../peer/net/platform/clock.ts";
import type { LocalNetwork } from "./local-network.ts";

/** How much to publish, and how often. */
export interface PublisherOptions {
  /** Messages of each peer. It can be Infinity. */
  readonly messages: number;
  /** Milliseconds between two messages of a peer. */
  readonly intervalMs: number;
  /** Whether the network is behind with earlier messages, so that the next one should wait. Default: never. */
  readonly isBehind?: (() => boolean) | undefined;
}

/** How often a publisher that waits for the network checks it again. */
const recheckMs = 50;
/** A network that never catches up still gets a message this often. */
const holdMaxMs = 5_000;

interface Turn {
  readonly peer: string;
  at: number;
  left: number;
}

/** Publishes for all peers on one timer. */
export class Publisher {
  readonly #network: LocalNetwork;
  readonly #options: PublisherOptions;
  readonly #turns = new Set<Turn>();
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #publishedAt = Number.NEGATIVE_INFINITY;
  /** Whether messages that were held back are still due. All at once, they would cause the next backlog. */
  #isCatchingUp = false;

  constructor(network: LocalNetwork, options: PublisherOptions) {
    this.#network = network;
    this.#options = options;
  }

  /** Starts publishing for all peers. The first message is published at once. */
  start(): void {
    const living = this.#network.living();
    for (const [index, peer] of living.entries()) {
      this.add(peer, (this.#options.intervalMs * index) / living.length);
    }
  }

  /** Starts publishing for one more peer, once `delayMs` has passed and the peer has joined. */
  add(peer: string, delayMs = 0): void {
    const { messages } = this.#options;
    if (messages > 0) this.#turns.add({ peer, at: now() + delayMs, left: messages });
    this.#run();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #run(): void {
    clearTimeout(this.#timer);
    if (this.#stopped) return;
    const at = now();
    if (this.#turns.size > 0 && at - this.#publishedAt < holdMaxMs && this.#options.isBehind?.()) {
      this.#isCatchingUp = true;
      this.#timer = setTimeout(() => this.#run(), recheckMs);
      return;
    }
    const due = [...this.#turns].filter((turn) => turn.at <= at);
    this.#isCatchingUp &&= due.length > 1;
    for (const turn of this.#isCatchingUp ? due.sort((a, b) => a.at - b.at).slice(0, 1) : due) this.#take(turn, at);
    const living = new Set(this.#network.living());
    let next = Number.POSITIVE_INFINITY;
    for (const turn of this.#turns) {
      if (turn.left === 0 || !living.has(turn.peer)) this.#turns.delete(turn);
      else next = Math.min(next, turn.at);
    }
    if (next !== Number.POSITIVE_INFINITY) this.#timer = setTimeout(() => this.#run(), Math.max(1, next - at));
  }

  #take(turn: Turn, at: number): void {
    if (!this.#network.publish(turn.peer)) {
      turn.at = at + 100;
      return;
    }
    turn.left--;
    this.#publishedAt = at;
    // A finite run counts from the planned time, so that late timers don't lengthen it. An endless run counts from now,
    // or it would publish all the messages that it missed while the machine was asleep.
    turn.at = (turn.left === Number.POSITIVE_INFINITY ? at : turn.at) + this.#options.intervalMs;
  }
}
