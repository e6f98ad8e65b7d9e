/**
 * The option `atLeast` of elections and shards: a process may act only while enough others answer its pings.
 *
 * The member list can't decide that. A process that is cut off hears no verdicts, and distrusts its own suspicions, so it
 * lists the others as alive for minutes. So it asks them, and their answers renew a lease.
 *
 * Specification: docs/internals/protocol/topics.md, "Leases".
 */
import type { Schedule } from "../scheduling/schedule.ts";
import { Lease, type LeaseState, type Permit } from "./lease.ts";

/** How often a lease is renewed. */
export const pingIntervalMs = 1_000;

/** The answer to a ping. */
export interface Pong {
  /** When the ping was sent. */
  readonly sentAt: number;
  /**
   * Changes whenever the contact has given this process up. Without one, every answer renews a lapsed lease, which is
   * enough for a process that has no state to lose to a successor.
   */
  readonly token?: string;
}

/** What a quorum needs from its election or host. */
export interface QuorumSources {
  /** Above 1. It counts this process. */
  readonly atLeast: number;
  /** How long an answer counts, from the sending of its ping. */
  readonly leaseMs: number;
  /** The other processes that count. */
  contacts(): readonly string[];
  /** @returns undefined without an answer */
  ping(contact: string): Promise<Pong | undefined>;
  /** Called as soon as anything finds that the state has changed. */
  changed(state: LeaseState): void;
}

/** The pings that were sent at one time. Across rounds, a process and its replacement would count as two. */
interface Round {
  readonly size: number;
  answers: number;
  /** The contacts whose answers count towards the lease, the fastest first. */
  readonly confirmers: string[];
  /** When the earliest of their pings was sent. */
  sentAt: number;
}

/** One lease that rests on pings. It sends nothing before {@link renew}. */
export class Quorum implements Permit {
  readonly #schedule: Schedule;
  readonly #sources: QuorumSources;
  readonly #lease: Lease;
  #state: LeaseState = "none";
  /** Each contact's last token from before a lapse. */
  readonly #tokens = new Map<string, string | undefined>();
  #isStopped = false;
  #cancelExpiry = (): void => {};
  #cancelRound = (): void => {};

  constructor(schedule: Schedule, sources: QuorumSources) {
    this.#schedule = schedule;
    this.#sources = sources;
    this.#lease = new Lease(schedule, sources.leaseMs);
  }

  check(): LeaseState {
    if (this.#state !== "none") this.#enter(this.#lease.state);
    return this.#state;
  }

  /** Pings all contacts now, and from then on regularly. */
  renew(): void {
    this.#startRound([]);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRound();
    this.#cancelExpiry();
  }

  /** @param fastest - the confirmers of the last round. While they are enough, the others are not asked */
  #startRound(fastest: readonly string[]): void {
    const all = new Set(this.#sources.contacts());
    for (const contact of this.#tokens.keys()) if (!all.has(contact)) this.#tokens.delete(contact);
    const needed = this.#sources.atLeast - 1;
    const preferred = fastest.filter((contact) => all.has(contact)).slice(0, needed);
    const asked = preferred.length === needed && this.check() === "held" ? preferred : [...all];
    if (this.#isStopped) return;
    const round: Round = { size: asked.length, answers: 0, confirmers: [], sentAt: this.#schedule.now };
    this.#cancelRound();
    this.#cancelRound = this.#schedule.after(pingIntervalMs, () => this.#startRound(round.confirmers));
    for (const contact of asked) void this.#ping(contact, round);
  }

  async #ping(contact: string, round: Round): Promise<void> {
    const pong = await this.#sources.ping(contact);
    if (pong === undefined || this.#isStopped || this.#schedule.isEnded) return;
    const isLapsed = this.check() === "lapsed";
    if (!isLapsed) this.#tokens.set(contact, pong.token);
    round.answers++;
    // After a lapse, only a contact that has never given this process up proves that nobody has replaced it.
    if (pong.token === this.#tokens.get(contact)) {
      round.confirmers.push(contact);
      round.sentAt = Math.min(round.sentAt, pong.sentAt);
    }
    if (round.confirmers.length >= this.#sources.atLeast - 1) {
      this.#lease.renew(round.sentAt);
      this.#enter(this.#lease.state);
      this.#checkLater();
    } else if (isLapsed && round.answers === round.size && round.sentAt >= this.#lease.lapsesAt) this.#enter("none");
  }

  #enter(state: LeaseState): void {
    if (state === this.#state) return;
    this.#state = state;
    this.#sources.changed(state);
  }

  #checkLater(): void {
    this.#cancelExpiry();
    const state = this.check();
    if (state === "none" || this.#isStopped || this.#schedule.isEnded) return;
    const at = state === "held" ? this.#lease.lapsesAt : this.#lease.endsAt;
    this.#cancelExpiry = this.#schedule.after(at - this.#schedule.now, () => this.#checkLater());
  }
}
