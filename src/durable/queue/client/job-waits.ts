/**
 * The open `waitFor` calls of one process.
 *
 * Each call asks the leader once. The leader wakes the process when a job has ended, and one `endings` command then
 * fetches all outcomes. That command is also sent to each new leader, and every 30 s in case a wake-up was lost. All
 * commands share the `read` lane, so their results are confirmed, and arrive in order.
 */

import { type ErrorDetail, HearsayError } from "../../../peer/api/errors.ts";
import { abortable, type Wait } from "../../../peer/api/scheduling/waiting.ts";
import type { Group } from "../group/group.ts";
import type { EndingRecord } from "../model/job-ending.ts";
import { idOf } from "../model/records.ts";
import { waitMsOf } from "../options.ts";
import { type ArgsOf, type OfJob, type ResultOf, watchRenewalMs } from "../protocol/commands.ts";
import type { QueueCallOptions } from "../types.ts";
import { afterElapsed, type Client } from "./client.ts";
import { errorOf, queueClosedError } from "./errors.ts";
import type { JobNumbers } from "./job-numbers.ts";
import { currentWaitOrigin, type WaitOrigin } from "./wait-origin.ts";

/** How long a shutdown waits for the outcomes of jobs that have just finished. */
const lastLookMs = 1_000;
/** How long the replicas may leave a command unanswered, for a call without `waitMs`. */
const silenceMs = waitMsOf({});
const keepRemedy = "add it with keepResultMs, or configure keepCompleted";

interface Call {
  readonly owner: object;
  readonly wait: Wait<unknown>;
  readonly origin: WaitOrigin;
  /** Whether it has its own timeout, and so outlasts an outage of any length. */
  readonly hasWaitMs: boolean;
  /** Once a key has been resolved, this is the ID, so that the call never moves on to a later job with that key. */
  job: ArgsOf<"watch">;
  /** Cancels the call's current step: its pending command, or its entry among the watched jobs. */
  leave: () => void;
}

/** Settles each `waitFor` call when its job has ended. */
export class JobWaits {
  readonly #group: Group;
  readonly #client: Client;
  readonly #numbers: JobNumbers;
  readonly #calls = new Set<Call>();
  /** The calls whose jobs the leader watches in {@link #session}, by job ID. */
  readonly #watched = new Map<string, Set<Call>>();
  #session: string | undefined;
  /** How many outcomes have arrived in that session. */
  #confirmed = 0;
  #openCommands = 0;
  /** Set while `endings` is under way. */
  #stopFetching: (() => void) | undefined;
  #mustFetchAgain = false;
  #cancelRenewal: (() => void) | undefined;

  constructor(group: Group, client: Client, numbers: JobNumbers) {
    this.#numbers = numbers;
    this.#group = group;
    this.#client = client;
  }

  /** See `Queue.waitFor`. */
  wait(owner: object, job: OfJob, options: QueueCallOptions): Promise<unknown> {
    const hasWaitMs = options.waitMs !== undefined;
    const waitMs = waitMsOf(options);
    return abortable<unknown>(options.signal, (wait) => {
      const origin = currentWaitOrigin(this.#group, this.#numbers);
      const call: Call = { owner, wait, origin, hasWaitMs, job, leave: () => {} };
      const cancelTimeout = hasWaitMs
        ? afterElapsed(this.#group.schedule, waitMs, () => this.#timeOut(call, waitMs))
        : undefined;
      this.#calls.add(call);
      this.#ask(call);
      this.#callsChanged();
      return () => {
        cancelTimeout?.();
        call.leave();
        this.#calls.delete(call);
        if (this.#calls.size === 0) this.#rest();
        this.#callsChanged();
      };
    });
  }

  /** Fetches the outcomes that the leader has for this process. */
  fetch(): void {
    if (this.#calls.size === 0) return;
    this.#mustFetchAgain = this.#stopFetching !== undefined;
    if (this.#mustFetchAgain) return;
    this.#cancelRenewal?.();
    this.#cancelRenewal = undefined;
    this.#stopFetching = this.#send(
      "endings",
      { session: this.#session, confirmed: this.#confirmed },
      () => [...this.#watched.values()].flatMap((calls) => [...calls]),
      ({ value, records = [] }) => {
        // Clear this first. Settling the last `waitFor` cancels the pending fetch, and this fetch has already finished.
        this.#stopFetching = undefined;
        for (const ending of records as EndingRecord[])
          for (const call of [...(this.#watched.get(idOf(ending)) ?? [])]) this.#settle(call, ending);
        this.#adopt(value?.session);
        this.#confirmed = value?.count ?? 0;
        if (this.#mustFetchAgain || value?.hasMore) this.fetch();
        else this.#renewLater();
      },
    );
  }

  /** Whether a handle has open calls. Default: any handle. */
  isBusy(owner?: object): boolean {
    return [...this.#calls].some((call) => owner === undefined || call.owner === owner);
  }

  /** The job and the origin of each open call, oldest first. A call for a key is listed once it knows the job's ID. */
  get origins(): [job: string, origin: WaitOrigin][] {
    return [...this.#calls].filter(({ job }) => job.by !== "key").map(({ job, origin }) => [job.job, origin]);
  }

  /** The IDs or keys of the awaited jobs. */
  get jobNames(): string[] {
    return [...new Set(Array.from(this.#calls, ({ job }) => job.job))];
  }

  /**
   * Settles the calls whose jobs have ended by now. A shutdown does not wait for the other jobs,
   * because their worker may be the one that it has just stopped.
   */
  async takeLastEndings(): Promise<void> {
    this.fetch();
    await this.#group.changes.until(() => this.#openCommands === 0, lastLookMs);
  }

  /** Rejects the calls of a handle. Default: of all handles. */
  abort(owner?: object): void {
    for (const call of this.#calls)
      if (owner === undefined || call.owner === owner) call.wait.reject(queueClosedError(this.#group.queue));
  }

  /** A drain names the awaited jobs to the leader as calls come and go: see `AwaitedWork`. */
  #callsChanged(): void {
    if (this.#group.hooks.hasDrainBegun) this.#group.changes.notify();
  }

  #ask(call: Call): void {
    call.leave();
    call.leave = this.#send(
      "watch",
      call.job,
      () => [call],
      (result) => {
        const { value, records, refusal } = result;
        if (value !== undefined) this.#watch(call, value.id, value.session);
        else if (refusal === undefined) this.#settle(call, records![0] as EndingRecord);
        else call.wait.reject(this.#errorOf(call, result));
      },
    );
  }

  #watch(call: Call, id: string, session: string): void {
    this.#adopt(session);
    const calls = this.#watched.get(id) ?? new Set();
    this.#watched.set(id, calls.add(call));
    call.job = { job: id, by: "id" };
    call.leave = () => {
      if (calls.delete(call) && calls.size === 0) this.#watched.delete(id);
    };
    this.#renewLater();
    this.#callsChanged();
  }

  /**
   * Records the session that the leader has named. If it is a new one, the leader no longer watches the jobs of the
   * earlier calls, so they must be watched again.
   */
  #adopt(session: string | undefined): void {
    if (session === this.#session) return;
    this.#session = session;
    this.#confirmed = 0;
    for (const calls of [...this.#watched.values()]) for (const call of [...calls]) this.#ask(call);
  }

  #renewLater(): void {
    if (this.#watched.size === 0 || this.#stopFetching !== undefined) return;
    this.#cancelRenewal ??= this.#group.schedule.after(watchRenewalMs, () => this.fetch());
  }

  /** Stops the renewals once no call is open, so that an idle process has no timer and sends nothing. */
  #rest(): void {
    this.#cancelRenewal?.();
    this.#stopFetching?.();
    this.#cancelRenewal = this.#stopFetching = undefined;
  }

  /**
   * Sends a command until a leader answers. It bypasses the client, because a drain waits for the client's calls.
   *
   * @param affected - the calls that depend on the answer
   * @returns a function that gives the command up
   */
  #send<Name extends "watch" | "endings">(
    name: Name,
    args: ArgsOf<Name>,
    affected: () => Call[],
    onResult: (result: ResultOf<Name>) => void,
  ): () => void {
    const { schedule, changes } = this.#group;
    const cancelTimeout = afterElapsed(schedule, silenceMs, () => {
      for (const call of affected()) if (!call.hasWaitMs) this.#timeOut(call, silenceMs);
    });
    let isOpen = true;
    const end = (): void => {
      if (!isOpen) return;
      isOpen = false;
      cancelTimeout();
      giveUp();
      if (--this.#openCommands === 0) schedule.soon(() => changes.notify());
    };
    this.#openCommands++;
    const giveUp = this.#client.lanes.read.push(name, args, undefined, {
      onResult(result) {
        end();
        onResult(result as ResultOf<Name>);
      },
    });
    return end;
  }

  #settle(call: Call, ending: EndingRecord): void {
    const { wait } = call;
    const subject = this.#describe(call);
    if (ending.type !== "result")
      wait.reject(new HearsayError("gone", `${subject} was removed, or has finished without being kept`));
    else if ("error" in ending)
      wait.reject(
        new HearsayError("failed", `${subject} has failed: ${ending.error}`, { detail: parsedDetail(ending.detail) }),
      );
    else if ("value" in ending && ending.detail === undefined)
      wait.resolve(ending.value === "" ? undefined : JSON.parse(ending.value));
    else if ("value" in ending)
      wait.reject(new HearsayError("bad-payload", `${subject} is completed without its result: ${ending.detail}`));
  }

  #errorOf(call: Call, result: ResultOf<"watch">): HearsayError {
    const subject = this.#describe(call);
    // A job whose result is not kept is `gone` after it has finished, so it gets the same error code before.
    if (result.refusal === "wrong-state")
      return new HearsayError("gone", `the result of ${subject} is not kept: ${keepRemedy}`);
    if (result.refusal === "missing")
      return new HearsayError(
        "gone",
        `${subject} is unknown, was removed, or is no longer kept. To wait for a job, ${keepRemedy}`,
      );
    return errorOf(this.#group.queue, result)!;
  }

  #timeOut(call: Call, afterMs: number): void {
    const isWatched = this.#watched.get(call.job.job)?.has(call) === true && this.#stopFetching === undefined;
    const hasWorker = this.#group.members.some(({ worker }) => worker === "active");
    const progress = hasWorker ? "it has not finished yet" : "it has not finished yet, and the queue has no worker";
    const reason = isWatched ? progress : this.#client.explain();
    call.wait.reject(
      new HearsayError("timeout", `waiting for ${this.#describe(call)} timed out after ${afterMs} ms: ${reason}`),
    );
  }

  #describe({ job }: Call): string {
    return `the job ${JSON.stringify(job.job)} of the queue ${JSON.stringify(this.#group.queue)}`;
  }
}

/** Parses the detail of a job's error. An import can have stored any text there, so it may be invalid. */
function parsedDetail(text: string | undefined): ErrorDetail | undefined {
  try {
    const detail: Partial<ErrorDetail> | undefined = text === undefined ? undefined : JSON.parse(text);
    return typeof detail?.code === "string" ? (detail as ErrorDetail) : undefined;
  } catch {
    return undefined;
  }
}
