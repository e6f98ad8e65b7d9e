/**
 * All commands reach the leader through a lane. It sends them in order, one batch at a time, and retries until a leader
 * answers.
 */

import { BusySet } from "../../../protocol/core/collections/busy-map.ts";
import { LateCalls } from "../../engine/late-calls.ts";
import type { Group } from "../group/group.ts";
import { leadOf } from "../group/members.ts";
import type { QueueRecord } from "../model/records.ts";
import { itemBytes, pack, unpack } from "../protocol/batch.ts";
import type { Command, CommandName, CommandResult, LaneName } from "../protocol/commands.ts";
import { lanes } from "../protocol/commands.ts";
import type { Answer, Reply } from "../protocol/messages.ts";

/** A batch of changes may exceed a page while it has fewer commands than this, which take little time to run. */
const largeBatchMax = 64;

/** Gets the outcome of one command. */
export interface Caller {
  /** @param isResent - whether an earlier leader may have run it too */
  onResult(result: CommandResult, isResent: boolean): void;
  /**
   * If defined, this is called after a failed request, and the command is not resent. `isInDoubt` says whether a leader
   * may have run the command.
   */
  onFailure?(isInDoubt: boolean): void;
  /** Called instead of `onResult` if the queue is closed first. */
  onEnd?(): void;
  /** Asked before each resend for the records that are still wanted. With none, the command is given up. */
  recordsToResend?(isInDoubt: boolean): readonly QueueRecord[];
}

/** What a lane needs of its client. */
export interface LaneOwner {
  /** Numbers a command. */
  nextNumber(): number;
  /** A request was sent, or has been answered. */
  countUnanswered(change: 1 | -1): void;
  /** Called after each request with the reason for the leader's refusal, or with undefined if there is none. */
  onReason(reason: string | undefined): void;
}

interface Pending {
  command: Command;
  readonly bytes: number;
  readonly caller: Caller;
  /** When the first try with an unknown outcome was sent, by `schedule.now`. */
  inDoubtSince?: number;
}

/**
 * Whether a command carries a page of jobs. Its sender has fitted the jobs to the limit, which leaves space for the
 * rest of a message.
 */
const carriesPages = (name: CommandName): boolean => lanes[name] === "add" || name === "import";

/** Numbers the commands of one lane, and sends them to the leader in batches. */
export class Lane {
  readonly #group: Group;
  readonly #name: LaneName;
  readonly #owner: LaneOwner;
  readonly #pending = new BusySet<Pending>();
  #isSending = false;

  constructor(group: Group, name: LaneName, owner: LaneOwner) {
    this.#group = group;
    this.#name = name;
    this.#owner = owner;
  }

  /**
   * @param argsBytes - an upper bound for the JSON of `args`, which saves encoding them twice
   * @returns a function that gives the command up
   */
  push(
    name: CommandName,
    args: object,
    records: readonly QueueRecord[] | undefined,
    caller: Caller,
    argsBytes?: number,
  ): () => void {
    const { jobMaxBytes, pageBytes, changes } = this.#group;
    const boundBytes = argsBytes === undefined ? Number.POSITIVE_INFINITY : argsBytes + itemBytes(undefined, records);
    // `argsBytes` is only an upper bound. A command that seems too large by it is measured exactly before it is
    // refused.
    const bytes = Math.min(
      boundBytes <= pageBytes ? boundBytes : itemBytes(args, records),
      carriesPages(name) ? pageBytes : Number.POSITIVE_INFINITY,
    );
    const pending = { command: { name, number: this.#owner.nextNumber(), args, records }, bytes, caller };
    if (changes.isEnded) caller.onEnd?.();
    else if (bytes <= jobMaxBytes) this.#pending.add(pending);
    else
      caller.onResult(
        { refusal: "too-large", reason: `the call has ${bytes} bytes, and the limit is ${jobMaxBytes}` },
        false,
      );
    if (!this.#isSending) void this.#sendAll();
    return () => this.#pending.delete(pending);
  }

  /** Gives up all commands when the queue is closed. */
  end(): void {
    for (const { caller } of this.#pending) caller.onEnd?.();
    this.#pending.clear();
  }

  async #sendAll(): Promise<void> {
    const group = this.#group;
    const lateCalls = LateCalls.of(group.hooks);
    this.#isSending = true;
    group.schedule.slices.markActive();
    // Waiting for a microtask lets a caller's loop add more commands to the first batch.
    await undefined;
    let tried: { readonly leader: string | undefined; readonly afterFailures: number } | undefined;
    for (let failures = 0; this.#pending.size > 0;) {
      const { leader } = group;
      // A new leader may refuse a call until it has heard of the caller. So the backoff starts anew with each leader,
      // however long the lane has waited for one.
      if (failures === 0 || leadOf(leader) !== tried?.leader)
        tried = { leader: leadOf(leader), afterFailures: failures };
      const batch = this.#nextBatch(failures > 0);
      if (batch.length === 0) break;
      const [commands, records] = pack(batch.map(({ command }) => command));
      const sentAt = group.schedule.now;
      const { inDoubtSince } = batch[0]!;
      this.#owner.countUnanswered(1);
      lateCalls.begin(this);
      const reply: Reply<"commands"> | undefined = await group.call(leader, {
        op: "commands",
        lane: this.#name,
        member: group.self,
        commands,
        records,
        resentForMs: inDoubtSince === undefined ? undefined : Math.ceil(sentAt - inDoubtSince),
      });
      if (reply !== undefined) this.#owner.countUnanswered(-1);
      if (reply?.ok) lateCalls.end(this);
      this.#owner.onReason(reply?.ok ? undefined : reply?.reason);
      if (reply?.ok) this.#take(batch, reply);
      else this.#fail(batch, reply === undefined || reply.isApplied === true, sentAt);
      if (reply?.ok) failures = 0;
      // A batch of at most two commands, a result and a claim, comes from a worker that runs one job at a time. It has
      // nothing to batch, so the lane skips the wait below. A reply from another process or thread needs a turn of the
      // event loop anyway.
      const isRemote = leader?.name !== group.self || leader.replica.hasFile;
      if (reply?.ok && this.#pending.size === 0 && batch.length <= 2 && isRemote) break;
      // During the next turn, the callers that have just been resumed fill the next batch.
      await (reply?.ok ? group.schedule.runner.nextTurn() : group.backOff(leader, failures++ - tried!.afterFailures));
    }
    lateCalls.end(this);
    this.#isSending = false;
  }

  #nextBatch(isResend: boolean): Pending[] {
    const { jobMaxBytes, pageBytes } = this.#group;
    const batch: Pending[] = [];
    let bytes = 0;
    for (const pending of this.#pending) {
      const records = isResend ? pending.caller.recordsToResend?.(pending.command.isResent === true) : undefined;
      if (records !== undefined) pending.command = { ...pending.command, records };
      if (records?.length === 0 && this.#pending.delete(pending)) continue;
      bytes += pending.bytes;
      // Large values would otherwise get a sync for every two of them.
      const maxBytes = this.#name === "change" && batch.length < largeBatchMax ? jobMaxBytes : pageBytes;
      if (bytes > maxBytes && batch.length > 0) break;
      batch.push(pending);
    }
    return batch;
  }

  #take(batch: readonly Pending[], { results, records }: Answer<"commands">): void {
    for (const [index, result] of unpack<CommandResult>(results, records).entries()) {
      const pending = batch[index]!;
      if (this.#pending.delete(pending)) pending.caller.onResult(result, pending.command.isResent === true);
    }
  }

  #fail(batch: readonly Pending[], isInDoubt: boolean, sentAt: number): void {
    if (isInDoubt)
      for (const pending of batch) {
        pending.command = { ...pending.command, isResent: true };
        pending.inDoubtSince ??= sentAt;
      }
    for (const pending of [...this.#pending]) {
      if (pending.caller.onFailure === undefined) continue;
      this.#pending.delete(pending);
      pending.caller.onFailure(pending.command.isResent === true);
    }
  }
}
