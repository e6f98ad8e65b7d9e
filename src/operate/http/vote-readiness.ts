/** The part of a peer's readiness that depends on its data directory: see src/durable/engine/readiness.ts. */
import { setTimeout as sleep } from "node:timers/promises";
import { registryOf } from "../../durable/queue/internal.ts";
import type { Peer } from "../../peer/api/peer.ts";

/** How long a probe waits for the result. Kubernetes gives it one second by default. */
const probeWaitMs = 750;

const byPeer = new WeakMap<Peer, VoteReadiness>();

/**
 * Keeps a process that has just started unready until its directory votes. It waits only once, because a process that
 * serves requests must not drop out whenever the voters change.
 */
export class VoteReadiness {
  readonly #peer: Peer;
  #waiting: Promise<void> | undefined;
  #isOver = false;

  /** All endpoints and registries of a peer share one wait. */
  static of(peer: Peer): VoteReadiness {
    if (!byPeer.has(peer)) byPeer.set(peer, new VoteReadiness(peer));
    return byPeer.get(peer)!;
  }

  private constructor(peer: Peer) {
    this.#peer = peer;
  }

  get hasBegun(): boolean {
    return this.#isOver || this.#waiting !== undefined;
  }

  /** The first call begins the wait, so make it when the peer has found its network. */
  notReady(): string[] {
    if (this.#isOver) return [];
    this.#waiting ??= registryOf(this.#peer)
      .awaitVote?.()
      ?.then(() => {
        this.#isOver = true;
      });
    this.#isOver = this.#waiting === undefined;
    return this.#isOver ? [] : ["its data directory is becoming a voter of its queues"];
  }

  /** Gives a wait that has begun a moment to end. Most need only one round trip. */
  async settle(): Promise<void> {
    if (this.#waiting !== undefined && !this.#isOver)
      await Promise.race([this.#waiting, sleep(probeWaitMs, undefined, { ref: false })]);
  }
}
