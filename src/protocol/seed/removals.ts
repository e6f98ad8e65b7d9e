/**
 * Removes dead peers from a seed's list. A death report or the end of a lease starts a test, and only a failed test
 * removes a peer: see `checks.ts`.
 */

import { isLoopbackAddress } from "../classic/loopback.ts";
import type { ClassicMessage, DeathReport } from "../core/classic.ts";
import { lruSet } from "../core/collections/lru.ts";
import type { Effects } from "../core/effects.ts";
import { type Address, splitAddress, withIp } from "../core/model/address.ts";
import { Checks, type ChecksConfig, type Evidence, type Finding } from "./checks.ts";
import type { Registry } from "./registry.ts";

/** The shortest time between two tests for ended leases. Limits the cost of 10,000 idle registrations. */
const leaseCheckIntervalMs = 250;
/**
 * How many leases a dead classic peer stays registered, so that its neighbors' report removes it, as in the original.
 * The neighbors need up to 42 s: three tests, 13 s apart.
 */
const reportLeases = 2;
/**
 * Limit for the removed peers that are remembered. Each neighbor of a dead peer reports it, so reports keep coming
 * after the first report has removed the peer.
 */
const removedMax = 1_000;

/** Death reports, and the results of tests. */
export type RemovalEvent =
  /**
   * A peer was reported dead. `known`: whether it is registered here; if so, it is being tested now. `wasRemoved`: it
   * is not registered, because this seed has removed it. `tested`: for a report without a port, the number of peers at
   * that IP that are being tested.
   */
  | {
      readonly type: "reported";
      readonly report: DeathReport;
      readonly remote: Address;
      readonly known: boolean;
      readonly wasRemoved?: true;
      readonly tested?: number;
    }
  /** A peer was removed. `reporters`: how many reports led to the test; 0 if its lease had ended. */
  | { readonly type: "removed"; readonly peer: Address; readonly evidence: Evidence; readonly reporters: number }
  /**
   * A reported peer has answered the seed, and stays registered. `reportedAs`: the peer is registered at a loopback
   * address, and another machine has found no answer at this one.
   */
  | {
      readonly type: "kept";
      readonly peer: Address;
      readonly reporters: number;
      readonly roundTripMs: number;
      readonly reportedAs?: Address;
    };

/** The connection on which a report came. */
export interface Reporter {
  readonly remote: Address;
  /** The IP at which the reporter has reached this seed. Undefined if it runs on the seed's machine. */
  readonly outerIp: string | undefined;
}

/** Decides which peers of one seed are tested, and applies the results. */
export class Removals {
  readonly checks: Checks;
  readonly #registry: Registry;
  readonly #leaseMs: number;
  readonly #effects: Effects<ClassicMessage, RemovalEvent>;
  readonly #canTest: boolean;
  readonly #removed = new Map<Address, true>();
  /** The loopback peers that are being tested for another machine, with their addresses there. */
  readonly #reportedAs = new Map<Address, Address>();
  /** When leases are checked next. Infinity after this seed has left. */
  #nextLeaseCheckAt = 0;

  /** @param canTest - if false, a registration ends with its lease */
  constructor(
    registry: Registry,
    ownIp: string,
    config: ChecksConfig & { readonly leaseMs: number },
    effects: Effects<ClassicMessage, RemovalEvent>,
    canTest: boolean,
  ) {
    this.#registry = registry;
    this.#leaseMs = config.leaseMs;
    this.#effects = effects;
    this.#canTest = canTest;
    this.checks = new Checks(ownIp, config, effects, (now, finding) => this.#found(now, finding));
  }

  get nextWake(): number {
    return Math.min(this.checks.nextWake, this.#nextLeaseWake());
  }

  wake(now: number): void {
    if (this.#nextLeaseWake() <= now) this.#checkNextLease(now);
    this.checks.wake(now);
  }

  leave(): void {
    this.checks.leave();
    this.#nextLeaseCheckAt = Number.POSITIVE_INFINITY;
  }

  /** A peer has registered, for the first time or again. */
  registered(peer: Address): void {
    this.#removed.delete(peer);
    this.checks.registered(peer);
  }

  /** Tests the peers that a report may mean. Returns false if too many tests are under way to test them all. */
  reported(now: number, report: DeathReport, reporter: Reporter): boolean {
    const { remote } = reporter;
    const meanings = meaningsOf(report.dead, reporter);
    const test = (peer: Address): boolean => {
      if (this.checks.areFull && !this.checks.has(peer)) return false;
      this.checks.testReported(now, peer, `${splitAddress(remote).ip} ${report.reporterIp}`);
      return true;
    };
    if (report.lacksPort) {
      const { tested, isComplete } = this.#testAllAt(meanings, test);
      if (tested > 0 || isComplete)
        this.#effects.notify({ type: "reported", report, remote, known: tested > 0, tested });
      return isComplete;
    }
    const peer =
      meanings.find((one) => this.#registry.speaksClassic(one)) ??
      meanings.find((one) => this.#removed.has(one)) ??
      report.dead;
    const known = this.#registry.speaksClassic(peer);
    if (known && !test(peer)) return false;
    if (known && isLoopbackAddress(peer) && peer !== report.dead) this.#reportedAs.set(peer, report.dead);
    this.#effects.notify({
      type: "reported",
      report,
      remote,
      known,
      ...(this.#removed.has(peer) && { wasRemoved: true }),
    });
    return true;
  }

  /** Calls `test` for the peers at the IPs of these addresses, until it fails. */
  #testAllAt(addresses: readonly Address[], test: (peer: Address) => boolean): { tested: number; isComplete: boolean } {
    let tested = 0;
    for (const address of addresses) {
      for (const peer of this.#registry.testableAt(splitAddress(address).ip)) {
        if (!test(peer)) return { tested, isComplete: false };
        tested++;
      }
    }
    return { tested, isComplete: true };
  }

  #checkNextLease(now: number): void {
    this.#nextLeaseCheckAt = now + leaseCheckIntervalMs;
    const { address } = this.#registry.nextToEnd()!;
    if (!this.#canTest || !this.#registry.speaksClassic(address)) {
      this.#nextLeaseCheckAt = now;
      this.#found(now, { peer: address, evidence: "expired", reporters: 0, roundTripMs: 0 });
      return;
    }
    // The peer gets a new lease while it is being tested, so that the next one in line gets its turn.
    this.#registry.renew(now, address);
    // Wait for a report even if the peer is alone on this list, because its neighbors may use other seeds.
    const mayBeReported = this.#registry.isClassic(address);
    this.checks.testExpired(now, address, mayBeReported ? reportLeases * this.#leaseMs : 0);
  }

  #nextLeaseWake(): number {
    const next = this.checks.areFull ? undefined : this.#registry.nextToEnd();
    return next === undefined ? Number.POSITIVE_INFINITY : Math.max(next.leaseEndsAt, this.#nextLeaseCheckAt);
  }

  #found(now: number, { peer, evidence, reporters, roundTripMs }: Finding): void {
    const reportedAs = this.#reportedAs.get(peer);
    this.#reportedAs.delete(peer);
    if (evidence !== "answered") {
      if (!this.#registry.remove(peer)) return;
      lruSet(this.#removed, peer, true, removedMax);
      this.#effects.notify({ type: "removed", peer, evidence, reporters });
      return;
    }
    this.#registry.renew(now, peer);
    if (reporters > 0)
      this.#effects.notify({ type: "kept", peer, reporters, roundTripMs, ...(reportedAs && { reportedAs }) });
  }
}

/**
 * The addresses under which a reported peer may be registered, the most likely first. Another machine knows this one's
 * loopback peers by the seed's IP, and means its own peers by a loopback address.
 */
function meaningsOf(dead: Address, { remote, outerIp }: Reporter): Address[] {
  if (outerIp === undefined) return [dead];
  if (isLoopbackAddress(dead)) return [withIp(dead, splitAddress(remote).ip)!, dead];
  return splitAddress(dead).ip === outerIp ? [dead, withIp(dead, "127.0.0.1")!, withIp(dead, "::1")!] : [dead];
}
