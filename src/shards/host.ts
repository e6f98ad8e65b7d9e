/** Moves one process towards the assignment: it closes the shards that others own, and claims its own. */
import { AnswerError, type HearsayError, type HearsayErrorCode, type Question } from "../index.js";
import { Audits } from "./audits.js";
import { Contacts } from "./contacts.js";
import type { Result } from "./copy.js";
import { Custody } from "./custody.js";
import { Departure } from "./departure.js";
import { Health } from "./health.js";
import { PlacementWriter } from "./placement.js";
import { type Control, internalName, processOf, refusals } from "./protocol.js";
import { grantMs, type LeaseState, Quorum } from "./quorum.js";
import { Reporter } from "./reporter.js";
import type { Roster, View } from "./roster.js";
import { Rounds } from "./rounds.js";
import { Router } from "./router.js";
import type { Freeze, Runtime } from "./runtime.js";
import { Tally } from "./tally.js";
import type { OpenShard } from "./types.js";

/** A start that takes longer than this is announced, so that the last host waits for it. */
const slowStartMs = 100;
/** A process that stalls for this long may have been declared dead, whatever its `maxPauseMs` if its machine stalled too. */
const frozenMinMs = 2_500;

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
  readonly #reporter: Reporter;
  readonly #contacts: Contacts;
  readonly #tally: Tally;
  readonly #quorum: Quorum;
  readonly #audits: Audits;
  readonly #health: Health;
  readonly #custody: Custody;
  readonly #rounds: Rounds;
  readonly #router: Router;
  readonly #placement: PlacementWriter;
  readonly #departure: Departure;
  readonly #reviewSoon: () => void;
  readonly #checkForFreeze: () => void;
  readonly #cleanups: (() => void)[];
  #phase: "starting" | "hosting" | "leaving" | "ended" = "starting";
  #view: View | undefined;
  /** The value of `Audits.mayBeReplaced` at the last review. */
  #wasInDoubt = false;
  #cancelTimer = (): void => {};

  constructor(runtime: Runtime, roster: Roster, settings: HostSettings) {
    const { peer } = runtime;
    const reporter = new Reporter(runtime, settings.name, settings.onError);
    this.#runtime = runtime;
    this.#roster = roster;
    this.#settings = settings;
    this.#reporter = reporter;
    this.#reviewSoon = runtime.once(() => this.#review());
    this.#contacts = new Contacts(runtime, roster, settings.name, grantMs);
    this.#checkForFreeze = runtime.watchFreezes(frozenMinMs, (freeze) => this.#thaw(freeze));
    this.#tally = new Tally(runtime.countsOf(settings.name));
    this.#quorum = new Quorum(runtime, this.#contacts, settings.atLeast, (state) => this.#leaseChanged(state));
    const isLastChance = (): boolean => runtime.isClosing || (peer.isDraining && this.#contacts.all.size === 0);
    this.#audits = new Audits(runtime, this.#reviewSoon, isLastChance);
    this.#health = new Health(settings.name, reporter);
    const sources = {
      ...settings,
      runtime,
      reporter,
      contacts: this.#contacts,
      roster,
      tally: this.#tally,
      quorum: this.#quorum,
      audits: this.#audits,
      changed: this.#reviewSoon,
      isWanted: (shard: number) => this.#isWanted(shard),
      phase: () => this.#phase,
      catchUp: () => this.#catchUp(),
    };
    let version = Math.floor(peer.now());
    this.#custody = new Custody({ ...sources, nextVersion: () => ++version });
    const { copies } = this.#custody;
    this.#rounds = new Rounds({ ...sources, custody: this.#custody });
    this.#router = new Router({ ...sources, copies });
    this.#placement = new PlacementWriter({ ...sources, copies, tryWrite: (write) => reporter.tryWrite(write) });
    this.#departure = new Departure(runtime, reporter, this.#audits, settings.successorWaitMs);
    this.#cleanups = [
      peer.answer(internalName(settings.name), (question) => this.#control(question)),
      peer.onDrain(() => this.leave()),
      roster.onChange(this.#reviewSoon),
      runtime.onEnd(() => this.#peerEnded()),
      runtime.after(slowStartMs, () => this.#phase === "starting" && reporter.tryWrite(() => roster.announceStart())),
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

  /** Hands the shards over. */
  leave(): Promise<void> {
    if (this.#phase === "starting") this.#end();
    else if (this.#phase === "hosting") this.#phase = "leaving";
    this.#reviewSoon();
    return this.#departure.finished;
  }

  async #discover(): Promise<void> {
    try {
      await this.#contacts.discover();
    } catch (error) {
      if (!this.#runtime.isEnded && !this.#runtime.peer.isDraining) this.#reporter.report(error as HearsayError);
      return;
    }
    this.#audits.discovered(this.#roster.view.peers.size <= 1);
    if (this.#phase === "starting") this.#phase = "hosting";
    this.#reviewSoon();
  }

  #control(question: Question): Uint8Array | string {
    const control = question.json<Control>();
    const lease = this.#catchUp();
    const from = this.#contacts.admit(question);
    if (from === undefined) throw new AnswerError("unknown-host", refusals.unknownHost);
    if (!this.#audits.knows(processOf(from))) this.#reviewSoon();
    if (control.type === "ping") return this.#contacts.grantLease(from);
    if (lease === "lapsed") throw new AnswerError("lapsed", refusals.lapsed);
    return this.#custody.answer(control, from);
  }

  /** A process that resumes reads its sockets before it runs its timers, so everything that uses a copy calls this first. */
  #catchUp(): LeaseState {
    if (this.#phase === "ended" || this.#runtime.isEnded) return "none";
    this.#checkForFreeze();
    return this.#quorum.check();
  }

  #thaw({ since, isSoonAfterLast, isSurvivable }: Freeze): void {
    this.#custody.markIdle(since);
    const isPrecaution = isSurvivable || this.#roster.view.peers.size === 1;
    // The length of a stall is only an estimate, so an unfinished audit also shows that the gap was short.
    const isInSeries = isPrecaution && (isSoonAfterLast || this.#audits.isThawDue);
    // A process that computes in one long block after another would never finish a survey, and so never take a shard.
    if (!isInSeries) this.#custody.outdateSurveys();
    if (this.#custody.copies.size === 0 && !this.#custody.hasClaims) return;
    const awaitGossip = (limitMs: number): Promise<void> => this.#contacts.awaitGossip(limitMs);
    this.#audits.thaw(() => this.#discover(), awaitGossip, { isPrecaution, isInSeries });
  }

  #isWanted(shard: number): boolean {
    if (this.#phase !== "hosting" || this.#runtime.isEnded || this.#quorum.check() === "none") return false;
    return this.#roster.view.owners[shard]?.peer.isSelf === true;
  }

  #review(): void {
    if (this.#phase !== "hosting" && this.#phase !== "leaving") return;
    // A closing peer has an empty member list for some time before it ends.
    if (this.#roster.view.peers.size === 0) return;
    const { copies } = this.#custody;
    const isLeaving = this.#phase === "leaving";
    const now = this.#runtime.peer.now();
    const lease = this.#catchUp();
    const healthAt = this.#announce(now);
    // A leaving host refuses its own calls while it may be replaced. Their backoff could outlast it, so a new view ends that.
    if (isLeaving && this.#wasInDoubt && !this.#audits.mayBeReplaced) this.#roster.invalidate();
    this.#wasInDoubt = this.#audits.mayBeReplaced;
    const { view } = this.#roster;
    this.#noteChanges(view);
    if (view.count !== this.#settings.count) this.#discardAll("aborted", `other hosts have count ${view.count}`);
    const giveUpAt = isLeaving ? this.#departure.giveUpAt(view, copies.values(), now) : Infinity;
    const mustGiveUp = now >= giveUpAt;
    // The handlers of a draining process may still call its shards, so those with nothing to finish stay open.
    const mayStay = view.owners.length === 0 && this.#runtime.peer.isDraining;
    this.#closeUnwanted(view, mustGiveUp, mayStay);
    this.#router.review();
    const roundAt = lease === "lapsed" ? Infinity : this.#rounds.review(view, now);
    const nextAt = Math.min(roundAt, healthAt, mustGiveUp ? Infinity : giveUpAt);
    this.#cancelTimer();
    this.#cancelTimer = this.#runtime.after(nextAt - now, this.#reviewSoon);
    this.#placement.writeSoon();
    if (!isLeaving || this.#custody.hasClaims) return;
    if ([...copies.values()].every((copy) => mustGiveUp && mayStay && copy.isStateless)) this.#finishLeaving();
  }

  /** Writes the entry that tells the others whether this host takes shards. @returns when to look again */
  #announce(now: number): number {
    const health = this.#health;
    const owned = [...this.#custody.copies].flatMap(([shard, copy]) => (this.#isWanted(shard) ? copy : []));
    const nextAt = health.review(this.#roster.view, owned, now);
    const isLeaving = this.#phase === "leaving" || health.isStandingBack;
    this.#reporter.tryWrite(() => this.#roster.enter(isLeaving, health.isFailing));
    return nextAt;
  }

  #noteChanges(view: View): void {
    if (this.#view !== undefined && view !== this.#view) this.#tally.noteChange(this.#view, view);
    if (view.peers.size > 1 && this.#audits.endSolitude()) void this.#discover();
    const hasNewContact = this.#audits.noteContacts(this.#contacts.all.keys());
    if (hasNewContact || this.#view === undefined) this.#quorum.renew();
    this.#view = view;
  }

  /** Closes the copies that this host should not run, and forgets those that have nothing to hand over. */
  #closeUnwanted(view: View, mustGiveUp: boolean, mayStay: boolean): void {
    const { copies } = this.#custody;
    for (const [shard, copy] of copies) {
      if (copy.phase === "gone") copies.delete(shard);
      if (copy.isDiscarded || this.#isWanted(shard)) continue;
      if (view.owners.length === 0 && !mustGiveUp) continue;
      if (copy.isRunning && !(mayStay && copy.isStateless)) {
        this.#audits.noteClose(copy);
        void copy.close();
      }
      if (this.#phase === "hosting" && this.#audits.needs(copy)) continue;
      if (copy.phase === "parked" && (copy.state === undefined || mustGiveUp)) {
        copies.delete(shard);
        if (mustGiveUp) this.#departure.abandon(shard);
        if (copy.state !== undefined) this.#tally.counts.lostStates++;
      }
    }
  }

  #leaseChanged(state: LeaseState): void {
    if (state === "none") this.#discardAll("alone", `fewer than ${this.#settings.atLeast} hosts are in contact`);
    if (state === "lapsed") {
      // A task works without calls, so it could run beside its successor. Any state that it has stays parked here.
      for (const copy of this.#custody.copies.values()) if (copy.isRunning && !copy.answersCalls) void copy.close();
    }
    this.#reviewSoon();
  }

  #discardAll(code: HearsayErrorCode, reason: string): void {
    this.#reporter.reportLoss(code, this.#custody.discardAll(reason), reason);
  }

  #finishLeaving(): void {
    for (const shard of this.#custody.copies.keys()) this.#departure.abandon(shard);
    this.#departure.finish();
    if (this.#custody.copies.size === 0) this.#end();
  }

  #peerEnded(): void {
    const stranded = [...this.#custody.copies].flatMap(([shard, { hasState }]) => (hasState ? shard : []));
    if (this.#phase === "leaving")
      this.#reporter.reportLoss("timeout", stranded, "the peer was closed before they were taken");
    this.#custody.discardAll("the peer has been closed");
    this.#end();
  }

  #end(): void {
    this.#phase = "ended";
    this.#quorum.stop();
    this.#cancelTimer();
    for (const cleanUp of this.#cleanups) cleanUp();
    this.#router.end();
    this.#departure.end();
    if (this.#runtime.isEnded) return;
    this.#reporter.tryWrite(() => this.#roster.exit());
    this.#placement.remove();
  }
}
