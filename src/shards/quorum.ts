/** The option `atLeast`: a host may have shards only while enough others answer its pings. */
import type { Lease } from "../api/membership/lease.js";
import type { PeerState } from "../index.js";
import type { Contacts } from "./contacts.js";
import { type Memory, processOf } from "./protocol.js";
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

/**
 * - `held`: no other host can have taken this host's shards.
 * - `lapsed`: only a declared pause extends the lease. The host keeps its copies, but must not use them or hand them
 *   over, because the others may have declared it dead.
 * - `none`: the host must have no copies.
 */
export type LeaseState = "held" | "lapsed" | "none";

/** The pings that were sent to all contacts at one time. */
interface PingRound {
  readonly sentAt: number;
  readonly size: number;
  answers: number;
  /** The answers that count towards the lease. */
  confirmations: number;
}

/** Specification: docs/internals/protocol/shards.md, "Leases". */
export class Quorum {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #atLeast: number;
  readonly #changed: (state: LeaseState) => void;
  readonly #lease: Lease;
  #state: LeaseState = "none";
  /** Each contact's last token from before a lapse, by process. See `Contacts.grantLease`. */
  readonly #tokens = new Map<string, string>();
  /** What waits for a lapsed lease to be renewed or to end. */
  readonly #waiting: (() => void)[] = [];
  #cancelExpiry = (): void => {};
  #cancelPings: (() => void) | undefined;

  /** @param changed - called as soon as anything finds that the state has changed */
  constructor(runtime: Runtime, contacts: Contacts, atLeast: number, changed: (state: LeaseState) => void) {
    this.#runtime = runtime;
    this.#contacts = contacts;
    this.#atLeast = atLeast;
    this.#changed = changed;
    this.#lease = runtime.newLease(leaseMs);
  }

  /** The state of the lease. This reads the clock, because the timer is late in a process that was frozen. */
  check(): LeaseState {
    if (this.#atLeast === 1) return "held";
    if (this.#state !== "none") this.#enter(this.#stateByClock());
    return this.#state;
  }

  /** If the lease has lapsed, returns a promise that resolves when it has been renewed or has ended. */
  awaitDecision(): Promise<void> | undefined {
    if (this.#cancelPings === undefined || this.check() !== "lapsed") return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Pings all contacts now, and from then on regularly. */
  renew(): void {
    if (this.#atLeast === 1) return;
    this.#cancelPings?.();
    this.#cancelPings = this.#runtime.after(pingIntervalMs, () => this.renew());
    const { all } = this.#contacts;
    for (const process of this.#tokens.keys()) if (!all.has(process)) this.#tokens.delete(process);
    // Answers count only within their round. Across rounds, a host and its replacement would count as two.
    const round: PingRound = { sentAt: this.#runtime.peer.now(), size: all.size, answers: 0, confirmations: 0 };
    for (const peer of all.values()) void this.#ping(peer, round);
  }

  stop(): void {
    this.#cancelPings?.();
    this.#cancelPings = undefined;
    this.#cancelExpiry();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #ping(peer: PeerState, round: PingRound): Promise<void> {
    const answer = await this.#contacts.ask(peer, { type: "ping" }, leaseMs);
    if (typeof answer !== "object" || this.#runtime.isEnded || this.#cancelPings === undefined) return;
    const isLapsed = this.check() === "lapsed";
    const token = answer.text();
    if (!isLapsed) this.#tokens.set(processOf(peer), token);
    // After a lapse, only a host that has never given this one up proves that nobody has taken its shards.
    if (!isLapsed || (token !== "" && token === this.#tokens.get(processOf(peer)))) round.confirmations++;
    round.answers++;
    if (round.confirmations >= this.#atLeast - 1) this.#confirm(round.sentAt);
    else if (isLapsed && round.answers === round.size && round.sentAt >= this.#lease.lapsesAt) this.#enter("none");
  }

  #confirm(sentAt: number): void {
    if (this.#state === "none" && sentAt + leaseMs <= this.#runtime.peer.now()) return;
    this.#lease.renew(sentAt);
    this.#enter(this.#stateByClock());
    this.#checkLater();
  }

  #stateByClock(): LeaseState {
    const now = this.#runtime.peer.now();
    return now < this.#lease.lapsesAt ? "held" : now < this.#lease.endsAt ? "lapsed" : "none";
  }

  #enter(state: LeaseState): void {
    if (state === this.#state) return;
    this.#state = state;
    this.#changed(state);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #checkLater(): void {
    this.#cancelExpiry();
    const state = this.check();
    if (state === "none" || this.#runtime.isEnded) return;
    const at = state === "held" ? this.#lease.lapsesAt : this.#lease.endsAt;
    this.#cancelExpiry = this.#runtime.after(at - this.#runtime.peer.now(), () => this.#checkLater());
  }
}
