/** Sends jobs to one worker, and takes its results. */
import { Queue } from "../../core/collections/queue.js";
import type { Reply } from "../messages.js";
import { takePage } from "../pages.js";
import { idOf, type JobKey, type QueueRecord, type ResultRecord, resultOf, type StateRecord } from "../records.js";
import { Link } from "../replication/link.js";
import type { Member } from "../replication/members.js";
import type { Replication } from "../replication/replication.js";
import type { Term } from "../replication/term.js";
import { isSuspect, type StoredJob } from "./job-index.js";

/** A worker that has not replied after one or two such times is probably computing. */
const stallMs = 1_000;

/** Applies a result. `isExpected`: it is about the attempt that has occupied a slot of the worker. */
export type ResultListener = (result: ResultRecord, worker: string, isExpected: boolean) => void;

/** Its fields are read-only outside. */
export class WorkerLink extends Link {
  slots = 0;
  /** The attempts that occupy its slots, by job id. */
  readonly attempts = new Map<string, StateRecord | ResultRecord>();
  readonly #replication: Replication;
  readonly #onResult: ResultListener;
  readonly #outbox = new Queue<QueueRecord>();
  /** Results that the worker must keep for the next leader until they are replicated. */
  readonly #unsettled = new Queue<{ readonly isReplicated: () => boolean; readonly results: ResultRecord[] }>();
  #suspect: string | undefined;
  #isDismissed = false;
  /** The page that the worker has yet to confirm. */
  #sent: readonly QueueRecord[] | undefined;
  #isWatching = false;
  #isStalled = false;

  constructor(term: Term, member: Member, replication: Replication, onResult: ResultListener) {
    super(term, member);
    this.#replication = replication;
    this.#onResult = onResult;
  }

  get isLocal(): boolean {
    return this.member.name === this.term.group.self;
  }

  get hasFreeSlot(): boolean {
    return this.attempts.size < this.slots && !this.#isStalled;
  }

  /** Whether it runs a job that may crash it. */
  get hasSuspect(): boolean {
    return this.#suspect !== undefined && this.attempts.has(this.#suspect);
  }

  /** Sends a job whose state says that it runs at this worker. */
  assign(job: StoredJob, id: string): void {
    this.attempts.set(id, job.state!);
    if (isSuspect(job)) this.#suspect = id;
    this.#outbox.push(job.record);
    this.#outbox.push(job.state!);
  }

  /** Fires the signal of a job, if the worker has it. */
  cancel({ producer, seq }: JobKey): void {
    if (this.attempts.has(idOf({ producer, seq }))) this.#outbox.push({ type: "cancel", producer, seq });
  }

  takeResults(records: readonly QueueRecord[] = []): void {
    const results: ResultRecord[] = [];
    for (const result of records) {
      if (result.type !== "result") continue;
      const id = idOf(result);
      if (result.outcome === "running") this.attempts.set(id, result);
      else {
        this.#onResult(
          result,
          this.member.name,
          this.attempts.get(id)?.version === result.version && this.attempts.delete(id),
        );
        results.push(result);
      }
    }
    if (results.length === 0) return;
    this.#unsettled.push({ isReplicated: this.#replication.barrier("recorded"), results });
    this.term.changed();
    // The leader's own worker can't repeat its results after a crash. The next jobs' starts share this write.
    if (this.isLocal) this.term.group.schedule.soon(() => this.#replication.flush());
  }

  override close(): void {
    super.close();
    this.#sent = undefined;
  }

  protected reset(): void {
    this.attempts.clear();
    this.#outbox.takeAll();
    this.#unsettled.takeAll();
    this.#sent = undefined;
    this.#isDismissed = false;
  }

  protected async serve(): Promise<never> {
    const replication = this.#replication;
    // A failure can be recorded only for a job that the leader has.
    await this.until(() => replication.isReconciled);
    let reply = await this.call("attach", {}, this.#take);
    while (reply.hasMore) reply = await this.call("run", {}, this.#take);
    this.markReconciled();
    const isFinished = (): boolean => this.slots === 0 && this.attempts.size === 0 && !this.#isDismissed;
    for (;;) {
      await this.until(() => this.#outbox.size > 0 || this.isGreeted || isFinished());
      if (this.#outbox.size > 0 || this.isGreeted) await this.#sendPage();
      else {
        replication.flush(replication.links);
        await this.until(replication.barrier("everywhere"));
        await this.call("dismiss", {}, this.#take);
        this.#isDismissed = true;
      }
    }
  }

  readonly #take = ({ slots = 0, records }: Reply): void => {
    this.slots = slots;
    this.#sent = undefined;
    this.#isStalled = false;
    this.takeResults(records);
  };

  async #sendPage(): Promise<void> {
    this.#isDismissed = false;
    while (this.#unsettled.first?.isReplicated()) {
      for (const { producer, seq, version } of this.#unsettled.shift()!.results)
        this.#outbox.push({ type: "settled", producer, seq, version });
    }
    const page = takePage(this.#outbox, this.term.group.pageBytes);
    if (this.isLocal && page.some(({ type }) => type === "job")) {
      // If a job crashes this process, its attempt must still count.
      const isReplicated = this.#replication.barrier("recorded");
      this.#replication.flush();
      await this.until(() => isReplicated() || this.member.worker !== "active");
    }
    this.#sent = page;
    if (!this.#isWatching) this.#watch(page);
    await this.call("run", { records: this.#withoutDeleted(page) }, this.#take);
  }

  /** A timer for each page would cost too much, so one timer checks whether the same page is still unconfirmed. */
  #watch(page: readonly QueueRecord[]): void {
    this.#isWatching = true;
    this.term.group.schedule.after(stallMs, () => {
      this.#isWatching = false;
      if (this.#sent === page) this.#stall();
      else if (this.#sent !== undefined) this.#watch(this.#sent);
    });
  }

  /** Other workers get the jobs that have not been sent yet. Those that have may already be running. */
  #stall(): void {
    this.#isStalled = true;
    for (const record of this.#outbox.takeAll()) {
      if (record.type === "state") {
        this.attempts.delete(idOf(record));
        this.#onResult(resultOf(record, "returned"), this.member.name, true);
      } else if (record.type !== "job") this.#outbox.push(record);
    }
    this.term.changed();
  }

  /** Jobs may have been removed, or completed elsewhere, since they were assigned. */
  #withoutDeleted(page: readonly QueueRecord[]): QueueRecord[] {
    return page.filter((record) => {
      if ((record.type !== "job" && record.type !== "state") || this.term.copy.store.get(record) !== undefined)
        return true;
      this.attempts.delete(idOf(record));
      return false;
    });
  }
}
