/**
 * Answers the requests for one store at one replica. Writes go through the log. Reads, renewals and the polls of
 * callers that wait for a held lock don't.
 *
 * Specification: docs/internals/protocol/stores.md.
 */
import type { ContextOf, Proposal, Server, Service, Summary } from "../../deployment/service.ts";
import { type Batch, encodeResults, readBatch, replyLimitsOf } from "../../queue/machine/batches.ts";
import { gapOf } from "../../queue/model/missing-jobs.ts";
import { isStore, titleOf } from "../../queue/model/store-name.ts";
import type { ArgsOf, CommandResult, Handlers, ResultOf } from "../../queue/protocol/commands.ts";
import { encodeMessage, type Refusal } from "../../queue/protocol/messages.ts";
import { decodeChange, type KeyChange, type KeyOutcome, type LeaseChange, proposalOf } from "../machine/changes.ts";
import { KeyMachine } from "../machine/key-machine.ts";
import { hasExpired, type KeyRow } from "../machine/tables.ts";
import { Leases } from "./leases.ts";
import { Lines } from "./lines.ts";
import { activityOf, Exports, keyReads, listLocks, statusOf } from "./reads.ts";

/** Expired keys are deleted this long after the first of them, so that one entry deletes many. */
const sweepDelayMs = 250;

type Reply = (bytes: Uint8Array) => void;
type Command = Batch["commands"][number];

function refusalOf(reason: string | undefined): Uint8Array {
  const refusal: Refusal = { ok: false, reason };
  return encodeMessage(refusal);
}

const isTake = ({ name }: Command): boolean => name === "takeLock";
const isAboutLock = ({ name }: Command): boolean => name === "takeLock" || name === "releaseLock";
const lockArgsOf = ({ args }: Command): ArgsOf<"takeLock"> => args as ArgsOf<"takeLock">;

/** The queues to which some commands add jobs. */
function queuesOf(commands: readonly Command[]): string[] {
  const all = commands.flatMap(({ name, args }) => (name === "transact" ? (args as ArgsOf<"transact">).queues : []));
  return all.length < 2 ? all : [...new Set(all)];
}

class KeyServer implements Server {
  readonly #machine: KeyMachine;
  readonly #context: ContextOf<KeyMachine>;
  readonly #leases: Leases;
  readonly #lines: Lines;
  readonly #exports: Exports;
  readonly #startedAt: number;
  /** The time of the last entry that this server has seen applied. No later entry has an earlier time. */
  #committedAt = Number.NEGATIVE_INFINITY;
  /** The timer for the key that expires `at` this time. While its upkeep is open, `at` is in the past. */
  #sweep: { readonly at: number; cancel(): void } | undefined;

  constructor(machine: KeyMachine, context: ContextOf<KeyMachine>) {
    this.#machine = machine;
    this.#context = context;
    this.#startedAt = context.now;
    this.#lines = new Lines(context);
    this.#exports = new Exports(machine, context);
    this.#leases = new Leases(machine, context, {
      keepUp: (leases, done) => this.#keepUp(leases, done),
      onFree: (name) => this.#wakeIfFree(name),
    });
    if (!context.isLeader) return;
    this.#leases.start();
    this.#planSweep();
  }

  respond(request: Uint8Array, _from: string, reply: Reply): void {
    const batch = decodeChange(request);
    if (batch?.op !== "commands" || !Array.isArray(batch.commands)) reply(refusalOf(undefined));
    else if (batch.lane === "status") reply(encodeResults(this.#run(batch, this.#statusReads())));
    else if (!this.#context.isLeader) reply(refusalOf(undefined));
    else if (batch.lane !== "read") this.#change(batch, request, reply);
    else if (!this.#refuseForCopies(reply)) this.#context.read(() => this.#read(batch, reply, true));
  }

  changed(): void {
    if (!this.#context.isLeader) return;
    this.#leases.endThoseOfExited();
    this.#planSweep();
  }

  summary(): Summary {
    return { status: statusOf(this.#machine, this.#context) };
  }

  end(): void {
    this.#exports.end();
  }

  #run(batch: Batch, handlers: Parameters<typeof readBatch>[1]): CommandResult[] {
    const read = (): CommandResult[] => readBatch(batch, handlers, replyLimitsOf(this.#context.maxPayloadBytes));
    return batch.commands.length > 1 ? this.#machine.tables.together(read) : read();
  }

  #statusReads(): Handlers<"status" | "activity" | "exportKeys"> {
    const context = this.#context;
    return {
      status: ({ withGap }) => ({
        value: {
          status: statusOf(this.#machine, context),
          now: context.now,
          gap: withGap ? gapOf(context) : undefined,
        },
      }),
      activity: () => ({ value: activityOf(context, this.#startedAt) }),
      exportKeys: (args) => this.#exports.page(args, replyLimitsOf(context.maxPayloadBytes).pageBytes),
    };
  }

  /**
   * A key counts as gone only if an entry with a later time has committed. Otherwise the next leader, whose clock may be
   * behind, could bring it back, and so could a write that is on its way. So a read that meets a key which has expired
   * since the last entry lets another entry commit, and then runs again.
   *
   * @param isFirstTry - afterwards the last entry is from within the call, so its time is as good as the present
   */
  #read(batch: Batch, reply: Reply, isFirstTry: boolean): void {
    const context = this.#context;
    const now = Math.floor(context.now);
    let needsEntry = false;
    const isGone = (row: KeyRow): boolean => {
      if (hasExpired(row, this.#committedAt)) return true;
      needsEntry ||= isFirstTry && hasExpired(row, now);
      return false;
    };
    const { pageBytes } = replyLimitsOf(context.maxPayloadBytes);
    const { getKey, listKeys } = keyReads(this.#machine, context, { now, pageBytes, isGone });
    const results = this.#run(batch, {
      getKey,
      listKeys,
      listLocks: (args) =>
        listLocks(this.#machine, context, { leases: this.#leases, lines: this.#lines, pageBytes }, args),
      exportKeys: (args) => this.#exports.page(args, pageBytes),
      renewLock: ({ name, token }) => {
        const isHeld = this.#leases.renew(name, token);
        needsEntry ||= isHeld === undefined;
        return { value: isHeld };
      },
    });
    if (!needsEntry) {
      reply(encodeResults(results));
      return;
    }
    this.#leases.flush();
    this.#keepUp([], (isApplied) => {
      if (isApplied) context.read(() => this.#read(batch, reply, false));
      else reply(refusalOf(undefined));
    });
  }

  #change(batch: Batch, request: Uint8Array, reply: Reply): void {
    const context = this.#context;
    for (const command of batch.commands.filter(isTake)) {
      const { name, exited, directory } = lockArgsOf(command);
      if (exited !== undefined && this.#leases.silentHolderOf(name, directory) === exited)
        this.#leases.endThoseOf(exited, directory);
    }
    if (this.#refuseForCopies(reply)) return;
    // A queue may be about to be created or imported. Until then the whole batch waits, which keeps its order.
    const [wait] = queuesOf(batch.commands).flatMap((name) => {
      if (context.copiesOf(name) === undefined) return `no data directory stores ${titleOf(name)}`;
      const reason = context.whyClosed(name);
      return reason === undefined ? [] : `it needs ${titleOf(name)}, but ${reason}`;
    });
    if (wait !== undefined) reply(refusalOf(wait));
    else if (this.#isOnlyWaiting(batch)) context.read(() => this.#poll(batch, request, reply));
    else this.#propose(batch, request, reply);
  }

  /**
   * A shortage can last long, and a change that waited here would take effect after its caller has given up. Reads wait
   * too, or a new machine that has yet to meet the others would answer as if the store were empty.
   *
   * @returns whether it has replied
   */
  #refuseForCopies(reply: Reply): boolean {
    if (this.#context.missingCopies === 0) return false;
    const { copies, missingCopies } = this.#context.replication();
    reply(refusalOf(`it needs ${copies} copies, and lacks ${missingCopies}`));
    return true;
  }

  /** Tells callers that their locks are held, unless one has become free while the read was being confirmed. */
  #poll(batch: Batch, request: Uint8Array, reply: Reply): void {
    if (!this.#isOnlyWaiting(batch)) this.#propose(batch, request, reply);
    else reply(encodeResults(this.#afterLockResults(batch, this.#run(batch, { takeLock: () => ({ value: {} }) }))));
  }

  /** Whether a batch only asks for locks that it can't get now. */
  #isOnlyWaiting({ commands }: Batch): boolean {
    return commands.every((command) => {
      if (!isTake(command)) return false;
      const { name, claim } = lockArgsOf(command);
      const holder = this.#leases.holderOf(name);
      return holder === undefined ? this.#lines.isBehind(name, claim) : holder.claim !== claim;
    });
  }

  #propose(batch: Batch, request: Uint8Array, reply: Reply): void {
    const behind: number[] = [];
    for (const command of batch.commands) {
      if (!isAboutLock(command)) continue;
      const { name, claim } = lockArgsOf(command);
      if (!isTake(command)) this.#lines.leave(name, claim);
      // A checkpoint that follows this entry must count from now, as the caller does.
      else if (this.#leases.holderOf(name)?.claim === claim) this.#leases.granted(name);
      else if (this.#lines.isBehind(name, claim)) behind.push(command.number);
    }
    this.#leases.flush();
    const shortages = this.#shortagesOf(batch);
    const isAsSent = behind.length + shortages.length === 0;
    const proposal = isAsSent ? { bytes: request, change: batch } : proposalOf({ ...batch, behind, shortages });
    this.#send(proposal, (outcome) => {
      const results =
        outcome instanceof Error
          ? batch.commands.map((): CommandResult => ({ refusal: "failed", reason: outcome.message }))
          : this.#afterLockResults(batch, outcome.results);
      for (const name of new Set(batch.commands.filter(isAboutLock).map((one) => lockArgsOf(one).name)))
        this.#wakeIfFree(name);
      const queues = queuesOf(batch.commands.filter((_, at) => results[at]?.value));
      this.#context.whenCopied(() => reply(encodeResults(results)), queues);
    });
  }

  /** A shortage can last long, and must not hold up the sender's other calls. So only its transactions are refused. */
  #shortagesOf({ commands }: Batch): [queue: string, reason: string][] {
    return queuesOf(commands).flatMap((name): [string, string][] => {
      const found = this.#context.copiesOf(name);
      if (typeof found !== "object" || found.missingCopies === 0) return [];
      return [[name, `${titleOf(name)} needs ${found.copies} copies, and lacks ${found.missingCopies}`]];
    });
  }

  /** Updates leases and lines. @returns the results, with what only the server knows of a refused lock */
  #afterLockResults({ commands, member }: Batch, results: readonly CommandResult[]): CommandResult[] {
    return (results as ResultOf<"takeLock">[]).map((result, at) => {
      const command = commands[at]!;
      if (!isAboutLock(command)) return result;
      const { name, claim, waits, callers, directory } = lockArgsOf(command);
      const isRefused = result.value !== undefined && result.value.token === undefined;
      if (isRefused && waits) this.#lines.enter(name, claim, member, callers);
      else this.#lines.leave(name, claim);
      if (result.value?.token !== undefined) this.#leases.granted(name);
      if (!isRefused) return result;
      this.#leases.noteRefusal(name);
      return { value: { silentHolder: this.#leases.silentHolderOf(name, directory) } };
    });
  }

  #wakeIfFree(name: string): void {
    if (this.#leases.holderOf(name) === undefined) this.#lines.wakeFirst(name);
  }

  #keepUp(leases: readonly LeaseChange[], done: (isApplied: boolean) => void): void {
    this.#send(proposalOf({ op: "upkeep", leases }), (outcome) => done(!(outcome instanceof Error)));
  }

  #send(proposal: Proposal<KeyChange>, done: (outcome: KeyOutcome | Error) => void): void {
    this.#context.propose(proposal, (outcome) => {
      if (!(outcome instanceof Error)) {
        this.#committedAt = outcome.now;
        if (outcome.firstExpiry < (this.#sweep?.at ?? Number.POSITIVE_INFINITY)) this.#planSweep();
        this.#context.summaryChanged();
      }
      done(outcome);
    });
  }

  /** Sets the timer for the next key that expires, if there is one. At most one such upkeep is open at a time. */
  #planSweep(minDelayMs = 0): void {
    const context = this.#context;
    if (this.#sweep?.at === Number.NEGATIVE_INFINITY) return;
    this.#sweep?.cancel();
    this.#sweep = undefined;
    const at = this.#machine.tables.nextExpiry(context.resource.id);
    if (at === Number.POSITIVE_INFINITY) return;
    const cancel = context.after(Math.max(minDelayMs, at + sweepDelayMs - context.now), () => {
      this.#sweep = undefined;
      // The key may have been deleted, or written with another TTL.
      if (this.#machine.tables.nextExpiry(context.resource.id) > context.now) return this.#planSweep();
      this.#sweep = { at: Number.NEGATIVE_INFINITY, cancel };
      this.#keepUp([], (isApplied) => {
        this.#sweep = undefined;
        this.#planSweep(isApplied ? 0 : sweepDelayMs);
      });
    });
    this.#sweep = { at, cancel };
  }
}

/** Stores of keys and locks. */
export const keyService: Service<KeyMachine> = {
  owns: isStore,
  createMachine: (sql) => new KeyMachine(sql),
  createServer: (machine, context) => new KeyServer(machine, context),
};
