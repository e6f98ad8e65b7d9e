/**
 * Finds the replicas that stall. `stalled-replicas.ts` says what follows from a report.
 *
 * The peer's failure detector alone would be too slow: it gives a process that has just been late up to four times as
 * long, and a busy one is late all the time. So a replica pings the others itself, when a call has waited or a peer is
 * suspect. An idle queue still sends nothing.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { processOf } from "../model/records.ts";
import type { StallRequest } from "../protocol/messages.ts";
import { type Member, type ReplicaMember, replicasOf, type StallReports } from "./members.ts";
import { canContinueWithout, isReportedStalled } from "./stalled-replicas.ts";

/**
 * Waits are counted in ticks. A stall of this process then counts as one tick, and the process reads its replies before
 * it reports another replica.
 */
const tickMs = 250;
/** Each time that a call has waited for this many ticks, the replicas are checked. */
const callTicks = 4;
/** A replica that is silent for this many ticks after a ping is reported as stalled. */
const pingTicks = 8;

/** What a detector needs of its group. */
export interface DetectorOwner {
  readonly self: string;
  readonly hooks: ExtensionHooks;
  /** @returns whether there was a reply */
  send(to: Member, request: StallRequest): Promise<boolean>;
  /**
   * Called when a new stall was found, so that {@link StallDetector.review} must run although the members are
   * unchanged.
   */
  onReport(): void;
}

/** One ping to each other replica. They go out together, because replicas on one machine stall together. */
interface Check {
  ticks: number;
  /** The replicas that have yet to reply, by member name, as they were when they were pinged. */
  readonly silent: Map<string, { readonly rank: number; readonly seenAt: number }>;
}

/** Pings replicas, and keeps this process's reports of stalls. It does nothing unless a replica may stall. */
export class StallDetector {
  readonly #peer: Peer;
  readonly #owner: DetectorOwner;
  /** The open calls to replicas that may stall. */
  readonly #calls = new Set<{ readonly to: string; ticks: number }>();
  /** The ranks that this or another replica has found stalled, by member name. */
  readonly #reports = new Map<string, number>();
  #members: readonly Member[] = [];
  /** The other replicas that no member has reported. */
  #others: readonly ReplicaMember[] = [];
  #isReplica = false;
  #check: Check | undefined;
  #cancelTick: (() => void) | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(peer: Peer, owner: DetectorOwner) {
    this.#peer = peer;
    this.#owner = owner;
  }

  /**
   * Updates the reports for the current members. A report stays until its replica has taken a new rank, has left or is
   * forgotten. If it ended with the stall, a leader that runs long jobs would take the lead back between any two of
   * them.
   *
   * @returns the reports that this process should announce, or undefined if there are none
   */
  review(members: readonly Member[]): StallReports | undefined {
    const replicas = replicasOf(members);
    this.#members = members;
    this.#isReplica = replicas.some(({ name }) => name === this.#owner.self);
    this.#others = replicas.filter((one) => one.name !== this.#owner.self && !isReportedStalled(one, members));
    // A report ends with its reporter, and a replica that still stalls would then lead again. So each replica repeats it.
    if (this.#isReplica)
      for (const one of replicas)
        if (one.name !== this.#owner.self && isReportedStalled(one, members))
          this.#reports.set(one.name, one.replica.rank);
    for (const [name, rank] of this.#reports) {
      const member = members.find((one) => one.name === name);
      // A process that has joined during the stall declares the replica dead later than this one, and needs the report
      // until then.
      const isDead = member === undefined && this.#owner.hooks.peer(processOf(name).id)?.status === "dead";
      if (member?.replica?.rank !== rank && !isDead) this.#reports.delete(name);
    }
    if (this.#isReplica && this.#others.some(({ replica }) => replica.mayPause)) {
      this.#unsubscribe ??= this.#peer.on("suspect", () => this.#checkSuspects());
      this.#checkSuspects();
    }
    return this.#reports.size === 0 ? undefined : Object.fromEntries(this.#reports);
  }

  /** Notes a call to a replica that may stall. @returns a function that notes its end */
  watchCall(to: Member): () => void {
    const call = { to: to.name, ticks: 0 };
    this.#calls.add(call);
    this.#tickSoon();
    return () => this.#calls.delete(call);
  }

  /** Pings the other replicas, unless a check is under way, or this process is not a replica. */
  check(): void {
    if (this.#check !== undefined || !this.#isReplica) return;
    const check: Check = { ticks: 0, silent: new Map() };
    this.#check = check;
    for (const one of this.#others) {
      check.silent.set(one.name, { rank: one.replica.rank, seenAt: this.#seenAt(one) });
      void this.#owner.send(one, { op: "ping" }).then((hasReplied) => hasReplied && check.silent.delete(one.name));
    }
    this.#tickSoon();
  }

  end(): void {
    this.#cancelTick?.();
    this.#unsubscribe?.();
    this.#calls.clear();
    this.#isReplica = false;
  }

  #tickSoon(): void {
    this.#cancelTick ??= this.#owner.hooks.schedule.after(tickMs, () => {
      this.#cancelTick = undefined;
      this.#advanceCheck();
      this.#advanceCalls();
      this.#checkSuspects();
      if (this.#check !== undefined || this.#calls.size > 0) this.#tickSoon();
    });
  }

  #advanceCheck(): void {
    const check = this.#check;
    if (check === undefined || (check.silent.size > 0 && ++check.ticks < pingTicks)) return;
    this.#check = undefined;
    const silent = this.#others.filter(({ name, replica }) => check.silent.get(name)?.rank === replica.rank);
    // A replica that has sent anything since the ping is not stalled. On a slow link, its reply may be queued behind
    // other data.
    const stalled = silent.filter(
      (one) => one.replica.mayPause && this.#seenAt(one) <= check.silent.get(one.name)!.seenAt,
    );
    if (stalled.length === 0 || !this.#mayLeaveOut(silent)) return;
    for (const { name, replica } of stalled) this.#reports.set(name, replica.rank);
    this.#owner.onReport();
  }

  /** Only a replica can announce a report, so any other process asks one to check. */
  #advanceCalls(): void {
    const overdue = new Set<string>();
    for (const call of this.#calls) if (++call.ticks % callTicks === 0) overdue.add(call.to);
    const late = this.#others.find((one) => overdue.has(one.name) && this.#mayLeaveOut([one]));
    if (late === undefined) return;
    if (this.#isReplica) this.check();
    else void this.#owner.send(this.#others.find((one) => one !== late)!, { op: "check" });
  }

  /**
   * Checks the replicas if one is suspect. A stalled leader may get no calls that would reveal it, but its delayed jobs
   * must still start.
   */
  #checkSuspects(): void {
    const isSuspect = (one: ReplicaMember): boolean =>
      one.replica.mayPause === true && this.#mayLeaveOut([one]) && this.#owner.hooks.peer(one.id)?.status === "suspect";
    if (this.#isReplica && this.#check === undefined && this.#others.some(isSuspect)) this.check();
  }

  #seenAt({ id }: Member): number {
    return this.#owner.hooks.peer(id)?.seenAt ?? Number.NEGATIVE_INFINITY;
  }

  /** Whether the queue can continue without these replicas, and those that are reported already. */
  #mayLeaveOut(replicas: readonly ReplicaMember[]): boolean {
    const reported = replicasOf(this.#members).filter((one) => isReportedStalled(one, this.#members));
    return canContinueWithout([...reported, ...replicas], this.#members);
  }
}
