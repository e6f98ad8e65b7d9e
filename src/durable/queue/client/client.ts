/** The open calls of one process to one queue, with their timeouts. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { abortable, type Wait } from "../../../peer/api/scheduling/waiting.ts";
import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import { repeatDelayMs } from "../group/condition.ts";
import type { Group } from "../group/group.ts";
import { type JobRecord, type QueueRecord, recordBytes } from "../model/records.ts";
import { titleOf } from "../model/store-name.ts";
import { waitMsOf } from "../options.ts";
import type { OfJob } from "../protocol/commands.ts";
import {
  type ArgsOf,
  type CommandName,
  type CommandResult,
  type LaneName,
  lanes,
  type ResultOf,
} from "../protocol/commands.ts";
import type { QueueCallOptions, RecoveryOptions, RecoveryResult } from "../types.ts";
import type { BulkResult } from "./bulk.ts";
import { errorOf, queueClosedError } from "./errors.ts";
import type { JobNumbers } from "./job-numbers.ts";
import { Lane } from "./lane.ts";
import { PendingNotes } from "./pending-notes.ts";
import { Producer, type ResolvesWith } from "./producer.ts";
import { askForRecovery } from "./recovery-call.ts";
import type { Sender } from "./sender.ts";

/** The public method names that error messages use in place of internal command names. */
const callNames: { readonly [Name in CommandName]?: string } = {
  planRun: "upsertJobScheduler",
  removeSchedule: "unschedule",
  sweep: "a change of many jobs",
  removeIdle: "remove",
  removeChildren: "removeUnprocessedChildren",
  leaveParent: "removeChildDependency",
  restoreChildren: "moveQueue",
  children: "getDependencies",
  rerun: "retry",
  annotate: "progress",
  subscribe: "listen",
  names: "list",
  erase: "obliterate",
  getKey: "get",
  listKeys: "list",
  setKey: "set",
  deleteKey: "delete",
  incrementKey: "increment",
  expireKey: "expire",
  clearKeys: "clear",
  transact: "a transaction",
  listLocks: "a list of locks",
  exportKeys: "export",
  importKeys: "import",
  takeLock: "lock",
};

/** The name of a command's call in error messages. */
export function callNameOf(name: CommandName): string {
  return callNames[name] ?? name;
}

/** A call's timeout and signal, and how its command is sent. */
export interface CommandOptions extends QueueCallOptions {
  readonly records?: readonly QueueRecord[] | undefined;
  /** An upper bound for the JSON of the command's arguments, which saves encoding them twice. */
  readonly boundBytes?: number | undefined;
  /** The call's name in errors, if several calls share the command. */
  readonly callName?: string;
  /** Default: the command's usual lane. */
  readonly lane?: LaneName | undefined;
  /** The command is sent once this has resolved. That time counts toward `waitMs`. */
  readonly after?: Promise<unknown> | undefined;
}

/**
 * Like `schedule.after`, but on the monotonic clock. The core's time also counts a forward step of the machine's clock,
 * which must not fail a call that has just begun.
 */
export function afterElapsed(schedule: Schedule, delayMs: number, code: () => void): () => void {
  const { monotonicMs } = schedule.runner;
  if (monotonicMs === undefined || delayMs === Number.POSITIVE_INFINITY) return schedule.after(delayMs, code);
  const endsAt = monotonicMs() + delayMs;
  const check = (): void => {
    const leftMs = endsAt - monotonicMs();
    if (leftMs < 1) code();
    else cancel = schedule.after(leftMs, check);
  };
  let cancel = schedule.after(delayMs, check);
  return () => cancel();
}

/** Sends the commands of all handles of a queue through its lanes, and turns refusals and timeouts into errors. */
export class Client {
  readonly lanes: Readonly<Record<LaneName, Lane>>;
  readonly jobNumbers: JobNumbers;
  readonly #group: Group;
  /** The functions that reject open calls, with the handles that have made them. */
  readonly #calls = new BusyMap<(error: unknown) => void, object>();
  readonly #producer: Producer;
  readonly #notes = new PendingNotes();
  readonly #notifySoon: () => void;
  /** Why the leader has refused the last request. */
  #reason: string | undefined;

  constructor(group: Group, sender: Sender) {
    this.#group = group;
    const onReason = (reason: string | undefined): void => {
      this.#reason = reason;
    };
    const lane = (name: LaneName): Lane =>
      new Lane(group, name, {
        nextNumber: () => ++sender.commandNumbers[name],
        countUnanswered(change) {
          if (name !== "status" && name !== "read") sender.unanswered += change;
        },
        onReason,
      });
    this.lanes = {
      status: lane("status"),
      read: lane("read"),
      add: lane("add"),
      change: lane("change"),
      work: lane("work"),
    };
    this.jobNumbers = sender.jobNumbers;
    this.#producer = new Producer(group, this.lanes.add, sender.jobNumbers);
    this.#notifySoon = group.schedule.once(() => group.changes.notify());
  }

  /** Whether a handle has open calls. Default: any handle. */
  isBusy(owner?: object): boolean {
    for (const one of this.#calls.values()) if (owner === undefined || one === owner) return true;
    return false;
  }

  /** Rejects the open calls of a handle. Default: of all handles. */
  abort(owner?: object, error: Error = queueClosedError(this.#group.queue)): void {
    for (const [reject, one] of this.#calls.entries()) if (owner === undefined || one === owner) reject(error);
    if (owner === undefined) for (const lane of Object.values(this.lanes)) lane.end();
  }

  /** @throws HearsayError `busy` if too many jobs wait. As a rejection, the same as {@link command} */
  add(
    owner: object,
    job: JobRecord,
    options: QueueCallOptions,
    resolvesWith: ResolvesWith = "id",
    onSent?: (job: JobRecord) => void,
  ): Promise<string> {
    const bytes = recordBytes(job);
    this.#producer.mustFit(bytes);
    return this.wait(owner, "add", options, (wait) => this.#producer.push({ job, bytes, wait, resolvesWith, onSent }));
  }

  /**
   * Adds all jobs or none. Its timeout begins again with each page.
   *
   * @param progressed - is called for each page that the leader has taken
   * @throws HearsayError as a rejection: like {@link add}
   */
  async addBulk(owner: object, jobs: readonly JobRecord[], progressed: () => void): Promise<BulkResult[]> {
    if (jobs.length === 0) return [];
    const bytes = jobs.reduce((sum, job) => sum + recordBytes(job), 0);
    this.#producer.mustFit(bytes);
    return this.wait<BulkResult[]>(owner, "addBulk", {}, (wait, restart) =>
      this.#producer.pushBulk(jobs, bytes, wait, () => {
        restart();
        progressed();
      }),
    );
  }

  /** Why calls do not succeed at present, for an error message. */
  explain(): string {
    return this.#group.explain(this.#reason);
  }

  /** @throws HearsayError as a rejection: see {@link errorOf}; `timeout`, `aborted`, `closed` */
  command<Name extends CommandName>(
    owner: object,
    name: Name,
    args: ArgsOf<Name>,
    options: CommandOptions = {},
  ): Promise<ResultOf<Name>> {
    const { queue, changes, schedule } = this.#group;
    if (changes.isEnded) return Promise.reject(queueClosedError(queue));
    const { records } = options;
    return this.wait(owner, options.callName ?? callNameOf(name), options, ({ resolve, reject }, _restart, explain) => {
      const isNote = (name === "annotate" || name === "log") && records?.length === 1;
      const bytes = isNote ? recordBytes(records[0]!) : 0;
      const endNote =
        isNote && bytes < this.#group.jobMaxBytes
          ? this.#notes.add(name, (args as OfJob).job, { bytes, supersede: () => resolve({}) })
          : undefined;
      let retries = 0;
      const onResult = (result: CommandResult): void => {
        const error = errorOf(queue, result);
        if (result.refusal === "unready") {
          explain(result.reason!);
          giveUp = schedule.after(repeatDelayMs(retries++), send);
        } else if (error === undefined) resolve(result as ResultOf<Name>);
        else reject(error);
      };
      let giveUp: (() => void) | undefined;
      let isOver = false;
      const send = (): void => {
        const lane = this.lanes[options.lane ?? lanes[name]];
        if (!isOver) giveUp = lane.push(name, args, records, { onResult }, options.boundBytes);
      };
      if (options.after === undefined) send();
      else void options.after.then(send);
      return () => {
        isOver = true;
        giveUp?.();
        endNote?.();
      };
    });
  }

  /** See `recoverQueue`. */
  recover(owner: object, options: RecoveryOptions): Promise<RecoveryResult> {
    return this.wait(owner, "recoverQueue", options, ({ resolve, reject }) => {
      let isOpen = true;
      askForRecovery(this.#group, options.copies, () => isOpen).then((result) => result && resolve(result), reject);
      return () => {
        isOpen = false;
      };
    });
  }

  /**
   * Gives a call its timeout and signal.
   *
   * @param start - begins the call, and returns the function that ends it. `restart` begins the timeout again, and
   *   `explain` gives the cause for its error
   */
  wait<Value>(
    owner: object,
    op: string,
    options: QueueCallOptions,
    start: (wait: Wait<Value>, restart: () => void, explain: (cause: string) => void) => () => void,
  ): Promise<Value> {
    const group = this.#group;
    const waitMs = waitMsOf(options);
    return abortable(options.signal, (wait) => {
      let cancelTimeout: (() => void) | undefined;
      let cause: string | undefined;
      const restart = (): void => {
        cancelTimeout?.();
        cancelTimeout = afterElapsed(group.schedule, waitMs, () => {
          const what = `${op} on ${titleOf(group.queue)} timed out after ${waitMs} ms`;
          wait.reject(new HearsayError("timeout", `${what}: ${cause ?? this.explain()}`));
        });
      };
      const stop = start(wait, restart, (text) => {
        cause = text;
      });
      restart();
      this.#calls.set(wait.reject, owner);
      return () => {
        cancelTimeout!();
        stop();
        this.#calls.delete(wait.reject);
        this.#notifySoon();
      };
    });
  }
}
