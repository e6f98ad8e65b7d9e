/**
 * `enqueue` succeeds without other peers, because they fetch its messages when they connect. But a script whose seeds
 * or peers never answer takes those messages with it, and would seem to have worked. So they are counted until the peer
 * finds its network, and reported if it closes before that.
 */

import type { Schedule } from "../scheduling/schedule.ts";

/** Further topics are not counted. The cause is the same for all, and an application may use any number of them. */
const topicsMax = 16;

/** The messages that a peer has enqueued for everyone before it has found its network. */
export class StrandedMessages {
  readonly #schedule: Schedule;
  readonly #checkSoon: () => void;
  /** By topic. Undefined if the peer has no network to look for, or has found it. */
  #counts: Map<string, number> | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
    this.#checkSoon = schedule.once(() => this.#whileMissing());
  }

  /** Begins to count, because the peer has seeds or peers to join through. */
  expectNetwork(): void {
    this.#counts = new Map();
  }

  /** Counts a message that was published, if the network is still missing. Safe to call during a core input. */
  add(topic: string): void {
    const counts = this.#counts;
    if (counts === undefined) return;
    if (counts.has(topic) || counts.size < topicsMax) counts.set(topic, (counts.get(topic) ?? 0) + 1);
    this.#checkSoon();
  }

  /** The number of messages on each topic that end with this peer. */
  get counts(): Iterable<readonly [topic: string, count: number]> {
    return this.#whileMissing() ?? [];
  }

  #whileMissing(): Map<string, number> | undefined {
    if (this.#counts === undefined || this.#schedule.isEnded) return undefined;
    if (this.#schedule.runner.call(({ inspection }) => inspection.hasFoundNetwork)) this.#counts = undefined;
    return this.#counts;
  }
}
