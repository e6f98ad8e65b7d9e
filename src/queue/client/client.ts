/** Calls the leader, and repeats each call until a leader confirms it. Jobs go out in batches, in the order of `add`. */
import { HearsayError } from "../../api/errors.js";
import { abortable, type Wait } from "../../api/scheduling/waiting.js";
import type { Group } from "../group/group.js";
import { isOutdated, whyOutdated } from "../group/members.js";
import { idOf, type JobRecord, nameOf, type QueueRecord, recordBytes } from "../model/records.js";
import { waitMsOf } from "../options.js";
import {
  type ArgsOf,
  type CommandName,
  type CommandResult,
  errorRefusals,
  type LaneName,
  lanes,
  type ResultOf,
} from "../protocol/commands.js";
import type { LeaderRequest, Reply, StreamPosition } from "../protocol/messages.js";
import type { QueueCallOptions } from "../types.js";
import { heapBudget } from "./heap-budget.js";
import { Lane } from "./lane.js";

/** Limits for the jobs of one queue and process that wait for the leader. See also {@link heapBudget}. */
const pendingMax = 100_000;
const pendingMaxBytes = 268_435_456;

interface PendingJob {
  /** It gets its number when it is first sent, and keeps it, so that a resend adds nothing. */
  job: JobRecord;
  readonly bytes: number;
  readonly wait: Wait<string>;
  readonly resolvesWith: "id" | "name";
  /** Whether a leader may have stored it. */
  isInDoubt: boolean;
}

/** The error of calls to a closed queue. */
export function queueClosedError(name: string): HearsayError {
  return new HearsayError("closed", `the queue ${JSON.stringify(name)} or its peer has been closed`);
}

/** The error for a refusal that no caller expects. Undefined for any other result. */
export function errorOf(queue: string, { refusal, reason }: CommandResult): HearsayError | undefined {
  const code = refusal && errorRefusals.find((one) => one === refusal);
  return (
    code &&
    new HearsayError(
      code,
      `the queue ${JSON.stringify(queue)} ${code === "busy" ? "is full" : "has refused the call"}: ${reason}`,
    )
  );
}

/** What applications call the commands whose own names would mean nothing to them in an error. */
const callNames: { readonly [Name in CommandName]?: string } = {
  planRun: "upsertJobScheduler",
  setSchedule: "schedule",
  removeSchedule: "unschedule",
  sweep: "a change of many jobs",
  removeIdle: "remove",
  rerun: "retry",
  annotate: "progress",
  subscribe: "listen",
  names: "list",
  erase: "obliterate",
};

/** Options of {@link Client.command}. */
export interface CommandOptions extends QueueCallOptions {
  readonly records?: readonly QueueRecord[] | undefined;
  /** Default: the command's usual one. */
  readonly lane?: LaneName;
}

/** The calls of one process to one queue. */
export class Client {
  readonly lanes: Readonly<Record<LaneName, Lane>>;
  readonly #group: Group;
  /** The functions that reject open calls, with the handles that have made them. */
  readonly #calls = new Map<(error: unknown) => void, object>();
  readonly #pending = new Set<PendingJob>();
  /** Numbers that no replica has stored. They are used again, or each would leave a hole in the completion records. */
  readonly #unused: number[] = [];
  readonly #notifySoon: () => void;
  readonly #hasOwnCopy: (at: StreamPosition) => Promise<boolean> | false;
  #pendingBytes = 0;
  #lastSeq = 0;
  #isSending = false;
  /** Why the leader has refused the last call. */
  #reason: string | undefined;

  /** @param hasOwnCopy - see `Replica.reaches` */
  constructor(group: Group, hasOwnCopy: (at: StreamPosition) => Promise<boolean> | false) {
    this.#hasOwnCopy = hasOwnCopy;
    this.#group = group;
    const lane = (name: LaneName): Lane =>
      new Lane(group, name, (reply) => {
        this.#reason = reply?.reason;
      });
    this.lanes = { read: lane("read"), change: lane("change"), work: lane("work") };
    this.#notifySoon = group.schedule.once(() => group.changes.notify());
  }

  /** Whether a handle has open calls. Default: any handle. */
  isBusy(owner?: object): boolean {
    for (const one of this.#calls.values()) if (owner === undefined || one === owner) return true;
    return false;
  }

  /** Rejects the open calls of a handle. Default: of all handles. */
  abort(owner?: object): void {
    const error = queueClosedError(this.#group.queue);
    for (const [reject, one] of this.#calls) if (owner === undefined || one === owner) reject(error);
    if (owner === undefined) for (const lane of Object.values(this.lanes)) lane.end();
  }

  /** @param resolvesWith - `name`: with the key of the job or of its duplicate, where there is one */
  add(owner: object, job: JobRecord, options: QueueCallOptions, resolvesWith: "id" | "name" = "id"): Promise<string> {
    const bytes = recordBytes(job);
    if (this.#pending.size >= pendingMax || this.#pendingBytes + bytes > pendingMaxBytes) {
      throw new HearsayError("busy", `${this.#pending.size} jobs are already waiting to be added: await some first`);
    }
    if (!heapBudget.fits(bytes))
      throw new HearsayError("busy", "the jobs that are waiting to be added fill half of the heap: await some first");
    return this.#begin(owner, "add", options, (wait) => {
      const pending = { job, bytes, wait, resolvesWith, isInDoubt: false };
      this.#pending.add(pending);
      this.#pendingBytes += bytes;
      heapBudget.take(bytes);
      if (!this.#isSending) void this.#sendAll();
      return () => {
        this.#pending.delete(pending);
        this.#pendingBytes -= bytes;
        heapBudget.release(bytes);
      };
    });
  }

  /** @throws HearsayError as a rejection: see {@link errorOf}; `timeout`, `aborted`, `closed` */
  command<Name extends CommandName>(
    owner: object,
    name: Name,
    args: ArgsOf<Name>,
    options: CommandOptions = {},
  ): Promise<ResultOf<Name>> {
    const { queue, changes } = this.#group;
    if (changes.isEnded) return Promise.reject(queueClosedError(queue));
    return this.#begin(owner, callNames[name] ?? name, options, ({ resolve, reject }) =>
      this.lanes[options.lane ?? lanes[name]].push(name, args, options.records, {
        onResult(result) {
          const error = errorOf(queue, result);
          if (error === undefined) resolve(result as ResultOf<Name>);
          else reject(error);
        },
      }),
    );
  }

  call(owner: object, request: LeaderRequest, options: QueueCallOptions): Promise<Reply> {
    return this.#begin(owner, request.op, options, ({ resolve, reject }) => {
      let isOpen = true;
      const repeat = async (): Promise<void> => {
        let isApplied = false;
        let condition: { version: number } | undefined;
        for (let failures = 0; isOpen; failures++) {
          const { leader } = this.#group;
          const reply = await this.#group.call(leader, { ...request, ...condition });
          this.#reason = reply?.reason;
          // The next leader may find that its predecessor has already made the change.
          isApplied ||= reply?.isApplied === true;
          if (reply?.version !== undefined) condition = { version: reply.version };
          else if (reply?.ok) resolve({ ...reply, isApplied });
          else await this.#group.backOff(leader, failures);
        }
      };
      repeat().catch(reject);
      return () => {
        isOpen = false;
      };
    });
  }

  #begin<Value>(
    owner: object,
    op: string,
    options: QueueCallOptions,
    start: (wait: Wait<Value>) => () => void,
  ): Promise<Value> {
    const group = this.#group;
    const waitMs = waitMsOf(options);
    return abortable(options.signal, (wait) => {
      const cancelTimeout = group.schedule.after(waitMs, () => {
        const what = `${op} on the queue ${JSON.stringify(group.queue)} timed out after ${waitMs} ms`;
        wait.reject(new HearsayError("timeout", `${what}: ${group.explain(this.#reason)}`));
      });
      this.#calls.set(wait.reject, owner);
      const stop = start(wait);
      return () => {
        cancelTimeout();
        stop();
        this.#calls.delete(wait.reject);
        this.#notifySoon();
      };
    });
  }

  async #sendAll(): Promise<void> {
    const group = this.#group;
    this.#isSending = true;
    // The caller's loop may add more.
    await undefined;
    for (let failures = 0; this.#pending.size > 0; ) {
      const { leader } = group;
      if (leader !== undefined && isOutdated(leader)) this.#refuseExtended(whyOutdated(leader));
      const batch = leader === undefined ? [] : this.#nextBatch();
      const resent = batch.filter(({ isInDoubt }) => isInDoubt).map(({ job }) => job.seq);
      let reply = await group.call(leader, {
        op: "add",
        resent,
        isFirstTry: failures === 0,
        records: batch.map(({ job }) => job),
      });
      if (reply?.awaits !== undefined) reply = { ...reply, ok: await this.#hasOwnCopy(reply.awaits) };
      this.#reason = reply?.ok ? undefined : reply?.reason;
      for (const pending of batch) this.#settle(pending, reply);
      if (reply?.ok) failures = 0;
      // In that turn, the callers that have just been resumed fill the next batch.
      await (reply?.ok ? group.schedule.runner.nextTurn() : group.backOff(leader, failures++));
    }
    this.#isSending = false;
  }

  #refuseExtended(reason: string): void {
    for (const { job, wait } of this.#pending)
      if (job.key !== undefined) wait.reject(errorOf(this.#group.queue, { refusal: "failed", reason }));
  }

  #nextBatch(): PendingJob[] {
    const batch: PendingJob[] = [];
    let bytes = 0;
    for (const pending of this.#pending) {
      bytes += pending.bytes;
      if (bytes > this.#group.pageBytes && batch.length > 0) break;
      if (!pending.isInDoubt) pending.job = { ...pending.job, seq: this.#unused.pop() ?? ++this.#lastSeq };
      batch.push(pending);
    }
    return batch;
  }

  #settle(pending: PendingJob, reply: Reply | undefined): void {
    const { job, wait } = pending;
    const refused = reply?.refused?.[job.seq];
    pending.isInDoubt ||= reply === undefined || (reply.isApplied === true && refused === undefined);
    if (!pending.isInDoubt) this.#unused.push(job.seq);
    if (!reply?.ok) return;
    if (refused === "") {
      const outdated = job.key === undefined ? undefined : reply.outdated;
      wait.reject(
        errorOf(this.#group.queue, { refusal: outdated ? "failed" : "busy", reason: outdated ?? reply.reason! }),
      );
    } else if (pending.resolvesWith === "id") wait.resolve(refused ?? idOf(job));
    else wait.resolve(reply.duplicates?.[job.seq] ?? nameOf(job));
  }
}
