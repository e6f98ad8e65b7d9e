/**
 * One process's part in the election for one task. Each participant advertises its phase in the topic table.
 *
 * If no process has the task, the highest-ranked one claims it, and then polls the network. Of two processes that claim
 * at once, at least one sees the other, and the lower-ranked one steps back (the one-bit algorithm; Burns, Lynch, 1980).
 * A process keeps the task when others join, because each handover interrupts it.
 *
 * Specification: docs/internals/protocol/topics.md, "Marks".
 */
import { idOfText } from "../../core/anti-entropy/digest-index.js";
import { backoffMs } from "../../core/timing/backoff.js";
import type { Topics } from "../../core/topics/topics.js";
import { closedError, HearsayError } from "../errors.js";
import type { DrainTask } from "../scheduling/drain-hooks.js";
import type { Schedule } from "../scheduling/schedule.js";
import { ownerOf } from "./ownership.js";
import type { NativePeerState } from "./peer-filter.js";

/** The task of `Peer.elect`. It has to stop when the signal is aborted. */
export type ElectedTask = (signal: AbortSignal) => unknown;

/** One call of `Peer.elect`. */
export interface Candidacy {
  readonly task: ElectedTask;
  onError(error: unknown): void;
}

/** What an election needs from its peer. */
export interface ElectionSources {
  readonly schedule: Schedule;
  readonly table: Topics;
  /** The runs that a shutdown waits for. */
  readonly unfinished: Set<DrainTask>;
  reviewSoon(): void;
  warn(message: string): void;
}

/** The advertised value of each phase. That of `running` is increased by the time at which the task was started. */
const marks = { absent: 0, standby: 1, claiming: 2, stopping: 3, running: 4 } as const;

/** How long a claim waits for the topics of a live peer, which may show that this peer has the task. */
const unknownMaxMs = 5_000;
/** How long a successor waits for an aborted task to end. */
const stopMaxMs = 10_000;
/** After a failure, a process leaves the task to others for this long. The pause doubles with each further failure. */
const pauseMinMs = 1_000;
/** The longest such pause. A run that has lasted this long resets the count of failures. */
const pauseMaxMs = 30_000;

/** One call of the task. */
interface Run extends DrainTask {
  readonly candidacy: Candidacy;
  readonly controller: AbortController;
  readonly startedAt: number;
  isSettled: boolean;
}

type State =
  | { readonly phase: "absent" | "standby" }
  | { readonly phase: "claiming"; isPolled: boolean; isOverdue: boolean; readonly cancelTimer: () => void }
  | { readonly phase: "running"; readonly run: Run }
  | { readonly phase: "stopping"; readonly run: Run; readonly cancelTimer: () => void };

/** Another participant, and what it advertises. */
interface Rival {
  readonly peer: NativePeerState;
  readonly mark: number;
}

/** Moves through `absent`, `standby`, `claiming`, `running` and `stopping`. No method may be called during a core input. */
export class Election {
  readonly #name: string;
  readonly #topic: string;
  readonly #sources: ElectionSources;
  #candidacy: Candidacy | undefined;
  #state: State = { phase: "absent" };
  #failures = 0;
  #isPaused = false;

  constructor(name: string, sources: ElectionSources) {
    this.#name = name;
    // A name may be as long as a topic, so it would not fit behind the prefix.
    this.#topic = `\u0001hearsay/elect/${idOfText(name)}`;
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

  /** Asks for the task. @returns a function that withdraws the candidacy */
  enter(candidacy: Candidacy): () => void {
    this.#candidacy = candidacy;
    this.#sources.reviewSoon();
    return () => {
      if (this.#candidacy !== candidacy) return;
      this.#candidacy = undefined;
      this.#abort(new HearsayError("aborted", "this process has withdrawn from the election"));
      this.#sources.reviewSoon();
    };
  }

  /** Takes the next step, given all candidates of the member list. */
  review(peers: readonly NativePeerState[]): void {
    const { table } = this.#sources;
    const state = this.#state;
    const mayRun = this.isWanted && !this.#isPaused && !table.own.isWithdrawn;
    if (state.phase === "stopping") return;
    if (!mayRun) {
      if (state.phase === "running") this.#abort(new HearsayError("closed", "the peer is shutting down"));
      else this.#enterPhase({ phase: "absent" });
      return;
    }
    if (state.phase === "absent") this.#enterPhase({ phase: "standby" });
    const self = peers.find(({ isSelf }) => isSelf);
    if (self === undefined) return;
    const rivals = peers
      .map((peer) => ({
        peer,
        mark: peer.isSelf ? 0 : (table.of(peer.id, peer.epoch)?.match("works", this.#topic) ?? 0),
      }))
      .filter(({ mark }) => mark > marks.absent);
    const outranks = (some: readonly Rival[]): boolean =>
      ownerOf(this.#name, [self, ...some.map(({ peer }) => peer)]) === self;
    const active = rivals.filter(({ mark }) => mark >= marks.claiming);
    if (state.phase === "running") {
      // After a partition or a freeze, the later run stays. The earlier one has missed what the later one has done.
      const own = markOf(state);
      if (active.some(({ mark }) => mark > own) || !outranks(active.filter(({ mark }) => mark === own))) {
        this.#abort(new HearsayError("aborted", "another process has taken over the task"));
      }
    } else if (state.phase === "claiming") {
      const isInformed = state.isPolled && (state.isOverdue || peers.every((peer) => this.#areTopicsKnown(peer)));
      if (active.some(({ mark }) => mark > marks.claiming) || !outranks(active)) this.#enterPhase({ phase: "standby" });
      else if (active.length === 0 && isInformed && table.knowsPeers) this.#run(this.#candidacy!);
    } else if (active.length === 0 && outranks(rivals.filter(({ peer }) => peer.status === "alive"))) this.#claim();
  }

  /** Aborts the task, after the core has stopped. */
  end(): void {
    if (this.#state.phase === "running") this.#state.run.controller.abort(closedError());
  }

  #areTopicsKnown({ id, epoch, status, isSelf }: NativePeerState): boolean {
    const { table } = this.#sources;
    return isSelf || status !== "alive" || table.isMixed || (table.of(id, epoch) !== undefined && !table.isBehind(id));
  }

  #enterPhase(state: State): void {
    const { schedule, table, reviewSoon } = this.#sources;
    if (state.phase === this.#state.phase) return;
    if ("cancelTimer" in this.#state) this.#state.cancelTimer();
    this.#state = state;
    table.own.setMark(this.#topic, markOf(state));
    schedule.runner.call((_core, now) => table.announce(now));
    reviewSoon();
  }

  #claim(): void {
    const { schedule, table, reviewSoon } = this.#sources;
    const cancelTimer = schedule.after(unknownMaxMs, () => {
      claim.isOverdue = true;
      reviewSoon();
    });
    const claim = { phase: "claiming" as const, isPolled: false, isOverdue: false, cancelTimer };
    this.#enterPhase(claim);
    schedule.runner.call((_core, now) =>
      table.poll(now, "read", () => {
        claim.isPolled = true;
        reviewSoon();
      }),
    );
  }

  #run(candidacy: Candidacy): void {
    const { schedule, unfinished } = this.#sources;
    const name = `the elected task ${JSON.stringify(this.#name)}`;
    const run: Run = { name, candidacy, controller: new AbortController(), startedAt: schedule.now, isSettled: false };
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

function markOf(state: State): number {
  return marks[state.phase] + (state.phase === "running" ? Math.floor(state.run.startedAt) : 0);
}

/** Whether an error only says that the signal was aborted, as those of `fetch`, timers and Hearsay's calls do. */
function isCausedBy(signal: AbortSignal, error: unknown): boolean {
  const { name, cause } = Object(error) as Partial<Error>;
  return signal.aborted && (error === signal.reason || cause === signal.reason || name === "AbortError");
}
