/** Collects the jobs that a process adds into commands, in the order of the calls, and gives each its number. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { Wait } from "../../../peer/api/scheduling/waiting.ts";
import { BusySet } from "../../../protocol/core/collections/busy-map.ts";
import type { Group } from "../group/group.ts";
import { idOf, type JobRecord, nameOf } from "../model/records.ts";
import type { AddVerdicts } from "../protocol/commands.ts";
import { Bulk, type BulkResult } from "./bulk.ts";
import { errorOf } from "./errors.ts";
import { heapBudget } from "./heap-budget.ts";
import type { JobNumbers } from "./job-numbers.ts";
import type { Lane } from "./lane.ts";

/** Limits for the jobs of one queue and process that wait for the leader. See also {@link heapBudget}. */
const pendingMax = 100_000;
const pendingMaxBytes = 268_435_456;

/** What `add` resolves with. `name`: the key of the job or of its duplicate, or the ID if there is no key. */
export type ResolvesWith = "id" | "name";

interface PendingJob {
  /** The job gets its number when it is first sent, and keeps it, so that a resend adds nothing. */
  job: JobRecord;
  readonly bytes: number;
  readonly wait: Wait<string>;
  readonly resolvesWith: ResolvesWith;
  /** Gets the job once it has its number. */
  readonly onSent: ((job: JobRecord) => void) | undefined;
}

interface PendingBulk {
  readonly bulk: Bulk;
  readonly bytes: number;
  readonly wait: Wait<BulkResult[]>;
}

function sendBulk({ bulk, wait }: PendingBulk): Promise<void> {
  return bulk.send().then((result) => result && wait.resolve(result), wait.reject);
}

/** Splits jobs into pages, each of which has at least one. */
function pagesOf(jobs: readonly PendingJob[], pageBytes: number): PendingJob[][] {
  const pages: PendingJob[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const job of jobs) {
    bytes += job.bytes;
    if (bytes > pageBytes) {
      pages.push([]);
      bytes = job.bytes;
    }
    pages.at(-1)!.push(job);
  }
  return pages;
}

/** The producer of one process. It has one page of jobs, or one larger bulk, under way at a time. */
export class Producer {
  readonly #group: Group;
  readonly #lane: Lane;
  /** In the order of the calls. The jobs that have been sent have a number. */
  readonly #pending = new BusySet<PendingJob | PendingBulk>();
  readonly #numbers: JobNumbers;
  #pendingBytes = 0;
  #isSending = false;

  constructor(group: Group, lane: Lane, numbers: JobNumbers) {
    this.#numbers = numbers;
    this.#group = group;
    this.#lane = lane;
  }

  /**
   * Checks that there is capacity for another pending call. If no other call is pending, there always is, because
   * waiting would free nothing.
   *
   * @throws HearsayError `busy` if too many jobs wait
   */
  mustFit(bytes: number): void {
    if (this.#pending.size >= pendingMax || (this.#pending.size > 0 && this.#pendingBytes + bytes > pendingMaxBytes))
      throw new HearsayError("busy", `${this.#pending.size} jobs are already waiting to be added: await some first`);
    if (!heapBudget.fits(bytes))
      throw new HearsayError(
        "busy",
        "the jobs that are waiting to be added fill their share of the heap: await some first",
      );
  }

  /** @param progressed - is called for each page that the leader has taken. @returns a function that ends the call */
  pushBulk(jobs: readonly JobRecord[], bytes: number, wait: Wait<BulkResult[]>, progressed: () => void): () => void {
    const bulk = new Bulk({ group: this.#group, lane: this.#lane, numbers: this.#numbers, progressed }, jobs);
    const stop = this.push({ bulk, bytes, wait });
    return () => {
      stop();
      bulk.end();
    };
  }

  /** @returns a function that ends the call */
  push(pending: PendingJob | PendingBulk): () => void {
    const { bytes } = pending;
    this.#pending.add(pending);
    this.#pendingBytes += bytes;
    heapBudget.take(bytes);
    if (!this.#isSending) void this.#sendAll();
    return () => {
      this.#pending.delete(pending);
      this.#pendingBytes -= bytes;
      heapBudget.release(bytes);
    };
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // Waiting for a microtask lets a caller's loop add more jobs to the first page.
    await undefined;
    const group = this.#group;
    for (;;) {
      // The size of a page depends on the members' payload limits, so the members must be known.
      if (group.leader === undefined)
        await group.changes.until(() => group.leader !== undefined || this.#pending.size === 0);
      const calls = group.changes.isEnded ? [] : this.#nextCalls();
      if (calls.length === 0) break;
      await Promise.all(calls.map((call) => (Array.isArray(call) ? this.#send(call) : sendBulk(call))));
      // During the next turn, the callers that have just been resumed fill the next batch.
      await group.schedule.runner.nextTurn();
    }
    this.#isSending = false;
  }

  /** The next page of calls. Consecutive jobs share one command, and each bulk has its own. */
  #nextCalls(): (PendingJob[] | PendingBulk)[] {
    const calls: (PendingJob[] | PendingBulk)[] = [];
    let bytes = 0;
    for (const pending of this.#pending) {
      bytes += pending.bytes;
      if (bytes > this.#group.pageBytes && calls.length > 0) break;
      const last = calls.at(-1);
      if ("bulk" in pending) calls.push(pending);
      else {
        pending.job = { ...pending.job, seq: this.#numbers.next() };
        pending.onSent?.(pending.job);
        if (Array.isArray(last)) last.push(pending);
        else calls.push([pending]);
      }
    }
    return calls;
  }

  async #send(whole: readonly PendingJob[]): Promise<void> {
    let batch = whole;
    const splitOff: Promise<void>[] = [];
    await new Promise<void>((resolve) => {
      this.#lane.push(
        "add",
        {},
        batch.map(({ job }) => job),
        {
          onEnd: resolve,
          onResult: (result, isResent) => {
            const error = errorOf(this.#group.queue, result);
            if (error === undefined) this.#settle(batch, result.value as AddVerdicts | undefined, isResent);
            else for (const { wait } of batch) wait.reject(error);
            resolve();
          },
          // A job must not be added long after its call has timed out.
          recordsToResend: (isInDoubt) => {
            if (!isInDoubt) for (const one of batch) if (!this.#pending.has(one)) this.#numbers.giveBack(one.job.seq);
            batch = batch.filter((one) => this.#pending.has(one));
            // A member with a lower payload limit may have joined since the page was made, and would refuse it for ever.
            const [first = [], ...others] = pagesOf(batch, this.#group.pageBytes);
            batch = first;
            for (const page of others) splitOff.push(this.#send(page));
            if (batch.length === 0) resolve();
            return batch.map(({ job }) => job);
          },
        },
      );
    });
    if (splitOff.length > 0) await Promise.all(splitOff);
  }

  /** A history that has lost may have a resent job that this one has refused, so that job keeps its number. */
  #settle(batch: readonly PendingJob[], verdicts: AddVerdicts | undefined, isResent: boolean): void {
    for (const pending of batch) {
      this.#tell(pending, verdicts);
      if (verdicts?.refused[pending.job.seq] !== undefined && !isResent) this.#numbers.giveBack(pending.job.seq);
    }
  }

  #tell({ job, wait, resolvesWith }: PendingJob, verdicts: AddVerdicts | undefined): void {
    const refused = verdicts?.refused[job.seq];
    if (refused !== undefined && "error" in refused)
      wait.reject(errorOf(this.#group.queue, { refusal: refused.error, reason: verdicts!.reasons[refused.error]! }));
    else if (resolvesWith === "id") wait.resolve(refused?.id ?? idOf(job));
    else wait.resolve(verdicts?.duplicates[job.seq] ?? nameOf(job));
  }
}
