/**
 * One process's part in the election for one task. Each participant advertises its phase in the topic table.
 *
 * If no process has the task, the highest-ranked one claims it, and then polls the network. Of two processes that claim
 * at once, at least one sees the other, and the lower-ranked one steps back (the one-bit algorithm; Burns, Lynch, 1980).
 * A process keeps the task when others join, because each handover interrupts it.
 *
 * Specification: docs/internals/protocol/topics.md, "Marks".
 */
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import { candidacyTopicOf, phaseTopicOf, runningMark } from "../../../protocol/core/topics/task-marks.ts";
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import { closedError, HearsayError } from "../errors.ts";
import type { ElectedEvent } from "../events/membership-events.ts";
import type { DrainTask } from "../scheduling/drain-hooks.ts";
import { Claim } from "./claim.ts";
import { Electorate, type ElectorateSources, type ElectorateState } from "./electorate.ts";
import type { Exclusion } from "./exclusion.ts";
import { KeptLock } from "./kept-lock.ts";
import type { LeaseState } from "./lease.ts";
import { ownerOf } from "./ownership.ts";
import type { NativePeerState } from "./peer-filter.ts";
import { noticeMaxMs } from "./pings.ts";
import { markOfRun, type Standing } from "./seniority.ts";

/** The task of `Peer.elect`. It has to stop when the signal is aborted. */
export type ElectedTask = (signal: AbortSignal) => unknown;

/** One call of `Peer.elect`. */
export interface Candidacy {
  readonly task: ElectedTask;
  /** Undefined leaves the rule to `Exclusion`. */
  readonly atLeast: number | undefined;
  onError(error: unknown): void;
}

/** What an election needs from its peer. */
export interface ElectionSources extends ElectorateSources {
  readonly table: Topics;
  readonly exclusion: Exclusion;
  /** The runs that a shutdown waits for. */
  readonly unfinished: Set<DrainTask>;
  reviewSoon(): void;
  emit(event: ElectedEvent): void;
  warn(message: string): void;
}

/** The advertised value of each phase. `seniority.ts` has those of `running`, which are higher. */
const marks = { absent: 0, standby: 1, claiming: 2, stopping: 3 } as const;

/** How long a successor waits for an aborted task to end. */
const stopMaxMs = 10_000;
/** After a failure, a process leaves the task to others for this long. The pause doubles with each further failure. */
const pauseMinMs = 1_000;
/** The longest such pause. A run that has lasted this long resets the count of failures. */
const pauseMaxMs = 30_000;
/** A process counts as frozen if it was stopped for this long beyond its `maxPauseMs`. A newcomer starts alone by then. */
const frozenMinMs = 5_000;
/** How long after a freeze its run yields to any other. It meets the other processes again within this time. */
const yieldMs = 30_000;

/** One call of the task. */
interface Run extends DrainTask {
  readonly candidacy: Candidacy;
  readonly controller: AbortController;
  readonly startedAt: number;
  standing: Exclude<Standing, "frozen">;
  /** Set for a while after a freeze. */
  isYielding: boolean;
  isSettled: boolean;
}

type State =
  | { readonly phase: "absent" | "standby" }
  | { readonly phase: "claiming"; readonly claim: Claim; readonly notBefore: number }
  | { readonly phase: "running"; readonly run: Run }
  | { readonly phase: "stopping"; readonly run: Run; readonly cancelTimer: () => void };

/** A participant, and what it advertises. */
export interface Rival {
  readonly peer: NativePeerState;
  readonly mark: number;
}

/** Moves through `absent`, `standby`, `claiming`, `running` and `stopping`. No method may be called during a core input. */
export class Election {
  readonly #name: string;
  readonly #topic: string;
  readonly #candidacyTopic: string;
  readonly #sources: ElectionSources;
  #candidacy: Candidacy | undefined;
  /** Undefined without the option `atLeast`. */
  #electorate: Electorate | undefined;
  /** Set from the end of a claim until the run has ended, if the task needs a lock. */
  #lock: KeptLock | undefined;
  #isCandidacyAdvertised = false;
  #hasSeenOtherRun = false;
  /** The process that the last `elected` event has named, while it runs the task. */
  #reported: NativePeerState | undefined;
  #state: State = { phase: "absent" };
  #failures = 0;
  #isPaused = false;

  constructor(name: string, sources: ElectionSources) {
    this.#name = name;
    this.#topic = phaseTopicOf(name);
    this.#candidacyTopic = candidacyTopicOf(name);
    this.#sources = sources;
  }

  /** Whether the application asks for the task. */
  get isWanted(): boolean {
    return this.#candidacy !== undefined;
  }

  /** Whether the election can be forgotten. */
  get isOver(): boolean {
    return !this.isWanted && this.#state.phase === "absent";
  }

  /** What this process advertises as its phase. */
  get mark(): number {
    const state = this.#state;
    if (state.phase !== "running") return marks[state.phase];
    return markOfRun(state.run.isYielding ? "frozen" : state.run.standing, state.run.startedAt);
  }

  /** Asks for the task. @returns a function that withdraws the candidacy */
  enter(candidacy: Candidacy): () => void {
    this.#candidacy = candidacy;
    const { atLeast = 1 } = candidacy;
    this.#electorate = atLeast > 1 ? new Electorate(this.#name, atLeast, this.#sources) : undefined;
    this.#sources.reviewSoon();
    return () => {
      if (this.#candidacy !== candidacy) return;
      this.#candidacy = undefined;
      this.#electorate?.rest();
      this.#abort(new HearsayError("aborted", "this process has withdrawn from the election"));
      this.#sources.reviewSoon();
    };
  }

  /** Takes the next step, given all candidates of the member list. */
  review(peers: readonly NativePeerState[]): void {
    const { table } = this.#sources;
    const isCandidate = this.isWanted && !table.own.isWithdrawn;
    const self = peers.find(({ isSelf }) => isSelf);
    const rivals = rivalsAmong(peers, table, this.#topic);
    this.#advertiseCandidacy(isCandidate);
    this.#hasSeenOtherRun ||= rivals.some(({ mark }) => mark >= marks.stopping);
    if (isCandidate && self !== undefined) this.#reportLeader([{ peer: self, mark: this.mark }, ...rivals]);
    if (this.#state.phase === "stopping") return;
    if (!isCandidate || this.#isPaused) {
      this.#electorate?.rest();
      this.#stayOut("closed", "the peer is shutting down");
      return;
    }
    const quorum = this.#reviewElectorate(peers);
    if (quorum === "short") {
      this.#stayOut("aborted", `fewer than ${this.#electorate!.atLeast} candidates for the task are in contact`);
      return;
    }
    if (this.#lacksStore()) {
      this.#stayOut("aborted", "this process has lost the task's lock, which needs a majority of the data directories");
      return;
    }
    if (this.#state.phase === "absent") this.#enterPhase({ phase: "standby" });
    if (self === undefined) return;
    const state = this.#state;
    const outranks = (some: readonly Rival[]): boolean =>
      ownerOf(this.#name, [self, ...some.map(({ peer }) => peer)]) === self;
    const active = rivals.filter(({ mark }) => mark >= marks.claiming);
    if (state.phase === "running") {
      this.#reviewStanding(state.run, peers, active);
      const own = this.mark;
      if (active.some(({ mark }) => mark > own) || !outranks(active.filter(({ mark }) => mark === own))) {
        this.#abort(new HearsayError("aborted", "another process has taken over the task"));
      }
    } else if (state.phase === "claiming") {
      const { claim } = state;
      const isInformed = claim.isPolled && (claim.isOverdue || peers.every((peer) => this.#areTopicsKnown(peer)));
      const isAllowed = quorum === "confirmed" && this.#sources.schedule.now >= state.notBefore;
      if (active.some(({ mark }) => mark > marks.claiming) || !outranks(active)) this.#enterPhase({ phase: "standby" });
      else if (claim.isStale) {
        this.#enterPhase({ phase: "standby" });
        this.#claim("again");
      } else if (active.length === 0 && isInformed && isAllowed && table.knowsPeers) {
        if (this.#checkLock() === "held") this.#run(this.#candidacy!);
      }
    } else if (active.length === 0 && outranks(rivals.filter(({ peer }) => peer.status === "alive")))
      this.#claim("first");
  }

  /** Whether another process is a candidate too, and this one needs a lock against it. */
  competesWith({ id, epoch }: NativePeerState): boolean {
    return this.#needsLock && (this.#sources.table.of(id, epoch)?.match("works", this.#candidacyTopic) ?? 0) > 0;
  }

  /** Aborts the task, after the core has stopped. */
  end(): void {
    if (this.#state.phase === "running") this.#state.run.controller.abort(closedError());
  }

  #areTopicsKnown({ id, epoch, status, isSelf }: NativePeerState): boolean {
    const { table } = this.#sources;
    return isSelf || status !== "alive" || (table.of(id, epoch) !== undefined && !table.isBehind(id));
  }

  /** A process that may not run the task advertises no phase, or lower-ranked processes would wait for it. */
  #stayOut(code: "closed" | "aborted", reason: string): void {
    if (this.#state.phase === "running") this.#abort(new HearsayError(code, reason));
    else this.#enterPhase({ phase: "absent" });
  }

  /** Whether this process has lost its lock, or could not get one. */
  #lacksStore(): boolean {
    if (this.#state.phase === "running") return this.#checkLock() === "none";
    return this.#needsLock && !this.#sources.exclusion.isReachable;
  }

  get #needsLock(): boolean {
    return this.#candidacy?.atLeast === undefined && this.#sources.exclusion.usesStore;
  }

  /** The first call begins to take the lock. */
  #checkLock(): LeaseState {
    const { schedule, exclusion, reviewSoon } = this.#sources;
    if (!this.#needsLock) return "held";
    const sources = { name: `elect/${this.#name}`, changed: reviewSoon };
    this.#lock ??= new KeptLock(schedule, exclusion, sources, this.#state.phase === "running");
    return this.#lock.check();
  }

  #reviewElectorate(peers: readonly NativePeerState[]): ElectorateState {
    if (this.#electorate === undefined) return "confirmed";
    const state = this.#state;
    const others = peers.filter(({ id, epoch, isSelf, isDraining }) => {
      const topics = isSelf || isDraining ? undefined : this.#sources.table.of(id, epoch);
      return (topics?.match("works", this.#candidacyTopic) ?? 0) > 0;
    });
    const isDue = state.phase === "running" || (state.phase === "claiming" && state.claim.isOverdue);
    return this.#electorate.review(
      others.map(({ id }) => id),
      isDue ? "now" : state.phase === "claiming" ? "soon" : "none",
    );
  }

  /** Updates what a run claims against other runs: see `seniority.ts`. */
  #reviewStanding(run: Run, peers: readonly NativePeerState[], active: readonly Rival[]): void {
    const { schedule, reviewSoon } = this.#sources;
    const before = this.mark;
    if (run.standing === "alone" && active.length === 0 && this.#hasWitnesses(peers)) run.standing = "first";
    const wasFrozen = schedule.runner.call(({ inspection }, now) => {
      const forMs = frozenMinMs + inspection.maxPauseMs;
      return inspection.wasFrozen(Math.max(run.startedAt, now - yieldMs - forMs), forMs);
    });
    if (wasFrozen && !run.isYielding) {
      run.isYielding = true;
      schedule.after(yieldMs, () => {
        if (run.controller.signal.aborted) return;
        run.isYielding = false;
        this.#advertise(this.#topic, this.mark);
        reviewSoon();
      });
    }
    if (this.mark !== before) this.#advertise(this.#topic, this.mark);
  }

  /** Whether there are other live peers, and all have said which tasks they run. */
  #hasWitnesses(peers: readonly NativePeerState[]): boolean {
    const hasOthers = peers.some(({ isSelf, status }) => !isSelf && status === "alive");
    return hasOthers && peers.every((peer) => this.#areTopicsKnown(peer));
  }

  #reportLeader(participants: readonly Rival[]): void {
    const peer = leaderAmong(this.#name, participants);
    const isNew = peer?.id !== this.#reported?.id || peer?.epoch !== this.#reported?.epoch;
    this.#reported = peer;
    if (isNew && peer !== undefined) this.#sources.emit({ type: "elected", name: this.#name, peer });
  }

  #advertiseCandidacy(isCandidate: boolean): void {
    if (isCandidate !== this.#isCandidacyAdvertised) this.#advertise(this.#candidacyTopic, Number(isCandidate));
    this.#isCandidacyAdvertised = isCandidate;
  }

  #advertise(topic: string, value: number): void {
    const { schedule, table } = this.#sources;
    table.own.setMark(topic, value);
    schedule.runner.call((_core, now) => table.announce(now));
  }

  #enterPhase(state: State): void {
    if (state.phase === this.#state.phase) return;
    if (this.#state.phase === "claiming") this.#state.claim.end();
    if (this.#state.phase === "stopping") this.#state.cancelTimer();
    if (state.phase !== "running" && state.phase !== "stopping") {
      this.#lock?.stop();
      this.#lock = undefined;
    }
    this.#state = state;
    this.#advertise(this.#topic, this.mark);
    this.#sources.reviewSoon();
  }

  #claim(turn: "first" | "again"): void {
    const { schedule, reviewSoon } = this.#sources;
    // The dead peer may have run the task, and be only cut off. Give it the time to notice that.
    const diedAt = this.#electorate === undefined ? undefined : this.#sources.candidates.lastDeathAt;
    const notBefore = diedAt === undefined ? 0 : diedAt + noticeMaxMs;
    if (diedAt !== undefined) schedule.after(notBefore - schedule.now, reviewSoon);
    const claim = new Claim(turn, this.#electorate, this.#sources);
    this.#enterPhase({ phase: "claiming", claim, notBefore });
    claim.begin();
  }

  #run(candidacy: Candidacy): void {
    const { schedule, candidates, unfinished } = this.#sources;
    // A peer that this process has only known as dead may have run the task too.
    const standing = this.#hasSeenOtherRun || candidates.lastDeathAt !== undefined ? "successor" : "alone";
    const name = `the elected task ${JSON.stringify(this.#name)}`;
    const run: Run = {
      name,
      candidacy,
      controller: new AbortController(),
      startedAt: schedule.now,
      standing,
      isYielding: false,
      isSettled: false,
    };
    unfinished.add(run);
    this.#enterPhase({ phase: "running", run });
    schedule.runner.isolated(() => void this.#call(run));
  }

  /** A task that returns keeps its role, because it may have left timers or listeners that the signal ends. */
  async #call(run: Run): Promise<void> {
    const { signal } = run.controller;
    let failure: { readonly error: unknown } | undefined;
    try {
      await run.candidacy.task(signal);
    } catch (error) {
      const isCutOff = this.#sources.schedule.isEnded && error instanceof HearsayError && error.code === "closed";
      if (!isCutOff && !isCausedBy(signal, error)) failure = { error };
    }
    run.isSettled = true;
    if (signal.aborted) this.#finish(run);
    else if (failure !== undefined) this.#stepDown(run);
    if (failure !== undefined) run.candidacy.onError(failure.error);
  }

  #stepDown({ startedAt }: Run): void {
    const { schedule, reviewSoon } = this.#sources;
    if (schedule.isEnded) return;
    if (schedule.now - startedAt >= pauseMaxMs) this.#failures = 0;
    this.#isPaused = true;
    schedule.after(backoffMs(this.#failures++, pauseMinMs, pauseMaxMs), () => {
      this.#isPaused = false;
      reviewSoon();
    });
    this.#abort(new HearsayError("failed", "the task has failed"));
  }

  #abort(reason: HearsayError): void {
    const { schedule } = this.#sources;
    if (this.#state.phase !== "running" || schedule.isEnded) return;
    const { run } = this.#state;
    this.#enterPhase({ phase: "stopping", run, cancelTimer: schedule.after(stopMaxMs, () => this.#giveUp(run)) });
    schedule.runner.isolated(() => run.controller.abort(reason));
    if (run.isSettled) this.#finish(run);
  }

  /** An aborted run has ended. */
  #finish(run: Run): void {
    this.#sources.unfinished.delete(run);
    const isAwaited = this.#state.phase === "stopping" && this.#state.run === run;
    if (isAwaited && !this.#sources.schedule.isEnded) this.#enterPhase({ phase: "absent" });
  }

  #giveUp(run: Run): void {
    const { table, unfinished, warn } = this.#sources;
    warn(`${run.name} has not ended ${stopMaxMs / 1_000} s after its signal was aborted, so it may now run twice`);
    // A shutdown that has begun has its own timeout. A later one must not wait for a task that will never end.
    if (!table.own.isWithdrawn) unfinished.delete(run);
    this.#enterPhase({ phase: "absent" });
  }
}

/** The other processes that take part in the election with this phase topic. */
export function rivalsAmong(peers: readonly NativePeerState[], table: Topics, topic: string): Rival[] {
  return peers
    .map((peer) => ({ peer, mark: peer.isSelf ? 0 : (table.of(peer.id, peer.epoch)?.match("works", topic) ?? 0) }))
    .filter(({ mark }) => mark > marks.absent);
}

/** The participant that runs the task. If several do, the one that will keep it. */
export function leaderAmong(name: string, participants: readonly Rival[]): NativePeerState | undefined {
  const highest = participants.reduce((most, { mark }) => Math.max(most, mark), runningMark);
  return ownerOf(
    name,
    participants.filter(({ mark }) => mark === highest).map(({ peer }) => peer),
  );
}

/** Whether an error only says that the signal was aborted, as those of `fetch`, timers and Hearsay's calls do. */
function isCausedBy(signal: AbortSignal, error: unknown): boolean {
  const { name, cause } = Object(error) as Partial<Error>;
  return signal.aborted && (error === signal.reason || cause === signal.reason || name === "AbortError");
}
