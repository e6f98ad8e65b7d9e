/**
 * What a single server does with the job that has one key.
 *
 * The history does not show when a job is assigned, handed back or backed off. So a job that may be due counts as
 * waiting, delayed or running, whichever fits, while one that can't be due yet is exactly what its calls have made it.
 */
import type { JobListState } from "../../../../src/durable/queue/types.ts";
import type { CallRecord, HandlerRun } from "../../common/history.ts";
import type { Result, Sighting } from "../../common/lines.ts";
import type { Call } from "../../common/plan.ts";
import { farMs, isLastAttempt } from "../client.ts";
import { isSuccess } from "../jobs.ts";
import type { Model } from "./linearize.ts";

/** The end of an attempt, which a leader may record at any later time. */
interface Outcome {
  readonly atMs: number;
  readonly phase: "completed" | "failed";
}

interface Job {
  /** The `add` call that has created the job. */
  readonly add: string;
  /** Undefined until a result, a read or a run has shown the id. */
  readonly id: string | undefined;
  /** The call that has written the job's payload. */
  readonly writer: string;
  readonly priority: number;
  readonly phase: "unfinished" | "completed" | "failed" | "doubtful";
  /** The earliest time at which the job is due, or at which it has finished. */
  readonly atMs: number;
  readonly outcomes: readonly Outcome[];
}

/** The job that has a key, or null if there is none. */
export type KeyState = Job | null;

/** What the model needs to know of the whole history. */
export interface JobRules {
  /** How much wrong clocks can shorten a wait, and how much they can shift the due time that a caller sees. */
  readonly earlyMs: number;
  readonly skewMs: number;
  readonly keepsCompleted: boolean;
  /** How long a failed job is kept at least. */
  readonly keepsFailedMs: number;
  /** Whether crashes may have used up the attempts of the job that this call has added. */
  mayFailUnseen(add: string): boolean;
  /** The id of the job that a call has added, as far as reads and runs show it. */
  idOf(add: string): string | undefined;
  /** Whether a call that has resolved with this id may have added that job, and not just found it. */
  mayHaveAdded(call: CallRecord, id: string): boolean;
}

/** The states that one key can take after each call, each start, and the mere passing of time. */
export class JobModel implements Model<KeyState> {
  readonly initial: readonly KeyState[] = [null];
  readonly #rules: JobRules;

  constructor(rules: JobRules) {
    this.#rules = rules;
  }

  drift(job: KeyState, latestMs: number): KeyState[] {
    if (job === null) return [];
    const { keepsCompleted, keepsFailedMs, earlyMs, mayFailUnseen } = this.#rules;
    if (job.phase === "completed") return [null];
    const next: KeyState[] = [];
    for (const outcome of job.outcomes.filter(({ atMs }) => atMs <= latestMs)) {
      const outcomes = job.outcomes.filter((one) => one !== outcome);
      const finished = { ...job, phase: outcome.phase, atMs: Math.max(job.atMs, outcome.atMs), outcomes };
      if (outcome.phase === "completed") next.push(keepsCompleted ? finished : null);
      else if (job.phase === "unfinished") next.push(finished);
    }
    if (job.phase === "failed" && job.atMs + keepsFailedMs - earlyMs <= latestMs) next.push(null);
    if (this.#mayBeDue(job, latestMs) && mayFailUnseen(job.add)) next.push({ ...job, phase: "failed" });
    return next;
  }

  /** A job starts only when it is due, and with its current payload. */
  start(job: KeyState, run: HandlerRun, latestMs: number): KeyState[] {
    const { began, ended, call } = run;
    if (job?.add !== began.call || job.writer !== (began.writer ?? call.called.call)) return [];
    if (!this.#mayBeDue(job, latestMs)) return [];
    if (ended === undefined || !(isSuccess(run) || isLastAttempt(run))) return [job];
    const outcome: Outcome = { atMs: ended.at, phase: isSuccess(run) ? "completed" : "failed" };
    return [{ ...job, outcomes: [...job.outcomes, outcome].sort((one, other) => one.atMs - other.atMs) }];
  }

  /** @param result - undefined if the call's outcome is unknown */
  call(job: KeyState, call: CallRecord, result: Result | undefined, latestMs: number): KeyState[] {
    const { plan, called, settled } = call;
    if (plan.kind === "add") return this.#add(job, call, result);
    if (plan.kind === "purge") return this.#purge(job, plan, result, latestMs);
    if (plan.kind === "get") return this.#shows(job, result?.sighting, settled!.at, latestMs) ? [job] : [];
    const refused = result?.isFound ? [] : [job];
    if (job === null || (called.job !== undefined && called.job !== job.id)) return refused;
    const applied = (next: KeyState): KeyState[] => (result?.isFound === false ? [] : [next]);
    if (plan.kind === "remove") return applied(null);
    if (plan.kind === "retry")
      return job.phase === "failed" || job.phase === "doubtful"
        ? applied({ ...job, phase: "unfinished", atMs: called.at })
        : refused;
    const { bytes, priority = job.priority, delayMs } = plan;
    const updated = { ...job, priority, writer: bytes === undefined ? job.writer : called.call };
    if (delayMs === undefined) return applied(updated);
    if (job.phase !== "unfinished") return refused;
    // Attempts from before a new delay no longer count.
    const postponed = applied({ ...updated, atMs: called.at + delayMs, outcomes: [] });
    return this.#mayBeDue(job, latestMs) ? [...postponed, ...refused] : postponed;
  }

  #add(job: KeyState, call: CallRecord, result: Result | undefined): KeyState[] {
    const { plan, called } = call;
    const isDuplicate = job !== null && !plan.replace;
    if (isDuplicate) {
      if (result === undefined) return [];
      return (job.id ?? result.job) === result.job ? [{ ...job, id: result.job }] : [];
    }
    const added: Job = {
      add: called.call,
      id: result?.job ?? this.#rules.idOf(called.call),
      writer: called.call,
      priority: plan.priority ?? 0,
      phase: "unfinished",
      atMs: called.at + (plan.delayMs ?? 0),
      outcomes: [],
    };
    if (result !== undefined) return this.#rules.mayHaveAdded(call, result.job!) ? [added] : [];
    // An unconfirmed job that arrives while its key is taken becomes doubtful, and shows once the key is free.
    return job === null ? [added, { ...added, phase: "doubtful" }] : [added];
  }

  #purge(job: KeyState, { state, limit }: Call, result: Result | undefined, latestMs: number): KeyState[] {
    const states = job === null ? [] : this.#listStatesOf(job, latestMs);
    if (!states.includes(state!)) return [job];
    const maySpare = states.length > 1 || (limit !== undefined && (result?.count ?? limit) === limit);
    return [...(maySpare ? [job] : []), ...(result?.count === 0 ? [] : [null])];
  }

  #shows(job: KeyState, seen: Sighting | undefined, seenMs: number, latestMs: number): boolean {
    if (job === null || seen === undefined) return job === null && seen === undefined;
    if (seen.call !== job.add || seen.writer !== job.writer || seen.priority !== job.priority) return false;
    if (seen.job !== (job.id ?? seen.job) || !this.#listStatesOf(job, latestMs).includes(seen.state)) return false;
    if (job.phase !== "unfinished" || seen.state === "running") return true;
    // A delay begins when its call reaches the leader, which may be late. Half of `farMs` allows for that, and still
    // tells the delays of different calls apart.
    const lateMs = seenMs + seen.dueInMs! - job.atMs;
    const { earlyMs, skewMs } = this.#rules;
    return lateMs >= -earlyMs - skewMs && lateMs < farMs / 2 + earlyMs + skewMs;
  }

  #listStatesOf(job: Job, latestMs: number): JobListState[] {
    if (job.phase !== "unfinished") return [job.phase];
    return this.#mayBeDue(job, latestMs) ? ["delayed", "waiting", "running"] : ["delayed"];
  }

  #mayBeDue({ phase, atMs }: Job, latestMs: number): boolean {
    return phase === "unfinished" && atMs - this.#rules.earlyMs <= latestMs;
  }
}
