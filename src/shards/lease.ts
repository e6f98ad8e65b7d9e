/** The option `atLeast`: a host may have shards only while enough others answer its pings. */
import type { PeerState } from "../index.js";
import type { Contacts } from "./contacts.js";
import { processOf } from "./protocol.js";
import type { Runtime } from "./runtime.js";

const pingIntervalMs = 1_000;
/** A lease outlasts a few lost pings. After a crash, the host's shards stay closed for this long. */
const leaseMs = 5_000;
/** How long a host that answers a ping holds back other hosts. The margin is for late timers and drifting clocks. */
export const grantMs = leaseMs + 500;

/** Specification: docs/internals/protocol/shards.md, "Partitions". */
export class Lease {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #atLeast: number;
  readonly #changed: (isHeld: boolean) => void;
  /** When the latest ping that each process has answered was sent. */
  readonly #confirmed = new Map<string, number>();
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
    for (const peer of this.#contacts.all.values()) void this.#ping(peer);
  }

  stop(): void {
    this.#cancelPings?.();
    this.#cancelPings = undefined;
    this.#cancelExpiry();
  }

  async #ping(peer: PeerState): Promise<void> {
    const sentAt = this.#runtime.peer.now();
    const answer = await this.#contacts.ask(peer, { type: "ping" }, leaseMs);
    if (typeof answer !== "object" || this.#runtime.isEnded || this.#cancelPings === undefined) return;
    const wasHeld = this.check();
    const now = this.#runtime.peer.now();
    const confirmed = this.#confirmed;
    confirmed.set(processOf(peer), Math.max(sentAt, confirmed.get(processOf(peer)) ?? 0));
    for (const [process, at] of confirmed) if (at + leaseMs <= now) confirmed.delete(process);
    const since = [...confirmed.values()].sort((one, other) => other - one)[this.#atLeast - 2];
    if (since === undefined || since + leaseMs === this.#until) return;
    this.#until = since + leaseMs;
    this.#cancelExpiry();
    this.#cancelExpiry = this.#runtime.after(this.#until - now, () => this.check());
    if (!wasHeld) this.#changed(true);
  }
}
