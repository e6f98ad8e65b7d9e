/**
 * A seed's liveness tests. They use the classic dialect, which classic peers and bridges answer.
 *
 * A death report may be wrong, so it removes no peer, but makes the seed test that peer at once. A refused connection
 * proves the death. A timeout counts only if it repeats.
 */

import { Exchanges, type Outcome } from "../classic/exchange.ts";
import { type ClassicMessage, classicTimestamp } from "../core/classic.ts";
import type { Effects } from "../core/effects.ts";
import type { Address } from "../core/model/address.ts";

/** The result of a test. `expired`: the lease of a peer has ended, and the seed has no way to test that peer. */
export type Evidence = "answered" | "refused" | "silent" | "expired";

/** The result for one peer. `reporters`: how many reports led to the test; 0 if the peer's lease had ended. */
export interface Finding {
  readonly peer: Address;
  readonly evidence: Evidence;
  readonly reporters: number;
  /** How long the answer took; 0 without an answer. */
  readonly roundTripMs: number;
}

/** The tunables of a seed that apply to its tests. */
export interface ChecksConfig {
  readonly checkTimeoutMs: number;
  readonly recheckMs: number;
}

/** Consecutive timeouts that confirm a death report. */
const reportedSilencesMax = 2;
/** Consecutive timeouts that end a lease without any report. There are pauses between them. */
const leaseSilencesMax = 3;
/** Limit for simultaneous test connections. */
const triesMax = 64;
/** Limit for the peers that are being tested or wait for a test. */
const checksMax = 1_000;
/** Limit for the reporters that are counted for one peer. */
const reportersMax = 64;

interface Check {
  readonly peer: Address;
  readonly reporters: Set<string>;
  /** Before this time, a failed test counts only if the peer was also reported dead. */
  readonly patientUntil: number;
  silences: number;
  /** When the next test starts. Infinity while one is under way. */
  nextTryAt: number;
}

/** All tests of one seed. */
export class Checks {
  /** The test connections. */
  readonly exchanges: Exchanges;
  readonly #ownIp: string;
  readonly #config: ChecksConfig;
  readonly #onFinding: (now: number, finding: Finding) => void;
  readonly #all = new Map<Address, Check>();

  /** @param ownIp - this seed's IP, as sent in its liveness requests */
  constructor(
    ownIp: string,
    config: ChecksConfig,
    effects: Effects<ClassicMessage, never>,
    onFinding: (now: number, finding: Finding) => void,
  ) {
    this.#ownIp = ownIp;
    this.#config = config;
    this.#onFinding = onFinding;
    this.exchanges = new Exchanges(effects);
  }

  /** Whether no further peer can be tested now. */
  get areFull(): boolean {
    return this.#all.size >= checksMax;
  }

  /** When the next test starts, or the next one times out. */
  get nextWake(): number {
    let next = this.exchanges.nextWake;
    if (this.exchanges.size < triesMax)
      for (const { nextTryAt } of this.#all.values()) next = Math.min(next, nextTryAt);
    return next;
  }

  /** Whether the peer is being tested, or waits for a test. */
  has(peer: Address): boolean {
    return this.#all.has(peer);
  }

  /**
   * Tests a peer whose lease has ended, unless a test is under way.
   *
   * @param patienceMs - how long to wait for a death report if the peer fails. It is then tested one last time
   */
  testExpired(now: number, peer: Address, patienceMs: number): void {
    this.#checkOf(now, peer, patienceMs);
  }

  /** Tests a peer that was reported dead, unless a test is under way. Each reporter is counted once. */
  testReported(now: number, peer: Address, reporter: string): void {
    const check = this.#checkOf(now, peer, 0);
    if (check.reporters.size < reportersMax) check.reporters.add(reporter);
    if (check.nextTryAt !== Number.POSITIVE_INFINITY) check.nextTryAt = now;
  }

  /** The peer has registered again. Cancels its check if that is only waiting for a death report. */
  registered(peer: Address): void {
    const check = this.#all.get(peer);
    if (check?.reporters.size === 0 && check.nextTryAt === check.patientUntil) this.#all.delete(peer);
  }

  /** Starts due tests, and ends overdue ones. */
  wake(now: number): void {
    this.exchanges.wake(now);
    for (const check of this.#all.values()) {
      if (this.exchanges.size >= triesMax) return;
      if (check.nextTryAt > now) continue;
      check.nextTryAt = Number.POSITIVE_INFINITY;
      this.exchanges.ask(now, {
        to: check.peer,
        message: { type: "liveness-request", timestamp: classicTimestamp(now), ip: this.#ownIp },
        limitMs: this.#config.checkTimeoutMs,
        onOutcome: (at, outcome) => this.#tried(at, check, outcome),
      });
    }
  }

  leave(): void {
    this.exchanges.leave();
    this.#all.clear();
  }

  #checkOf(now: number, peer: Address, patienceMs: number): Check {
    const check = this.#all.get(peer) ?? {
      peer,
      reporters: new Set(),
      patientUntil: now + patienceMs,
      silences: 0,
      nextTryAt: now,
    };
    this.#all.set(peer, check);
    return check;
  }

  #tried(now: number, check: Check, outcome: Outcome): void {
    const isReported = check.reporters.size > 0;
    if (outcome.type === "answered") this.#found(now, check, "answered", outcome.roundTripMs);
    else if (outcome.type === "refused") this.#found(now, check, "refused");
    else if (outcome.type === "not-tried") check.nextTryAt = now + this.#config.recheckMs;
    else if (++check.silences >= (isReported ? reportedSilencesMax : leaseSilencesMax))
      this.#found(now, check, "silent");
    else check.nextTryAt = isReported ? now : now + this.#config.recheckMs;
  }

  #found(now: number, check: Check, evidence: Evidence, roundTripMs = 0): void {
    const { peer, reporters, patientUntil } = check;
    if (evidence !== "answered" && reporters.size === 0 && now < patientUntil) {
      check.nextTryAt = patientUntil;
      return;
    }
    this.#all.delete(peer);
    this.#onFinding(now, { peer, evidence, reporters: reporters.size, roundTripMs });
  }
}
