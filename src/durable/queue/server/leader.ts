/**
 * What the server of a queue does only while its replica leads: it proposes the changes, passes their outcomes to
 * workers, listeners and waiting callers, and lets an entry follow whenever something has become due.
 */
import { type Batch, encodeResults, readBatch } from "../machine/batches.ts";
import { isAddingBulk } from "../machine/bulks.ts";
import { type Encoded, type Head, type JobOutcome, proposalOf } from "../machine/changes.ts";
import { lists } from "../machine/job.ts";
import { nextWorkAt } from "../machine/job-machine.ts";
import type { ArgsOf, CommandName, CommandResult, Handlers } from "../protocol/commands.ts";
import { encodeMessage, type Refusal } from "../protocol/messages.ts";
import { Crons } from "./crons.ts";
import type { Host, Proposing } from "./host.ts";
import { Listeners } from "./listeners.ts";
import { addToTotals, type Totals } from "./status.ts";
import { Watches } from "./watches.ts";
import { Workers } from "./workers.ts";

/** After a change of the leader's own has failed, the next one waits this long. */
const faultPauseMs = 1_000;
/** Runtimes can't time a longer delay. */
const timerMaxMs = 2 ** 30;
/** A read waits for at most this many changes that make due jobs waiting. A million may become due at once. */
const catchUpsMax = 8;

const remedies = {
  completed: "keep fewer (keepResultMs, keepCompleted, or removeOnComplete in BullMQ)",
  failed: "fix what makes them fail, keep fewer (keepFailed, or removeOnFail in BullMQ)",
} as const;

/** Takes the bytes of a reply. */
export type Reply = (bytes: Uint8Array) => void;

/** The reply to a request that has had no effect. */
export function refusalOf(reason?: string): Uint8Array {
  const refusal: Refusal = { ok: false, reason };
  return encodeMessage(refusal);
}

/** Whether losing a command in a power failure would only make a job run again. */
function isLazy({ name, args }: Batch["commands"][number]): boolean {
  if (name === "finish") return (args as ArgsOf<"finish">).destination.to === "completed";
  return name === "claim" || name === "renew" || name === "reclaim";
}

/** Whether a command brings jobs that were confirmed elsewhere. Their last copy may be about to end, so it waits for no others. */
function isRescue({ name, args }: Batch["commands"][number]): boolean {
  return name === "import" && (args as ArgsOf<"import">).isRestore === true;
}

/** The part of a server that needs the lead. */
export class Leader {
  readonly workers: Workers;
  readonly listeners: Listeners;
  readonly watches: Watches;
  readonly #host: Host;
  readonly #totals: Totals;
  readonly #crons: Crons;
  /** The numbers of the last change that was proposed, that was applied, and that every read waits for. */
  #proposed = 0;
  #applied = 0;
  #awaited = 0;
  /** By sender, the number of its last change, until that is applied. */
  readonly #lastOf = new Map<string, number>();
  /** By the number of an open change, the reads that wait for it. */
  readonly #waitsOf = new Map<number, (() => void)[]>();
  /** The requests that wait until a bulk has been added. */
  #held: (() => void)[] = [];
  #isKeepingUp = false;
  #timer: { readonly ringsAt: number; cancel(): void } | undefined;
  readonly #warned = new Set<string>();

  constructor(host: Host, totals: Totals) {
    this.#host = host;
    this.#totals = totals;
    this.workers = new Workers(host);
    this.listeners = new Listeners(host);
    this.watches = new Watches(host);
    this.#crons = new Crons(host);
  }

  propose(head: Head, { encoded, isLazy, sender, done }: Proposing = {}, facts = this.#takeFacts()): void {
    const { context, queue } = this.#host;
    const number = ++this.#proposed;
    if (sender === undefined) this.#awaited = number;
    else this.#lastOf.set(sender, number);
    // Say that the job 1 of a group has ended, and 2 has started. If a power failure undid that, 1 would run again after 2.
    const mayBeLost = isLazy && (queue.state.groups === 0 || head.op === "upkeep");
    const proposal = proposalOf({ ...head, ...facts, maxPayloadBytes: context.maxPayloadBytes }, encoded, mayBeLost);
    context.propose(proposal, (outcome) => {
      this.#applied = number;
      if (sender !== undefined && this.#lastOf.get(sender) === number) this.#lastOf.delete(sender);
      done?.(outcome);
      if (outcome instanceof Error) {
        this.workers.forgetList();
        this.listeners.forgetIsListened();
      } else this.take(outcome);
      const waits = this.#waitsOf.get(number);
      this.#waitsOf.delete(number);
      for (const code of waits ?? []) code();
      this.#host.review();
    });
  }

  /** Does all that is due. */
  review(): void {
    this.workers.review();
    this.listeners.review();
    if (this.#held.length > 0 && !isAddingBulk(this.#host.queue.state)) for (const code of this.#held.splice(0)) code();
    this.keepUp();
  }

  /** Proposes a change if the queue needs one, and otherwise sets the timer. At most one such change is open. */
  keepUp(): void {
    if (this.#isKeepingUp) return;
    const { context, queue, now } = this.#host;
    const at = nextWorkAt(queue);
    const plans = this.#crons.takePlans();
    const facts = this.#takeFacts();
    if (at > now && (plans ?? facts.workers ?? facts.isListened) === undefined) {
      this.#wakeAt(at, now);
      return;
    }
    const resume = (): void => {
      this.#isKeepingUp = false;
      this.#host.review();
    };
    const done = (outcome: JobOutcome | Error): void => {
      if (outcome instanceof Error) context.after(faultPauseMs, resume);
      else resume();
    };
    this.#isKeepingUp = true;
    this.propose({ op: "upkeep", ...plans }, { isLazy: true, done }, facts);
  }

  /** Answers a batch of reads, once the queue shows its sender's earlier changes, and all that is due. */
  read(
    batch: Batch,
    handlers: Partial<Handlers<CommandName>>,
    reply: Reply,
    arrivedAt = this.#host.now,
    tries = 0,
  ): void {
    const host = this.#host;
    // A new machine that has yet to meet the others would answer as if the queue were empty. Replicas in memory continue
    // from whatever they have anyway.
    if (
      batch.lane !== "work" &&
      host.context.missingCopies > 0 &&
      host.context.replication().replicas[0]?.hasFile !== false
    ) {
      reply(this.#shortage(false));
      return;
    }
    this.keepUp();
    this.#whenApplied(Math.max(this.#awaited, this.#lastOf.get(batch.member) ?? 0), () =>
      host.context.read(() => {
        const { queue } = host;
        const isBehind = queue.firstTime(lists.delayed) <= arrivedAt || queue.state.unplanned.length > 0;
        const again = (): void => this.read(batch, handlers, reply, arrivedAt, tries + 1);
        if (isAddingBulk(queue.state)) this.#held.push(again);
        else if (isBehind && tries < catchUpsMax) again();
        else reply(encodeResults(readBatch(batch, handlers, host.limits)));
      }),
    );
  }

  /** Answers a batch of the lanes `add` and `change`. */
  change(encoded: Encoded<Batch>, reply: Reply): void {
    const { context, queue } = this.#host;
    const again = (): void => this.change(encoded, reply);
    const lacksCopies = context.missingCopies > 0;
    if (isAddingBulk(queue.state)) this.#held.push(again);
    else if (lacksCopies && !encoded.message.commands.every(isRescue)) {
      // A shortage can last long, and a change that waited here would take effect after its caller has given up.
      const isApplied = queue.state.bulks.some(
        ({ member, phase }) => member === encoded.message.member && phase === "added",
      );
      reply(this.#shortage(isApplied));
    } else
      this.#run(encoded, false, (results, participants) => {
        if (results.length === 0 && encoded.message.commands.length > 0) this.#held.push(again);
        else if (lacksCopies) reply(encodeResults(results));
        else context.whenCopied(() => reply(encodeResults(results)), participants);
      });
  }

  /** Answers a batch of the lane `work`. */
  work(encoded: Encoded<Batch>, reply: Reply, isConfirmed = false): void {
    const host = this.#host;
    const { message: batch } = encoded;
    const handlers = this.workers.idleHandlersFor(batch, this.#applied === this.#proposed);
    if (handlers === undefined)
      this.#run(encoded, batch.commands.every(isLazy), (results) => reply(encodeResults(results)));
    // A claim that finds no job promises nothing, but a renewal must not succeed at a leader that has been replaced.
    else if (!isConfirmed && batch.commands.some(({ name }) => name === "renew"))
      host.context.read(() => this.work(encoded, reply, true));
    else {
      const results = readBatch(batch, handlers, host.limits);
      this.workers.answered(batch, results);
      reply(encodeResults(results));
    }
  }

  #run(
    encoded: Encoded<Batch>,
    isLazy: boolean,
    onResults: (results: readonly CommandResult[], participants?: readonly string[]) => void,
  ): void {
    const { message: batch } = encoded;
    const facts = batch.lane === "add" ? {} : { ...this.workers.factsFor(batch), crons: this.#crons.startsFor(batch) };
    const done = (outcome: JobOutcome | Error): void => {
      if (outcome instanceof Error) {
        onResults(batch.commands.map(() => ({ refusal: "failed", reason: outcome.message })));
        return;
      }
      if (batch.lane === "work") this.workers.answered(batch, outcome.results, outcome);
      // The next call of the sender must find the run that follows one which this batch has taken.
      if (this.#host.queue.state.unplanned.length > 0) this.keepUp();
      onResults(outcome.results, outcome.participants);
    };
    this.propose({ op: "commands", ...facts }, { encoded, isLazy, sender: batch.member, done });
  }

  #shortage(isApplied: boolean): Uint8Array {
    const { copies, missingCopies } = this.#host.context.replication();
    const refusal: Refusal = { ok: false, reason: `it needs ${copies} copies, and lacks ${missingCopies}`, isApplied };
    return encodeMessage(refusal);
  }

  #takeFacts(): { workers: ReturnType<Workers["takeList"]>; isListened: boolean | undefined } {
    return { workers: this.workers.takeList(), isListened: this.listeners.takeIsListened() };
  }

  #whenApplied(number: number, code: () => void): void {
    if (number <= this.#applied) code();
    else this.#waitsOf.set(number, [...(this.#waitsOf.get(number) ?? []), code]);
  }

  /** Passes on what a change has done. */
  take(outcome: JobOutcome): void {
    const { context } = this.#host;
    addToTotals(this.#totals, outcome);
    this.workers.applied(outcome);
    this.watches.applied(outcome.endings);
    if (outcome.evictedCompleted > 0) this.#warnOfEviction("completed");
    if (outcome.evictedFailed > 0) this.#warnOfEviction("failed");
    // Only the application's own thread can emit the event, and knows whether anything listens to it.
    for (let at = 0; at < outcome.crashes.length; at += 32) {
      const request = { op: "crashes", crashes: outcome.crashes.slice(at, at + 32) };
      context.call(context.self, encodeMessage(request as object), () => {});
    }
    context.summaryChanged();
  }

  #warnOfEviction(state: keyof typeof remedies): void {
    if (this.#warned.has(state)) return;
    this.#warned.add(state);
    const { context, resource } = this.#host;
    const { maxJobs, maxBytes } = resource.limits;
    const jobs = state === "failed" ? "failed jobs from schedules" : "completed jobs";
    const raise = (maxJobs ?? maxBytes) === undefined ? "give its replicas larger disks" : "raise maxJobs and maxBytes";
    const message = `the queue ${JSON.stringify(resource.name)} is full, so its oldest ${jobs} are deleted: ${remedies[state]}, or ${raise}`;
    context.report("jobs-evicted", message);
  }

  /** An earlier timer stays, since moving it for each job would cost more than waking once in vain. */
  #wakeAt(at: number, now: number): void {
    const isIdle = at === Number.POSITIVE_INFINITY;
    // The deployment's clock can step, and a timer does not follow it. So timers are compared on the monotonic clock.
    const ringsAt = Math.floor(this.#host.context.monotonicMs) + at - now;
    if (!isIdle && this.#timer !== undefined && this.#timer.ringsAt <= ringsAt + 1) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (isIdle) return;
    const cancel = this.#host.context.after(Math.min(at - now, timerMaxMs), () => {
      this.#timer = undefined;
      this.#host.review();
    });
    this.#timer = { ringsAt, cancel };
  }
}
