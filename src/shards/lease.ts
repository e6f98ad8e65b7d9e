/** The option `atLeast`: a host may have shards only while enough others answer its pings. */
import type { PeerState } from "../index.js";
import type { Contacts } from "./contacts.js";
import type { Memory } from "./protocol.js";
import type { Runtime } from "./runtime.js";

const pingIntervalMs = 1_000;
/** A lease outlasts a few lost pings. After a crash, the host's shards stay closed for this long. */
const leaseMs = 5_000;
/** How long a host that answers a ping holds back other hosts. The margin is for late timers and drifting clocks. */
export const grantMs = leaseMs + 500;

/**
 * Whether a cut-off host may have a lease that none of these hosts knows of. A host that ends takes the record of its
 * answers with it, and its replacement completes a majority. So only a majority of older hosts rules such a lease out.
 */
export function mayHideLease(hosts: readonly Memory[], atLeast: number): boolean {
  if (atLeast === 1 || !hosts.some(({ hasDeadContact }) => hasDeadContact)) return false;
  return hosts.filter(({ isNew }) => !isNew).length < atLeast;
}

/** The pings that were sent to all contacts at one time. */
interface PingRound {
  readonly sentAt: number;
  answers: number;
}

/** Specification: docs/internals/protocol/shards.md, "Partitions". */
export class Lease {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #atLeast: number;
  readonly #changed: (isHeld: boolean) => void;
  #until: number | undefined;
  #cancelExpiry = (): void => {};
  #cancelPings: (() => void) | undefined;

  /** @param changed - called when the lease begins, and as soon as anything finds that it has ended */
  constructor(runtime: Runtime, contacts: Contacts, atLeast: number, changed: (isHeld: boolean) => void) {
    this.#runtime = runtime;
    this.#contacts = contacts;
    this.#atLeast = atLeast;
    this.#changed = changed;
  }

  /** Whether the lease is held. This reads the clock, because the timer is late in a process that was frozen. */
  check(): boolean {
    if (this.#atLeast === 1) return true;
    if (this.#until !== undefined && this.#runtime.peer.now() >= this.#until) {
      this.#until = undefined;
      this.#changed(false);
    }
    return this.#until !== undefined;
  }

  /** Pings all contacts now, and from then on regularly. */
  renew(): void {
    if (this.#atLeast === 1) return;
    this.#cancelPings?.();
    this.#cancelPings = this.#runtime.after(pingIntervalMs, () => this.renew());
    // Answers count only within their round. Across rounds, a host and its replacement would count as two.
    const round: PingRound = { sentAt: this.#runtime.peer.now(), answers: 0 };
    for (const peer of this.#contacts.all.values()) void this.#ping(peer, round);
  }

  stop(): void {
    this.#cancelPings?.();
    this.#cancelPings = undefined;
    this.#cancelExpiry();
  }

  async #ping(peer: PeerState, round: PingRound): Promise<void> {
    const answer = await this.#contacts.ask(peer, { type: "ping" }, leaseMs);
    if (typeof answer !== "object" || this.#runtime.isEnded || this.#cancelPings === undefined) return;
    const wasHeld = this.check();
    const now = this.#runtime.peer.now();
    const since = round.sentAt;
    if (++round.answers < this.#atLeast - 1 || since + leaseMs <= (this.#until ?? now)) return;
    this.#until = since + leaseMs;
    this.#cancelExpiry();
    this.#cancelExpiry = this.#runtime.after(this.#until - now, () => this.check());
    if (!wasHeld) this.#changed(true);
  }
}
