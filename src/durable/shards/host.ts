/** Moves one process towards the assignment: it closes the shards that others own, and claims its own. */

import type { Question } from "../../peer/api/calls/inbound-call.ts";
import { AnswerError, type HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import { upgradeWaitOf } from "../keys/internal.ts";
import { Contacts } from "./contacts.ts";
import type { Copy, Result } from "./copy.ts";
import { Custody } from "./custody.ts";
import { Health, isFailed } from "./health.ts";
import { grantMs, HostPermit, type LeaseState, type PermitSettings } from "./permit.ts";
import { PlacementWriter } from "./placement.ts";
import { type Control, internalName, processOf, refusals } from "./protocol.ts";
import { Reporter } from "./reporter.ts";
import type { Roster } from "./roster.ts";
import { Rounds } from "./rounds.ts";
import { Router } from "./router.ts";
import type { Runtime } from "./runtime.ts";
import { recoveryMs, stalledMs } from "./stalls.ts";
import type { OpenShard } from "./types.ts";

/** How often a host looks whether the processes of an earlier release have stopped. */
const upgradeCheckMs = 500;

/** The validated arguments of `openShards` and `Shards.host` or `Shards.serve`. */
export interface HostSettings extends PermitSettings {
  readonly count: number;
  readonly open: OpenShard;
  /** Whether a store confirms each call, as with `serve`. A second copy of a shard then fails calls, but loses nothing. */
  readonly isStored: boolean;
  readonly timeoutMs: number;
  readonly onError: ((error: Error) => void) | undefined;
}

/**
 * One call of `Shards.host` or `Shards.serve`. It is `starting` until it knows the other hosts, then `hosting`, `leaving` until its shards
 * have closed, and `ended`. Every change leads to a review, and an idle host has no timer, except that of its lease.
 */
export class Host {
  readonly #runtime: Runtime;
  readonly #roster: Roster;
  readonly #settings: HostSettings;
  readonly #reporter: Reporter;
  readonly #contacts: Contacts;
  readonly #permit: HostPermit;
  readonly #health: Health;
  readonly #custody: Custody;
  readonly #rounds: Rounds;
  readonly #router: Router;
  readonly #placement: PlacementWriter;
  /** Resolves when nothing is left to finish. Shards that only answer calls may still be open. */
  readonly #left = Promise.withResolvers<void>();
  readonly #reviewSoon: () => void;
  readonly #wasFrozen: () => boolean;
  /** Set if the shards of this host move while it stalls. With `atLeast`, the application has asked for a lease instead. */
  readonly #hasStalled: (() => boolean) | undefined;
  readonly #cleanups: (() => void)[];
  #phase: "starting" | "hosting" | "leaving" | "ended" = "starting";
  #cancelTimer = (): void => {};
  #recoveredAt = -Infinity;
  /** What the last review has found to keep shards from running here. */
  #trouble: string | undefined;

  constructor(runtime: Runtime, roster: Roster, settings: HostSettings) {
    const { peer } = runtime;
    const reporter = new Reporter(runtime, settings.name, settings.onError);
    this.#runtime = runtime;
    this.#roster = roster;
    this.#settings = settings;
    this.#reporter = reporter;
    this.#reviewSoon = runtime.once(() => this.#review());
    this.#wasFrozen = runtime.watchFreezes();
    const isFenced = settings.isStored && settings.atLeast === 1;
    this.#hasStalled = isFenced ? runtime.watchFreezes({ forMs: stalledMs, recentMs: recoveryMs }) : undefined;
    this.#contacts = new Contacts(runtime, roster, settings.name, grantMs);
    this.#permit = new HostPermit(runtime, this.#contacts, settings, (state) => this.#leaseChanged(state));
    this.#health = new Health(settings.name, reporter);
    const sources = {
      ...settings,
      runtime,
      reporter,
      contacts: this.#contacts,
      counts: runtime.countsOf(settings.name),
      permit: this.#permit,
      changed: this.#reviewSoon,
      isWanted: (shard: number) => this.#isWanted(shard),
      catchUp: () => this.#catchUp(),
    };
    this.#custody = new Custody(sources);
    const { copies } = this.#custody;
    this.#rounds = new Rounds({ ...sources, custody: this.#custody });
    this.#router = new Router({ ...sources, copies });
    this.#placement = new PlacementWriter({
      ...sources,
      copies,
      isFailed: (shard) => isFailed(copies.get(shard)!, peer.now()),
      trouble: () => this.#trouble,
      tryWrite: (write) => reporter.tryWrite(write),
    });
    this.#cleanups = [
      peer.answer(internalName(settings.name), (question) => this.#control(question)),
      peer.onDrain(() => this.leave()),
      roster.onChange(this.#reviewSoon),
      runtime.onEnd(() => this.#peerEnded()),
    ];
    void this.#discover();
  }

  get isEnded(): boolean {
    return this.#phase === "ended";
  }

  isOpen(shard: number): boolean {
    return this.#custody.copies.get(shard)?.phase === "open";
  }

  /** Runs, holds or refuses a call. */
  answer(question: Question): Result {
    return this.#router.answer(question);
  }

  /** Closes the shards, so that the other hosts can open them. */
  leave(): Promise<void> {
    if (this.#phase === "starting") this.#end();
    else if (this.#phase === "hosting") this.#phase = "leaving";
    this.#reviewSoon();
    return this.#left.promise;
  }

  async #discover(): Promise<void> {
    try {
      await this.#contacts.discover();
    } catch (error) {
      if (!this.#runtime.isEnded && !this.#runtime.peer.isDraining) this.#reporter.report(error as HearsayError);
      return;
    }
    if (this.#phase !== "starting") return;
    this.#phase = "hosting";
    this.#permit.renew();
    this.#reviewSoon();
  }

  #control(question: Question): Uint8Array | string {
    const control = question.json<Control>();
    const lease = this.#catchUp();
    const from = this.#contacts.admit(question);
    if (from === undefined) throw new AnswerError("unknown-host", refusals.unknownHost);
    if (!this.#custody.knows(processOf(from))) this.#reviewSoon();
    if (control.type === "ping") return this.#contacts.grantLease(from);
    if (lease === "lapsed") throw new AnswerError("lapsed", refusals.lapsed);
    return this.#custody.answer(control);
  }

  /** A process that resumes reads its sockets before it runs its timers, so everything that uses a copy calls this first. */
  #catchUp(): LeaseState {
    if (this.#phase === "ended" || this.#runtime.isEnded) return "none";
    const lease = this.#permit.check();
    // The other hosts have probably opened the shards meanwhile, and calls arrive here before they can say so.
    if (this.#wasFrozen() && this.#custody.hasContacts) this.#abortAll("aborted", "this process has been frozen");
    if (this.#hasStalled?.() && this.#phase === "hosting") this.#beginRecovery();
    return lease;
  }

  /**
   * The calls that have arrived during a stall must not start here. Their shards may have moved, and a caller with
   * `retry` may have had its answer from the successor. If they are refused, only callers that still wait send them again.
   */
  #beginRecovery(): void {
    const now = this.#runtime.peer.now();
    this.#recoveredAt = now + recoveryMs;
    this.#announce(now);
    this.#reviewSoon();
    if (!this.#roster.view.hasFailover) return;
    for (const [shard, copy] of this.#custody.copies) if (copy.isRunning && !this.#isWanted(shard)) void copy.close();
  }

  #isWanted(shard: number): boolean {
    if (this.#phase !== "hosting" || this.#runtime.isEnded || this.#permit.check() === "none") return false;
    return this.#roster.view.owners[shard]?.peer.isSelf === true;
  }

  #review(): void {
    if (this.#phase !== "hosting" && this.#phase !== "leaving") return;
    // A closing peer has an empty member list for some time before it ends.
    if (this.#roster.view.peers.size === 0) return;
    const { copies } = this.#custody;
    const now = this.#runtime.peer.now();
    const lease = this.#catchUp();
    const healthAt = this.#announce(now);
    const { view } = this.#roster;
    if (this.#custody.greet()) this.#permit.renew();
    if (view.count !== this.#settings.count) this.#abortAll("aborted", `other hosts have count ${view.count}`);
    // The handlers of the last process may still call its shards while it drains, so those with nothing to finish stay
    // open. Hosts with another count take over only when this one has gone.
    const hasSuccessor = view.owners.length > 0 || view.hosts.some(({ count }) => count !== view.count);
    const mayStay = (copy: Copy): boolean => !hasSuccessor && this.#runtime.peer.isDraining && copy.onlyAnswers;
    for (const [shard, copy] of copies) {
      if (this.#isWanted(shard)) continue;
      if (copy.phase === "closed") copies.delete(shard);
      else if (copy.isRunning && !mayStay(copy)) void copy.close();
    }
    this.#router.review();
    const roundAt = lease === "lapsed" ? Infinity : this.#rounds.review(view, now);
    this.#cancelTimer();
    this.#cancelTimer = this.#runtime.after(Math.min(roundAt, healthAt) - now, this.#reviewSoon);
    this.#trouble = this.#troubleAt(now, lease);
    this.#placement.writeSoon();
    if (this.#phase !== "leaving") return;
    if (copies.size === 0) this.#end();
    else if (copies.values().every(mayStay)) this.#left.resolve();
  }

  /** Writes the entry that tells the others whether this host takes shards. @returns when to look again */
  #announce(now: number): number {
    const health = this.#health;
    const awaitsUpgrade = this.#upgradeWait !== undefined;
    const healthAt = health.review(this.#roster.view, this.#owned, now);
    const nextAt = awaitsUpgrade ? Math.min(healthAt, now + upgradeCheckMs) : healthAt;
    const isLeaving = this.#phase === "leaving" || health.isStandingBack || this.#permit.lacksLock || awaitsUpgrade;
    const isRecovering = now < this.#recoveredAt;
    const condition = {
      isLeaving,
      isFailing: health.isFailing || undefined,
      isFenced: this.#hasStalled !== undefined || undefined,
      isRecovering: isRecovering || undefined,
    };
    this.#reporter.tryWrite(() => this.#roster.enter(condition));
    return isRecovering ? Math.min(nextAt, this.#recoveredAt) : nextAt;
  }

  /** Set while an earlier release has the store. Its hosts can still serve, and this one would fail each call. */
  get #upgradeWait(): string | undefined {
    return this.#settings.isStored ? upgradeWaitOf(this.#runtime.peer) : undefined;
  }

  /** The copies of the shards that this host should run. */
  get #owned(): Copy[] {
    return [...this.#custody.copies].flatMap(([shard, copy]) => (this.#isWanted(shard) ? copy : []));
  }

  #troubleAt(now: number, lease: LeaseState): string | undefined {
    const [own, ruling] = [this.#settings.count, this.#roster.view.count];
    if (this.#phase === "leaving") return undefined;
    if (own !== ruling) return `it has count ${own}, but the other hosts have count ${ruling}`;
    if (lease === "none") return this.#permit.shortage;
    if (now < this.#recoveredAt && !this.#roster.view.owners.some(({ peer }) => peer.isSelf))
      return "it leaves its shards to the other hosts, because its event loop has stalled";
    return this.#upgradeWait ?? this.#health.troubleOf(this.#owned, now) ?? this.#rounds.troubleAt(now);
  }

  #leaseChanged(state: LeaseState): void {
    if (this.#permit.isReleased) this.#custody.abortAll("the peer has been closed");
    else if (state === "none") this.#abortAll("alone", this.#permit.shortage!);
    if (state === "lapsed") {
      // A task works without calls, so it could run beside its successor.
      for (const copy of this.#custody.copies.values()) if (copy.isRunning && !copy.answersCalls) void copy.close();
    }
    this.#reviewSoon();
  }

  #abortAll(code: HearsayErrorCode, reason: string): void {
    this.#reporter.reportClosed(code, this.#custody.abortAll(reason), reason);
  }

  #peerEnded(): void {
    this.#custody.abortAll("the peer has been closed");
    this.#end();
  }

  #end(): void {
    this.#phase = "ended";
    this.#permit.stop();
    this.#cancelTimer();
    for (const cleanUp of this.#cleanups) cleanUp();
    this.#router.end();
    this.#left.resolve();
    if (this.#runtime.isEnded) return;
    this.#reporter.tryWrite(() => this.#roster.exit());
    this.#placement.remove();
  }
}
