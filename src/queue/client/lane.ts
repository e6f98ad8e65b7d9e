/** Sends commands to the leader in order, one batch at a time, and repeats each until a leader answers it. */

import type { Group } from "../group/group.js";
import { isOutdated, whyOutdated } from "../group/members.js";
import type { QueueRecord } from "../model/records.js";
import { itemBytes, pack, unpack } from "../protocol/batch.js";
import type { Command, CommandName, CommandResult, LaneName } from "../protocol/commands.js";
import type { Reply } from "../protocol/messages.js";

/** Who waits for a command. */
export interface Caller {
  onResult(result: CommandResult): void;
  /** If it has this, the command is given up after a failed request. `isInDoubt`: a leader may have run it. */
  onFailure?(isInDoubt: boolean): void;
  /** The queue has been closed. */
  onEnd?(): void;
}

interface Pending {
  command: Command;
  readonly bytes: number;
  readonly caller: Caller;
}

/** One lane of one process. */
export class Lane {
  readonly #group: Group;
  readonly #name: LaneName;
  readonly #onReply: (reply: Reply | undefined) => void;
  readonly #pending = new Set<Pending>();
  #lastNumber = 0;
  #isSending = false;

  constructor(group: Group, name: LaneName, onReply: (reply: Reply | undefined) => void) {
    this.#group = group;
    this.#name = name;
    this.#onReply = onReply;
  }

  /** @returns a function that gives the command up */
  push(name: CommandName, args: object, records: readonly QueueRecord[] | undefined, caller: Caller): () => void {
    const bytes = itemBytes(args, records);
    const pending = { command: { name, number: ++this.#lastNumber, args, records }, bytes, caller };
    const { jobMaxBytes } = this.#group;
    if (this.#group.changes.isEnded) caller.onEnd?.();
    else if (bytes > jobMaxBytes)
      caller.onResult({ refusal: "too-large", reason: `the call has ${bytes} bytes, and the limit is ${jobMaxBytes}` });
    else this.#pending.add(pending);
    if (!this.#isSending) void this.#sendAll();
    return () => this.#pending.delete(pending);
  }

  /** Gives up all commands, at the end of the queue. */
  end(): void {
    for (const { caller } of this.#pending) caller.onEnd?.();
    this.#pending.clear();
  }

  async #sendAll(): Promise<void> {
    const group = this.#group;
    this.#isSending = true;
    // The caller's loop may push more.
    await undefined;
    for (let failures = 0; this.#pending.size > 0; ) {
      const { leader } = group;
      const batch = this.#nextBatch();
      if (leader !== undefined && isOutdated(leader)) {
        for (const pending of batch) this.#settle(pending, { refusal: "failed", reason: whyOutdated(leader) });
        continue;
      }
      const [commands, records] = pack(batch.map(({ command }) => command));
      const reply = await group.call(leader, {
        op: "commands",
        lane: this.#name,
        member: group.self,
        commands,
        records,
      });
      this.#onReply(reply);
      if (reply?.ok) this.#take(batch, reply);
      else this.#fail(batch, reply === undefined || reply.isApplied === true);
      if (reply?.ok) failures = 0;
      // In that turn, the callers that have just been resumed fill the next batch.
      await (reply?.ok ? group.schedule.runner.nextTurn() : group.backOff(leader, failures++));
    }
    this.#isSending = false;
  }

  #nextBatch(): Pending[] {
    const batch: Pending[] = [];
    let bytes = 0;
    for (const pending of this.#pending) {
      bytes += pending.bytes;
      if (bytes > this.#group.pageBytes && batch.length > 0) break;
      batch.push(pending);
    }
    return batch;
  }

  #take(batch: readonly Pending[], { results = [], records }: Reply): void {
    for (const [index, result] of unpack<CommandResult>(results, records).entries())
      this.#settle(batch[index]!, result);
    // The leader has run this one too, but its result did not fit into the reply.
    const cut = batch[results.length];
    if (cut !== undefined) cut.command = { ...cut.command, isResent: true };
  }

  #fail(batch: readonly Pending[], isInDoubt: boolean): void {
    if (isInDoubt) for (const pending of batch) pending.command = { ...pending.command, isResent: true };
    for (const pending of [...this.#pending]) {
      if (pending.caller.onFailure === undefined) continue;
      this.#pending.delete(pending);
      pending.caller.onFailure(pending.command.isResent === true);
    }
  }

  #settle(pending: Pending, result: CommandResult): void {
    if (this.#pending.delete(pending)) pending.caller.onResult(result);
  }
}
