/** The elections that one peer takes part in through `Peer.elect`. */

import { phaseTopicOf, runningMark } from "../../../protocol/core/topics/task-marks.ts";
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import { HearsayError } from "../errors.ts";
import type { ElectedEvent } from "../events/membership-events.ts";
import { WarningLimit } from "../events/warning-limit.ts";
import { withoutPasswords } from "../messages/redaction.ts";
import { errorCharactersMax, textOf } from "../messages/thrown.ts";
import { checkNames } from "../options/option-names.ts";
import type { DrainHooks, DrainTask } from "../scheduling/drain-hooks.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { checkTopic } from "../topics/topic.ts";
import type { Candidates } from "./candidates.ts";
import { type ElectedTask, Election, type ElectionSources, leaderAmong, rivalsAmong } from "./election.ts";
import type { Exclusion } from "./exclusion.ts";
import type { NativePeerState } from "./peer-filter.ts";
import { type PingSources, Pings } from "./pings.ts";

/** Options of `Peer.elect`. */
export interface ElectOptions {
  /** Gets what the task throws or rejects with. By default, the error is printed as a warning. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /**
   * Runs the task only while this many processes that have called `elect` with its name are in contact, counting this
   * one. Those that drain don't count. With a majority of all candidates, a process that is cut off from the others
   * doesn't run the task: it aborts it within 5 s, not counting its own stalls up to `maxPauseMs`. After any peer's
   * death, a successor waits 5 s. With `atLeast: 2` of two candidates, the task stops when the standby stops or stalls.
   *
   * The process that runs the task asks others for an answer each second, and takes no lock. With 1, each side of a
   * partition runs the task.
   *
   * Default: one machine needs none, and on several with data directories a lock takes its place. On several machines
   * without any, it is required.
   */
  readonly atLeast?: number | undefined;
}

/** What the elections need from their peer. */
export interface ElectionsSources {
  readonly schedule: Schedule;
  readonly drainHooks: Pick<DrainHooks, "addTasks">;
  readonly caller: PingSources["caller"];
  emit(event: ElectedEvent): void;
  warn(message: string): void;
  reportStall(message: string): void;
}

/** Limit for the elections of one peer. Each change of the member list or the topic table reviews all of them. */
export const electionsMax = 1_024;

/** Starts, reviews and ends the elections of one peer, at most one for each name. */
export class Elections {
  readonly #all = new Map<string, Election>();
  readonly #sources: ElectionSources;
  readonly #candidates: Candidates;
  readonly #warnings = new WarningLimit();

  constructor(sources: ElectionsSources, table: Topics, candidates: Candidates, exclusion: Exclusion) {
    const { schedule } = sources;
    const unfinished = new Set<DrainTask>();
    const reviewSoon = schedule.once(() => this.#review());
    this.#sources = {
      schedule,
      table,
      candidates,
      exclusion,
      pings: new Pings(sources),
      unfinished,
      reviewSoon,
      emit: (event) => sources.emit(event),
      warn: (message) => sources.warn(message),
      reportStall: (message) => sources.reportStall(message),
    };
    this.#candidates = candidates;
    exclusion.onChange(() => this.invalidate());
    exclusion.watchCompetitors((peer) => this.#all.values().some((election) => election.competesWith(peer)));
    sources.drainHooks.addTasks({ tasks: () => unfinished });
    // An abort listener may call `close` again, before the first call has stored its promise. So it runs later.
    schedule.whenEnded(() => {
      for (const election of this.#all.values()) void Promise.resolve().then(() => election.end());
    });
  }

  /** Number of tasks that have been started here, and have yet to be aborted or to end. */
  get unfinished(): number {
    return this.#sources.unfinished.size;
  }

  /** Schedules a review after a change of the member list or the topic table. Safe to call during a core input. */
  invalidate(): void {
    if (this.#all.size > 0) this.#sources.reviewSoon();
  }

  /** Implements `Peer.elect`. */
  add(name: string, task: ElectedTask, options: ElectOptions): () => void {
    checkTopic(name, "name");
    checkNames(options, { onError: true, atLeast: true });
    const { atLeast, onError = (error) => this.#warnOfFailure(name, error) } = options;
    if (typeof task !== "function") throw new HearsayError("bad-option", "the task must be a function");
    if (typeof onError !== "function") throw new HearsayError("bad-option", "onError must be a function");
    if (atLeast !== undefined && (!Number.isSafeInteger(atLeast) || atLeast < 1)) {
      throw new HearsayError("bad-option", `atLeast must be a whole number of 1 or more, not ${String(atLeast)}`);
    }
    const election = this.#all.get(name) ?? new Election(name, this.#sources);
    if (election.isWanted) {
      throw new HearsayError("bad-option", `this peer already has a task for ${JSON.stringify(name)}: end that first`);
    }
    if (!this.#all.has(name) && this.#all.size >= electionsMax) {
      throw new HearsayError("busy", `this peer takes part in ${electionsMax} elections, which is the limit`);
    }
    if (atLeast === undefined) this.#sources.exclusion.require(`the task ${JSON.stringify(name)}`, "elect");
    this.#all.set(name, election);
    this.#sources.exclusion.invalidate();
    return election.enter({ task, atLeast, onError });
  }

  /** Implements `Peer.electedPeer`. */
  leaderOf(name: string): NativePeerState | undefined {
    checkTopic(name, "name");
    const { schedule, table } = this.#sources;
    const peers = this.#candidates.all;
    const own = { peer: peers.find(({ isSelf }) => isSelf)!, mark: this.#all.get(name)?.mark ?? 0 };
    const rivals = rivalsAmong(peers, table, phaseTopicOf(name));
    const leader = leaderAmong(name, own.mark >= runningMark ? [own, ...rivals] : rivals);
    return leader && schedule.runner.call((core) => core.peer(leader.id) as NativePeerState | undefined);
  }

  #review(): void {
    for (const [name, election] of this.#all) {
      // A task may have closed the peer.
      if (this.#sources.schedule.isEnded) return;
      election.review(this.#candidates.all);
      if (election.isOver) this.#all.delete(name);
    }
  }

  #warnOfFailure(name: string, error: unknown): void {
    const { schedule, warn } = this.#sources;
    const reason = (): string => withoutPasswords(textOf(error, "task")).slice(0, errorCharactersMax);
    const remedy = "To see every failure, pass onError to elect";
    const describe = (): string => `the elected task ${JSON.stringify(name)} has failed: ${reason()}. ${remedy}`;
    const text = this.#warnings.admit(name, schedule.now, describe);
    if (text !== undefined) warn(text);
  }
}
