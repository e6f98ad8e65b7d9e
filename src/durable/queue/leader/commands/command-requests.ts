/** Decides when the leader runs a batch of commands, and when it replies. That depends on the batch's lane. */

import { leaseMs } from "../../consensus/leases.ts";
import { isStore } from "../../model/store-name.ts";
import type { Handover } from "../../placement/handover.ts";
import type { ArgsOf, BulkPage } from "../../protocol/commands.ts";
import {
  type Answer,
  type Refusal,
  type Reply,
  type Request,
  refusal,
  type StreamPosition,
} from "../../protocol/messages.ts";
import type { Replication } from "../../replication/replication.ts";
import { holdMs, type Term } from "../../replication/term.ts";
import type { Scheduler } from "../scheduler.ts";
import type { Executor } from "./executor.ts";

/**
 * How long a reply waits for the replicas that its call does not need. A partition may follow the call at once, and a
 * standby must then have the new pause or settings.
 */
const standbysMs = leaseMs;

type Batch = Request<"commands">;

/** The result of running a batch. */
interface Outcome {
  readonly answer: Answer<"commands">;
  readonly isApplied: boolean;
  readonly hasStartedJob: boolean;
}

const isReclaim = ({ name }: Batch["commands"][number]): boolean => name === "reclaim";

/**
 * Whether a batch only adds jobs that have no key, and so can't be duplicates. A bulk of several pages never qualifies,
 * because its earlier pages may have had keys. Such jobs may start before they are confirmed.
 */
function addsPlainJobs({ lane, commands, records = [] }: Batch): boolean {
  return (
    lane === "add" &&
    commands.every(({ name, args }) => name !== "addBulk" || (args as BulkPage).from === 0) &&
    !records.some((one) => one.type === "job" && (one.key || one.dedupeKey))
  );
}

/**
 * Whether losing this command in a power failure would only make a job run again. Handlers must allow for that anyway,
 * so its reply need not wait for the disk.
 */
function mayBeRepeated({ name, args }: Batch["commands"][number]): boolean {
  if (name === "finish") return (args as ArgsOf<"finish">).destination.to === "completed";
  return name === "claim" || name === "renew" || name === "reclaim";
}

/** Holds each batch until the leader is ready for it, and each reply until the batch's changes are durable. */
export class CommandRequests {
  readonly #term: Term;
  readonly #executor: Executor;
  readonly #replication: Replication;
  readonly #scheduler: Scheduler;
  readonly #handover: Handover;
  /** A store has no jobs, so its commands leave nothing for the scheduler to do. */
  readonly #isStore: boolean;

  constructor(term: Term, executor: Executor, replication: Replication, scheduler: Scheduler, handover: Handover) {
    this.#term = term;
    this.#executor = executor;
    this.#replication = replication;
    this.#scheduler = scheduler;
    this.#handover = handover;
    this.#isStore = isStore(term.group.queue);
  }

  /** @param from - the ID of the sender's peer */
  respond(batch: Batch, from: string): Reply<"commands"> | Promise<Reply<"commands">> {
    // A batch that writes nothing would not notice that another process has taken the file during a stall.
    this.#term.copy.journal?.checkLock();
    if (this.#term.changes.isEnded) return Promise.resolve(refusal);
    if (batch.lane === "status" || batch.lane === "read") return this.#read(batch);
    return batch.lane === "work" ? this.#work(batch, from) : this.#change(batch, from);
  }

  /**
   * Waits until other followers have confirmed a position, for a worker whose own replica is slow. The session proves
   * that the position belongs to this term.
   */
  async confirm({ session, position }: StreamPosition): Promise<Reply<"confirm">> {
    const replication = this.#replication;
    if (!replication.links.some((link) => link.session === session)) return refusal;
    replication.flush(replication.links);
    return (await this.#whileReplicated(() => replication.log.confirmed >= position)) ? { ok: true } : refusal;
  }

  /**
   * The usual read of a store awaits nothing, so that its reply leaves before the leader reviews its state. That of a
   * queue takes its turn, or it would overtake an earlier `add` that has been held.
   */
  #read(batch: Batch): Reply<"commands"> | Promise<Reply<"commands">> {
    const replication = this.#replication;
    // A read of a store may delete an expired key or renew a lock, which only an elected leader may do.
    const mayAnswerAlone = (): boolean => batch.lane === "status" || (replication.isOnlySide && !this.#isStore);
    const mayAnswer = (): boolean => (replication.isReplicated && !replication.hasUnstoredKeys) || mayAnswerAlone();
    const isReady = (): boolean => this.#scheduler.isReconciled && mayAnswer();
    if (this.#isStore && isReady()) return this.#applyRead(batch);
    return this.#hold(isReady).then((isMet) => (isMet && isReady() ? this.#applyRead(batch) : this.#unready));
  }

  #applyRead(batch: Batch): Reply<"commands"> | Promise<Reply<"commands">> {
    const replication = this.#replication;
    const { answer } = this.#run(batch);
    if (batch.lane === "status" || !replication.isReplicated) return answer;
    const mayAnswer = replication.mayAnswer();
    const reply = (isMet: boolean): Reply<"commands"> =>
      isMet && !replication.hasUnstoredKeys ? answer : this.#unready;
    return mayAnswer() ? reply(true) : this.#whileReplicated(mayAnswer).then(reply);
  }

  /** Applies a change once enough replicas can take it, and replies once they have it. */
  async #change(batch: Batch, from: string): Promise<Reply<"commands">> {
    const { group } = this.#term;
    const replication = this.#replication;
    const { state, isOnDisk } = this.#handover;
    // If all replicas are draining and none has a file, new jobs could be lost. Other processes are refused, because
    // they can wait for the next replica. This process's own handlers must be able to finish, so their jobs are
    // accepted, and the drain reports any loss.
    const addsJobs = batch.lane === "add" || batch.commands.some(({ name }) => name === "import");
    if (addsJobs && state !== "staying" && !isOnDisk && from !== group.leader!.id)
      return { ok: false, reason: "all its replicas are shutting down" };
    // The effect of a call on a job depends on whether the job has started, which only the workers may know. So all
    // lanes but `add` wait for their reports.
    const isReconciled = (): boolean => (batch.lane === "add" ? replication : this.#scheduler).isReconciled;
    const isReady = (): boolean => isReconciled() && replication.isElected && replication.missingCopies === 0;
    // A shortage of replicas can last a long time, and a change that waited here would take effect after its caller has
    // given up. So the batch is refused at once.
    const isHopeless = (): boolean =>
      replication.lacksReplicas ||
      replication.links.length + 1 < this.#term.copies ||
      replication.fileError !== undefined;
    if (!isReady() && !((await this.#hold(() => isReady() || isHopeless())) && isReady())) return this.#unready;
    const { forStandbysAt } = replication.log;
    const { answer, isApplied } = this.#run(batch);
    if (!addsPlainJobs(batch)) replication.noteCall();
    const isForStandbys = replication.log.forStandbysAt > forStandbysAt;
    // New jobs start before the commit, so that a job and its start share one write.
    if (!this.#isStore) this.#scheduler.run();
    const follower = batch.mayConfirm ? replication.soleFollower(from) : undefined;
    const awaits = follower && (await replication.commitWith(follower));
    if (awaits !== undefined) return { ...answer, awaits };
    // Replicating a write proves that this leader still leads. A resend, or an `add` of duplicates, may write nothing,
    // and then needs a separate check.
    const isConfirmed =
      (await replication.commit()) && (isApplied || (await this.#whileReplicated(replication.mayAnswer())));
    if (!isConfirmed) return { ...this.#unready, isApplied };
    if (isForStandbys) await this.#tellEveryReplica();
    return answer;
  }

  /**
   * Applies what a worker has done, and replies once that is `recorded`. While replicas are missing, no job starts, and
   * those that run must still be able to finish. So then the copies that exist are enough.
   *
   * The usual batch awaits nothing. Its reply then leaves before the leader reviews its state, and the worker runs the
   * next job in the meantime.
   */
  #work(batch: Batch, from: string): Reply<"commands"> | Promise<Reply<"commands">> {
    const isUsual = this.#scheduler.isReconciled && this.#replication.isReplicated && !batch.commands.some(isReclaim);
    return isUsual ? this.#applyWork(batch, from) : this.#holdWork(batch, from);
  }

  async #holdWork(batch: Batch, from: string): Promise<Reply<"commands">> {
    const replication = this.#replication;
    // Followers that are still catching up will soon make the reply safer, and let a claim succeed.
    const isReady = (): boolean =>
      this.#scheduler.isReconciled && (replication.isReplicated || replication.lacksReplicas);
    if (!isReady() && !(await this.#hold(isReady))) return this.#unready;
    // A partitioned leader misses renewals and results, and its decision that a job has stalled would override them in
    // a merge. So it confirms that it still leads before it expires any lease.
    const expiresLeases = replication.isReplicated && batch.commands.some(isReclaim);
    if (expiresLeases && !(await this.#whileReplicated(replication.mayAnswer()))) return this.#unready;
    return await this.#applyWork(batch, from);
  }

  #applyWork(batch: Batch, from: string): Reply<"commands"> | Promise<Reply<"commands">> {
    const outcome = this.#run(batch);
    // The batch's first command was deferred, so there is no result. The request is refused instead, because after an
    // empty reply the worker would ask again without a pause.
    if (outcome.answer.results.length === 0) return this.#unready;
    if (batch.commands.every(mayBeRepeated) && this.#replication.writeUnsynced()) return outcome.answer;
    return this.#confirmWork(batch, from, outcome);
  }

  async #confirmWork(batch: Batch, from: string, outcome: Outcome): Promise<Reply<"commands">> {
    const replication = this.#replication;
    const { answer, isApplied, hasStartedJob } = outcome;
    const mayConfirm = batch.mayConfirm && isApplied && replication.isReplicated && replication.consensus.needsMajority;
    const follower = mayConfirm ? replication.soleFollower(from) : undefined;
    const awaits = follower && (await replication.commitWith(follower));
    if (awaits !== undefined) return { ...answer, awaits };
    if (this.#term.changes.isEnded) return { ok: false, isApplied };
    const isEverywhere = replication.barrier("everywhere");
    replication.flush();
    if (replication.isReplicated) {
      // Replicating a new record proves that this leader still leads. A batch that wrote nothing needs a separate
      // check.
      if (await this.#whileReplicated(isApplied ? replication.barrier("recorded") : replication.mayAnswer()))
        return answer;
      if (hasStartedJob || !replication.lacksReplicas) return { ok: false, isApplied };
    }
    return (await this.#term.changes.until(isEverywhere)) ? answer : { ok: false, isApplied };
  }

  #run(batch: Batch): Outcome {
    const { log } = this.#replication;
    // The timer for due jobs may be late, and a command must see a job that is due as waiting.
    if (batch.lane === "work") this.#scheduler.catchUp();
    else if (batch.lane !== "add" && batch.lane !== "status" && !this.#isStore) this.#scheduler.run();
    const { position } = log;
    const { hasStartedJob, ...results } = this.#executor.run(batch);
    const isApplied = log.position > position;
    if (this.#isStore ? isApplied : batch.lane !== "status") this.#term.changed();
    return { answer: { ok: true, ...results }, isApplied, hasStartedJob };
  }

  async #tellEveryReplica(): Promise<void> {
    const replication = this.#replication;
    const { forStandbysAt } = replication.log;
    replication.flush(replication.links);
    await this.#term.changes.until(() => !replication.links.some((link) => link.lags(forStandbysAt)), standbysMs);
  }

  /** @returns whether the condition holds now, after a short wait if necessary */
  async #hold(isMet: () => boolean): Promise<boolean> {
    const { changes } = this.#term;
    return (await changes.until(isMet, holdMs)) && !changes.isEnded && isMet();
  }

  /** @returns false if the term ends or its copies go missing first */
  async #whileReplicated(isMet: () => boolean): Promise<boolean> {
    return (await this.#term.changes.until(() => isMet() || !this.#replication.isReplicated)) && isMet();
  }

  get #unready(): Refusal {
    return this.#term.changes.isEnded ? refusal : { ok: false, reason: this.#replication.whyUnready };
  }
}
