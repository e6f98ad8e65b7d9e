/** Moves one process towards the assignment: it closes the shards that others own, and claims its own. */
import { WarningLimit } from "../api/events/warning-limit.js";
import { backoffMs } from "../core/timing/backoff.js";
import { AnswerError, HearsayError, type HearsayErrorCode, type Question } from "../index.js";
import { shardOfKey } from "./assignment.js";
import { Contacts } from "./contacts.js";
import type { Copy, Result } from "./copy.js";
import { Custody } from "./custody.js";
import { HeldCalls, refusal } from "./held-calls.js";
import { grantMs, Lease } from "./lease.js";
import { placementEntry, rangesOf, writePlacement } from "./placement.js";
import { type Control, internalName, processOf, readCall } from "./protocol.js";
import type { Roster, View } from "./roster.js";
import type { Runtime } from "./runtime.js";
import type { OpenShard, ShardQuestion } from "./types.js";

/** The pause between two surveys doubles until the view changes. */
const pauseMinMs = 10;
const pauseMaxMs = 500;
/** A parked copy that nobody has taken by then may be a duplicate, which only its own host can resolve. */
const parkedMaxMs = 1_000;
/** A host that can't take its shards for this long tells the logger what it waits for. */
const stallMs = 15_000;
/** Each change of the placement goes to all peers, so those of one move are written together. */
const placementDelayMs = 100;
/** A start that takes longer than this is announced, so that the last host waits for it. */
const slowStartMs = 100;
/** How much longer the last host waits then. A single frozen peer delays a start by 3 s. */
const startMaxMs = 10_000;
/** Limit for the list of shards in a message. */
const listMaxLength = 200;

/** The validated arguments of `openShards` and `Shards.host`. */
export interface HostSettings {
  readonly name: string;
  readonly count: number;
  readonly atLeast: number;
  readonly open: OpenShard;
  readonly timeoutMs: number;
  readonly successorWaitMs: number;
  readonly onError: ((error: Error) => void) | undefined;
}

/**
 * One call of `Shards.host`. It is `starting` until it knows the other hosts, then `hosting`, `leaving` until its shards
 * are taken, and `ended`. Every change leads to a review, and an idle host has no timer, except that of its lease.
 */
export class Host {
  readonly #runtime: Runtime;
  readonly #roster: Roster;
  readonly #settings: HostSettings;
  readonly #contacts: Contacts;
  readonly #custody: Custody;
  readonly #lease: Lease;
  readonly #held = new HeldCalls();
  readonly #warnings = new WarningLimit();
  readonly #reviewSoon: () => void;
  readonly #cleanups: (() => void)[];
  readonly #left: Promise<void>;
  #onLeft!: () => void;
  /** Set when nothing is left to hand over. Stateless shards may still be open. */
  #hasLeft = false;
  #phase: "starting" | "hosting" | "leaving" | "ended" = "starting";
  #view: View | undefined;
  #known: ReadonlySet<string> = new Set();
  /** A new contact may have been cut off, and have the same shards. `done` catches up after a survey for duplicates. */
  readonly #audits = { due: 0, done: 0 };
  /**
   * The audit that was due when each used copy was closed. A copy without state is kept until that one is done. Otherwise
   * its duplicate would go unnoticed, and keep answering from a memory that lacks this copy's updates.
   */
  readonly #auditOf = new WeakMap<Copy, number>();
  /**
   * A host that has started alone may only have been cut off. When it meets the network, callers can learn of it before
   * it learns of their hosts, and one call to an unused copy would cost the other copy its state. So such calls wait
   * while it is `alone`, then `meeting` the other hosts, and then until the audit of this number is done.
   */
  #isolation: "alone" | "meeting" | number = 0;
  readonly #rounds = { isRunning: false, pauses: 0, nextAt: 0, blockedSince: Infinity };
  #cancelTimer = (): void => {};
  /** Since when a leaving host has had no successor. */
  #aloneSince: number | undefined;
  readonly #abandoned = new Set<number>();
  readonly #placement = { written: "", isDue: false };

  constructor(runtime: Runtime, roster: Roster, settings: HostSettings) {
    const { peer } = runtime;
    this.#runtime = runtime;
    this.#roster = roster;
    this.#settings = settings;
    this.#reviewSoon = runtime.once(() => this.#review());
    this.#contacts = new Contacts(runtime, roster, settings.name, grantMs);
    this.#lease = new Lease(runtime, this.#contacts, settings.atLeast, (isHeld) => this.#leaseChanged(isHeld));
    let version = Math.floor(peer.now());
    this.#custody = new Custody({
      ...settings,
      runtime,
      contacts: this.#contacts,
      changed: this.#reviewSoon,
      report: (error) => this.#report(error),
      nextVersion: () => ++version,
      isWanted: (shard) => this.#isWanted(shard),
      duplicated: (shards) => this.#reportLoss("aborted", shards, "they have also run in another process"),
    });
    this.#left = new Promise((resolve) => {
      this.#onLeft = resolve;
    });
    this.#cleanups = [
      peer.answer(internalName(settings.name), (question) => this.#control(question)),
      peer.onDrain(() => this.leave()),
      roster.onChange(this.#reviewSoon),
      runtime.onEnd(() => this.#peerEnded()),
      runtime.after(slowStartMs, () => this.#phase === "starting" && this.#write(() => roster.announceStart())),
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
    const call = readCall(question);
    return this.#route(shardOfKey(call.key, this.#settings.count), call);
  }

  /** Hands the shards over. */
  leave(): Promise<void> {
    if (this.#phase === "starting") this.#end();
    else if (this.#phase === "hosting") this.#phase = "leaving";
    this.#reviewSoon();
    return this.#left;
  }

  async #discover(): Promise<void> {
    try {
      await this.#contacts.discover();
    } catch (error) {
      if (!this.#runtime.isEnded && !this.#runtime.peer.isDraining) this.#report(error as HearsayError);
      return;
    }
    if (this.#roster.view.peers.size <= 1) this.#isolation = "alone";
    else if (this.#isolation === "meeting") this.#isolation = ++this.#audits.due;
    if (this.#phase === "starting") this.#phase = "hosting";
    this.#reviewSoon();
  }

  /** Whether a call may run on this copy now. */
  #isReady(copy: Copy | undefined, isOwnCall: boolean): boolean {
    if (copy?.phase !== "open") return false;
    const isolation = this.#isolation;
    if (copy.isUsed || (isolation === "alone" && isOwnCall)) return true;
    return typeof isolation === "number" && this.#audits.done >= isolation;
  }

  #route(shard: number, call: ShardQuestion): Result {
    const isLeased = this.#lease.check();
    const copy = this.#custody.copies.get(shard);
    if (this.#isReady(copy, call.origin === this.#runtime.peer.id)) return copy!.answer(call);
    if (!isLeased) return refusal(`fewer than ${this.#settings.atLeast} hosts are in contact`);
    if (!this.#isWanted(shard)) return refusal("the shard is moving");
    if (copy?.phase === "parked" && copy.failure !== undefined) return refusal(copy.failure.message);
    copy?.watchOpening();
    // A call whose caller has given up must not start.
    const resume = (): Result => (call.signal.aborted ? refusal("it was canceled") : this.#route(shard, call));
    return this.#held.hold(shard, call, () => this.#runtime.inTurn(resume));
  }

  #control(question: Question): Uint8Array | undefined {
    const control = question.json<Control>();
    if (!this.#contacts.admit(question)) throw new AnswerError("unknown-host", "the sender is not known to be alive");
    if (!this.#known.has(processOf({ id: question.origin, epoch: question.epoch }))) this.#reviewSoon();
    if (control.type !== "ping") return this.#custody.answer(control);
    this.#contacts.grantLease(question);
    return undefined;
  }

  #isWanted(shard: number): boolean {
    if (this.#phase !== "hosting" || this.#runtime.isEnded || !this.#lease.check()) return false;
    return this.#roster.view.owners[shard]?.peer.isSelf === true;
  }

  #review(): void {
    if (this.#phase !== "hosting" && this.#phase !== "leaving") return;
    // A closing peer has an empty member list for some time before it ends.
    if (this.#roster.view.peers.size === 0) return;
    const { copies, claims } = this.#custody;
    const now = this.#runtime.peer.now();
    this.#write(() => this.#roster.enter(this.#phase === "leaving"));
    const { view } = this.#roster;
    this.#noteChanges(view);
    this.#lease.check();
    if (view.count !== this.#settings.count) this.#discardAll("aborted", `other hosts have count ${view.count}`);
    const giveUpAt = this.#giveUpAt(view, now);
    const mustGiveUp = now >= giveUpAt;
    // The handlers of a draining process may still call its shards, so those with nothing to finish stay open.
    const mayStay = view.owners.length === 0 && this.#runtime.peer.isDraining;
    for (const [shard, copy] of copies) {
      if (copy.phase === "gone") copies.delete(shard);
      if (copy.isDiscarded || this.#isWanted(shard)) continue;
      if (view.owners.length === 0 && !mustGiveUp) continue;
      if (copy.isRunning && !(mayStay && copy.isStateless)) {
        if (copy.isUsed) this.#auditOf.set(copy, this.#audits.due);
        void copy.close();
      }
      if (this.#phase === "hosting" && this.#audits.done < (this.#auditOf.get(copy) ?? 0)) continue;
      if (copy.phase === "parked" && (copy.state === undefined || mustGiveUp)) {
        copies.delete(shard);
        if (mustGiveUp) this.#abandoned.add(shard);
      }
    }
    for (const shard of this.#held.shards) {
      const copy = copies.get(shard);
      const hasFailed = copy?.phase === "parked" && copy.failure !== undefined;
      if (this.#isReady(copy, true) || hasFailed || !this.#isWanted(shard)) this.#held.release(shard);
      else copy?.watchOpening();
    }
    const nextAt = Math.min(this.#survey(view, now), mustGiveUp ? Infinity : giveUpAt);
    this.#cancelTimer();
    this.#cancelTimer = this.#runtime.after(nextAt - now, this.#reviewSoon);
    this.#writePlacementSoon();
    if (this.#phase !== "leaving" || claims.size > 0) return;
    if ([...copies.values()].every((copy) => mustGiveUp && mayStay && copy.isStateless)) this.#finishLeaving();
  }

  #noteChanges(view: View): void {
    if (view !== this.#view) Object.assign(this.#rounds, { pauses: 0, nextAt: 0 });
    if (this.#isolation === "alone" && view.peers.size > 1) {
      this.#isolation = "meeting";
      void this.#discover();
    }
    const known = new Set(this.#contacts.all.keys());
    const hasNew = [...known].some((process) => !this.#known.has(process));
    if (hasNew) this.#audits.due++;
    if (hasNew || this.#view === undefined) this.#lease.renew();
    this.#view = view;
    this.#known = known;
  }

  /** When a leaving host stops waiting for a successor that may still be starting. Infinity while it has one. */
  #giveUpAt(view: View, now: number): number {
    if (this.#phase !== "leaving" || view.owners.length > 0) {
      this.#aloneSince = undefined;
      return Infinity;
    }
    this.#aloneSince ??= now;
    if (![...this.#custody.copies.values()].some(({ hasState }) => hasState)) return now;
    const waitMs = this.#settings.successorWaitMs + (view.isHostStarting ? startMaxMs : 0);
    return this.#aloneSince + Math.min(waitMs, (this.#runtime.drainDeadline - this.#aloneSince) / 2);
  }

  /** Starts a round of the custody, if one is due. @returns when to look again */
  #survey(view: View, now: number): number {
    const { copies, claims } = this.#custody;
    const rounds = this.#rounds;
    if (rounds.isRunning) return Infinity;
    if (copies.size + claims.size === 0) this.#audits.done = this.#audits.due;
    let dueAt = this.#audits.done < this.#audits.due ? now : Infinity;
    const wanted: number[] = [];
    for (let shard = 0; shard < view.count; shard++) {
      const copy = copies.get(shard);
      if (claims.has(shard) || (copy !== undefined && copy.phase !== "parked")) continue;
      if (this.#isWanted(shard)) {
        const retryAt = copy?.failure?.retryAt ?? now;
        dueAt = Math.min(dueAt, retryAt);
        if (retryAt <= now) wanted.push(shard);
      } else if (copy !== undefined) dueAt = Math.min(dueAt, copy.parkedAt + parkedMaxMs);
    }
    if (dueAt > now) Object.assign(rounds, { pauses: 0, blockedSince: Infinity });
    if (Math.max(dueAt, rounds.nextAt) > now) return Math.max(dueAt, rounds.nextAt);
    void this.#round(wanted);
    return Infinity;
  }

  async #round(shards: readonly number[]): Promise<void> {
    const rounds = this.#rounds;
    const view = this.#view;
    // A copy that is still on its way here can't be compared with those of the others.
    const audit = this.#custody.claims.size === 0 ? this.#audits.due : this.#audits.done;
    rounds.isRunning = true;
    const { isAudited, blocker } = await this.#custody
      .round(shards)
      .catch((error: Error) => ({ isAudited: false, blocker: `a survey (${error.message})` }));
    rounds.isRunning = false;
    if (this.#runtime.isEnded) return;
    const now = this.#runtime.peer.now();
    if (view === this.#view) rounds.nextAt = now + backoffMs(rounds.pauses++, pauseMinMs, pauseMaxMs);
    if (isAudited) this.#audits.done = Math.max(this.#audits.done, audit);
    rounds.blockedSince = blocker === undefined || shards.length === 0 ? Infinity : Math.min(now, rounds.blockedSince);
    if (now - rounds.blockedSince >= stallMs)
      this.#warn("stall", `${this.#describe(shards)} are still waiting for ${blocker}`);
    this.#reviewSoon();
  }

  #leaseChanged(isHeld: boolean): void {
    if (!isHeld) this.#discardAll("alone", `fewer than ${this.#settings.atLeast} hosts are in contact`);
    this.#reviewSoon();
  }

  #discardAll(code: HearsayErrorCode, reason: string): void {
    this.#reportLoss(code, this.#custody.discardAll(reason), reason);
  }

  #writePlacementSoon(): void {
    const placement = this.#placement;
    const entry = (): string => {
      const running = [...this.#custody.copies].flatMap(([shard, { isRunning }]) => (isRunning ? shard : []));
      return placementEntry(this.#settings.count, running);
    };
    if (placement.isDue || entry() === placement.written) return;
    placement.isDue = true;
    this.#runtime.after(placementDelayMs, () => {
      placement.isDue = false;
      placement.written = entry();
      if (!this.isEnded) this.#write(() => writePlacement(this.#runtime.peer, this.#settings.name, placement.written));
    });
  }

  /** Presence refuses writes while its peer closes, or when the shared maps are full. */
  #write(write: () => void): void {
    try {
      write();
    } catch (error) {
      if ((error as HearsayError).code !== "closed") this.#report(error as HearsayError);
    }
  }

  #finishLeaving(): void {
    for (const shard of this.#custody.copies.keys()) this.#abandoned.add(shard);
    if (this.#abandoned.size > 0 && !this.#hasLeft) {
      const message = `no other process can take ${this.#describe([...this.#abandoned])}, so they will open without saved state`;
      this.#report(new HearsayError("alone", message));
    }
    this.#hasLeft = true;
    if (this.#custody.copies.size === 0) this.#end();
    this.#onLeft();
  }

  #peerEnded(): void {
    const stranded = [...this.#custody.copies].flatMap(([shard, { hasState }]) => (hasState ? shard : []));
    if (this.#phase === "leaving") this.#reportLoss("timeout", stranded, "the peer was closed before they were taken");
    this.#custody.discardAll("the peer has been closed");
    this.#end();
  }

  #end(): void {
    this.#phase = "ended";
    this.#lease.stop();
    this.#cancelTimer();
    for (const cleanUp of this.#cleanups) cleanUp();
    for (const shard of this.#held.shards) this.#held.release(shard);
    this.#onLeft();
    if (this.#runtime.isEnded) return;
    this.#write(() => {
      this.#roster.exit();
      writePlacement(this.#runtime.peer, this.#settings.name, undefined);
    });
  }

  #describe(shards: readonly number[]): string {
    const ranges = rangesOf(shards);
    const list =
      ranges.length > listMaxLength ? `${ranges.slice(0, ranges.lastIndexOf(",", listMaxLength))},…` : ranges;
    return `the shards ${list} of ${JSON.stringify(this.#settings.name)}`;
  }

  #reportLoss(code: HearsayErrorCode, shards: readonly number[], reason: string): void {
    if (shards.length > 0)
      this.#report(new HearsayError(code, `${this.#describe(shards)} have lost their state: ${reason}`));
  }

  /** `onError` runs in a microtask of its own, so that its exception can't interrupt a move. */
  #report(error: HearsayError): void {
    const { onError } = this.#settings;
    if (onError === undefined) this.#warn(error.code, error.message);
    else void Promise.resolve(error).then(onError);
  }

  #warn(kind: string, message: string): void {
    const text = this.#runtime.isEnded ? message : this.#warnings.admit(kind, this.#runtime.peer.now(), () => message);
    if (text !== undefined) this.#runtime.warn(text);
  }
}
