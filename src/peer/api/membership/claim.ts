/**
 * A process that has advertised its claim to a task must read the marks of all others before it runs the task. This file
 * decides when that reading can be trusted.
 *
 * Specification: docs/internals/protocol/topics.md, "Marks".
 */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { type Electorate, settleMs } from "./electorate.ts";

/** How long a claim waits for the topics of a live peer, which may show that this peer has the task. */
const unknownMaxMs = 5_000;
/** Other processes give up on a silent one after 3 s, and may start the task. A claim that has stalled for this long is repeated. */
const staleClaimMs = 2_500;
/** How long a newcomer's claim waits for peers that it has only heard of. They may have crashed. */
const unlistedMaxMs = 1_000;
/** The interval for rechecking those peers, because a failed dial causes no review. */
const recheckMs = 25;

/** What a claim needs from its peer. */
export interface ClaimSources {
  readonly schedule: Schedule;
  readonly table: Topics;
  reviewSoon(): void;
}

/** The polls of one claim. No method may be called during a core input. */
export class Claim {
  readonly #sources: ClaimSources;
  readonly #electorate: Electorate | undefined;
  readonly #startedAt: number;
  readonly #turn: "first" | "again";
  readonly #cancelDeadline: () => void;
  #cancelStep: (() => void) | undefined;
  #stage: "preparing" | "polling" | "polled" | "ended" = "preparing";
  #isOverdue = false;
  #hasMissedAnswers = false;

  /**
   * @param turn - `again` for the repetition of a claim that has stalled
   * @param electorate - undefined without the option `atLeast`
   */
  constructor(turn: "first" | "again", electorate: Electorate | undefined, sources: ClaimSources) {
    this.#sources = sources;
    this.#electorate = electorate;
    this.#startedAt = sources.schedule.now;
    this.#turn = turn;
    this.#cancelDeadline = sources.schedule.after(unknownMaxMs, () => {
      this.#isOverdue = true;
      this.#startPolling();
      sources.reviewSoon();
    });
  }

  /** Whether the claim has waited long enough for the topics of other peers. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  /** Whether the claim must be repeated. A repetition never is, because a process that keeps stalling must finish too. */
  get isStale(): boolean {
    return this.#turn === "first" && this.#hasStalledSince(this.#startedAt);
  }

  /**
   * Whether the table shows what other processes had advertised when the claim was made. Candidates that are too busy
   * to answer any poll in time must not prevent the task, so a contact that has settled is enough too.
   */
  get isPolled(): boolean {
    return this.#stage === "polled" || (this.#hasMissedAnswers && this.#electorate!.contactMs >= settleMs);
  }

  /** Call it once the claim is advertised. */
  begin(): void {
    const { schedule, table } = this.#sources;
    // A `read` poll ends when gossip would have arrived, even without answers. After a stall, the neighbors may have
    // dropped this process, and it would miss a run that began meanwhile. A `write` poll waits until they hear it again.
    if (!this.#hasStalledSince(schedule.now - unknownMaxMs - staleClaimMs)) this.#awaitUnlistedPeers();
    else
      schedule.runner.call((_core, now) => table.poll(now, "write", () => schedule.soon(() => this.#startPolling())));
  }

  end(): void {
    this.#stage = "ended";
    this.#cancelDeadline();
    this.#cancelStep?.();
  }

  #hasStalledSince(at: number): boolean {
    return this.#sources.schedule.runner.call((core) => core.inspection.wasFrozen(at, staleClaimMs));
  }

  /** Peers that start together may list only each other at first, and a poll among them would miss the leader. */
  #awaitUnlistedPeers(): void {
    const { schedule } = this.#sources;
    const mayWait = schedule.now < this.#startedAt + unlistedMaxMs;
    if (mayWait && schedule.runner.call((core, now) => core.inspection.mayMissMembers(now))) {
      this.#cancelStep = schedule.after(recheckMs, () => this.#awaitUnlistedPeers());
    } else this.#startPolling();
  }

  #startPolling(): void {
    if (this.#stage !== "preparing") return;
    this.#stage = "polling";
    this.#poll();
  }

  #poll(): void {
    const { schedule, table } = this.#sources;
    schedule.runner.call((_core, now) => {
      const spreadAt = now + table.spreadMs;
      table.poll(now, "read", (_then, silent) => schedule.soon(() => this.#onPollEnded(silent, spreadAt)));
    });
  }

  /**
   * The poll of a process that is cut off ends too. When the partition heals, the quorum is confirmed before gossip has
   * said who runs the task by now. So with `atLeast`, enough candidates must answer the poll itself. If any has not,
   * this process may have been away, and gossip first gets the time to tell it what it has missed.
   *
   * @param spreadAt - when that time ends, counted from the start of the poll
   */
  #onPollEnded(silent: readonly PeerId[], spreadAt: number): void {
    if (this.#stage !== "polling") return;
    const { schedule } = this.#sources;
    const answers = this.#electorate?.answersWithout(silent) ?? "all";
    this.#hasMissedAnswers ||= answers !== "all";
    const next = (): void => (answers === "too-few" ? this.#poll() : this.#finishPolling());
    if (this.#hasMissedAnswers) this.#cancelStep = schedule.after(Math.max(0, spreadAt - schedule.now), next);
    else next();
  }

  #finishPolling(): void {
    this.#stage = "polled";
    this.#sources.reviewSoon();
  }
}
