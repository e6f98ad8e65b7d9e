/** A replica's side of its sessions with the leader: it votes, lists its copy, and then takes the leader's changes. */

import { GrantedLeases } from "../consensus/leases.ts";
import { highestTermOf, judge } from "../consensus/votes.ts";
import type { Group } from "../group/group.ts";
import { fits, isSentTo, whyTooLarge } from "../group/members.ts";
import { type Deletion, emptiesCopy, erasedAtOf } from "../model/deletion.ts";
import type { Allowance } from "../model/heap-share.ts";
import type { StoredJob } from "../model/job-index.ts";
import { recordsOfTransfer } from "../model/key-table.ts";
import { type RecordSource, sourceOf, takeBulkPage } from "../model/pages.ts";
import type { JobKey, QueueRecord } from "../model/records.ts";
import { changesOf, recordsOf } from "../model/store.ts";
import { titleOf } from "../model/store-name.ts";
import {
  type Refusal,
  type ReplicaOp,
  type Reply,
  type Request,
  refusal,
  type StreamPosition,
  type Vote,
} from "../protocol/messages.ts";
import { brokenByAppend, reportBroken } from "./invariants.ts";
import type { LocalCopy } from "./local-copy.ts";

/** What a follower needs of its replica. */
export interface FollowerOwner {
  /**
   * What the replica's heap allows now. Undefined if it has limits of its own. Reading this also updates the
   * `HeapShare`.
   */
  readonly allowance: Allowance | undefined;
  /** The last deletion in a lineage that this replica knows of, or that another announces. */
  deletionIn(lineage: string | undefined): Deletion | undefined;
  /**
   * Empties the copy if its queue has been deleted. That ends its term or its session.
   *
   * @param told - a deletion that a vote has named
   */
  emptyIfDeleted(told?: Deletion): void;
}

/** The states of a session, each with the requests that it takes. `vote` begins a new session in any state. */
const takes = {
  /** The replica has voted, and will take no change from an earlier term again. */
  voted: ["open"],
  /** The leader reads the replica's copy. The first `append` says that the leader has merged all of it. */
  listing: ["list", "fetch", "append"],
  /** The replica gets all changes. */
  following: ["list", "append"],
  /** The replica gets only the pause, the settings and the schedules. */
  standby: ["list", "append"],
} as const satisfies Record<string, readonly ReplicaOp[]>;

interface Session {
  readonly name: string;
  readonly term: number;
  state: keyof typeof takes;
  /** The records of the reply to `open` or `fetch` that have yet to be sent. */
  listing: RecordSource;
  /** The jobs that `open` has listed. The leader is known to have the first `merged` of them. */
  listed: StoredJob[];
  merged: number;
  /**
   * The first records of a group that spans several requests. They are applied with the rest, or dropped if the session
   * ends.
   */
  staged: QueueRecord[];
  /** The leader's position up to which this replica counts as a copy. */
  position: number;
  /** The highest position that the leader has sent, whether or not the file could take it. */
  receivedAt: number;
  hasSnapshot: boolean;
}

/** A job in a listing begins with its state, or with its key if it has none. */
function summaryOf(job: StoredJob): QueueRecord[] {
  const { producer, seq } = job.record;
  return job.state === undefined ? [{ type: "key", producer, seq }, ...changesOf(job)] : changesOf(job);
}

/** Answers the leader's requests to a replica, and remembers the leases that they grant. */
export class Follower {
  readonly #group: Group;
  readonly #copy: LocalCopy;
  readonly #replica: FollowerOwner;
  #session: Session | undefined;
  readonly #leases = new GrantedLeases();
  /** The last leader that was reported as unable to take over. */
  #reportedLeader: string | undefined;

  constructor(group: Group, copy: LocalCopy, replica: FollowerOwner) {
    this.#replica = replica;
    this.#group = group;
    this.#copy = copy;
  }

  get isFollowing(): boolean {
    return this.#session?.state === "following";
  }

  /** Whether the leader has sent all earlier jobs, so that any further one is new. */
  get hasSnapshot(): boolean {
    return this.#session?.hasSnapshot === true;
  }

  /** The leases that this replica has granted, and that still last. */
  leases(): Vote["leases"] {
    return this.#leases.open(this.#copy.monotonicMs);
  }

  /**
   * Called once the file is read. The file's last process may have granted a lease just before it ended, so one is
   * assumed.
   */
  opened(): void {
    if (this.#copy.store.vote.term > 0) this.#leases.grant("", this.#copy.monotonicMs);
  }

  endSession(): void {
    this.#session = undefined;
  }

  /** Answers a request from the replica that this process considers the leader. */
  respond(request: Request<ReplicaOp>): Reply<ReplicaOp> | Promise<Reply<ReplicaOp>> {
    if (request.op === "vote") return this.#vote(request);
    const session = this.#session;
    if (session?.name !== request.session || !takes[session.state].some((op) => op === request.op)) return refusal;
    return request.op === "append" ? this.#append(session, request) : this.#list(session, request);
  }

  /** Waits until this replica has the leader's changes up to a position, on disk if it has a file. */
  reaches({ session, position }: StreamPosition, timeoutMs: number): Promise<boolean> {
    const isReached = (): boolean => this.#session?.name === session && this.#session.position >= position;
    return this.#group.changes.until(isReached, timeoutMs);
  }

  #begin(name: string, term: number): void {
    this.#session = {
      name,
      term,
      state: "voted",
      listing: sourceOf([]),
      listed: [],
      merged: 0,
      staged: [],
      position: -1,
      receivedAt: -1,
      hasSnapshot: false,
    };
  }

  /**
   * Votes for a term. The vote is in the file before the leader counts it, or after a restart this replica could follow
   * an earlier leader again.
   */
  async #vote({ term, session, lineage }: Request<"vote">): Promise<Reply<"vote">> {
    const copy = this.#copy;
    const { store } = copy;
    const leader = this.#group.leader!.name;
    // The copy is emptied here only for a candidate of another lineage. A candidate of the same lineage decides for
    // itself, because it may know that the queue has continued after the deletion.
    if (lineage !== store.voters.lineage) this.#replica.emptyIfDeleted();
    const verdict = judge(store, { term, leader });
    if (verdict === "refused") return { ok: false, votedTerm: highestTermOf(store) };
    const copyId = copy.ensureId();
    if (verdict === "granted") copy.apply({ type: "vote", term, leader, copyId });
    if (store.vote.term !== term || highestTermOf(store) !== term)
      reportBroken(this.#group.schedule, "a session begins with a vote for the highest known term");
    this.#begin(session, term);
    if (!(await this.#group.changes.until(copy.flush()))) return refusal;
    const { history, voters, foundings } = store;
    const reason = copy.journal?.error?.message;
    return {
      ok: true,
      history,
      leases: this.leases(),
      copyId,
      voters,
      foundings,
      keys: store.keys.head.highest > 0 ? store.keys.head : undefined,
      reason,
      deletion: this.#replica.deletionIn(lineage),
      erasedAt: erasedAtOf(store),
      clock: copy.clockReading,
    };
  }

  #list(session: Session, request: Request<"open" | "list" | "fetch">): Reply<"list"> {
    const { op, lacksFrom, keysAfter, records = [] } = request;
    const copy = this.#copy;
    const { store } = copy;
    const leader = this.#group.leader!;
    if (op === "open") {
      store.renewIfCleared(copy.now);
      session.state = "listing";
      const list = (job: StoredJob): QueueRecord[] => {
        session.listed.push(job);
        return summaryOf(job);
      };
      session.listing = sourceOf(store.snapshot(list, true));
    }
    if (lacksFrom !== undefined) this.#noteMerged(session, lacksFrom);
    if (keysAfter !== undefined) {
      session.listing = sourceOf(recordsOfTransfer(store.keys.transferTo(keysAfter)));
    } else if (op === "fetch") {
      const jobs = records.flatMap((key) => (key.type === "key" && store.getEvenRemoved(key)) || []);
      session.listing = sourceOf(jobs.flatMap(recordsOf));
    }
    const page = takeBulkPage(session.listing, this.#group.pageBytes).filter((record) => isSentTo(record, leader));
    const oversized = page.find((record) => !fits(record, leader));
    if (oversized !== undefined) return this.#refuseLeader(whyTooLarge(oversized, leader));
    return {
      ok: true,
      records: page,
      hasMore: session.listing.first !== undefined,
      now: store.isBlank ? undefined : copy.now,
      claimedNow: copy.clock.claimed,
    };
  }

  /**
   * Notes which jobs the leader has. It fetches them in the order of the listing, so it has all before the first that
   * it lacks.
   */
  #noteMerged(session: Session, lacksFrom: JobKey): void {
    const { store, holdings } = this.#copy;
    const { some } = holdings.of(this.#group.leader!);
    const end = session.listed.indexOf(store.getEvenRemoved(lacksFrom)!, session.merged);
    for (; session.merged < end; session.merged++) some.add(session.listed[session.merged]!);
  }

  #append(session: Session, request: Request<"append">): Reply<"append"> | Promise<Reply<"append">> {
    const { now, position = -1, isPartial, isStandby, isClockOpen } = request;
    const copy = this.#copy;
    const { changes, leader } = this.#group;
    // A request takes time to arrive, so the highest reading of the leader's clock is the most accurate one. But until
    // the first job, the leader may still set its clock back to that of a replica with jobs.
    if (session.state !== "following" || copy.store.isBlank || !copy.isClockFinal || now > copy.now)
      copy.setClock(now, !isClockOpen);
    session.state = isStandby ? "standby" : "following";
    session.listed = [];
    this.#leases.grant(leader!.name, copy.monotonicMs);
    const copyId = this.#losesId(request) ? copy.renewId() : undefined;
    const isEmptied = request.retiredId !== undefined && emptiesCopy(request.records);
    if (isEmptied) copy.keepFile();
    copy.noteErasure(request.erasedAt);
    this.#apply(session, request);
    if (isEmptied) copy.applyAll(copy.markOfEmptied());
    copy.holdings.of(leader!).setBelow(copy.store.arrivals);
    const confirm = (isOpen: boolean): Reply<"append"> => {
      const reason = copy.journal?.error?.message;
      if (!isPartial) session.position = isOpen && reason === undefined ? position : -1;
      changes.notify();
      if (!isOpen) return refusal;
      // The allowance is read before `hasSnapshot` is set, so that the jobs in a snapshot's last page count as loaded,
      // and not as new.
      const heap = this.#replica.allowance;
      if (!isPartial) session.hasSnapshot = position >= 0 && !isStandby;
      if (session.hasSnapshot) copy.successorWait.end();
      return { ok: true, reason, claimedNow: copy.clock.claimed, heap, copyId };
    };
    return copy.journal === undefined ? confirm(true) : changes.until(copy.flush()).then(confirm);
  }

  /** Applies the records of a request, or stages them until their group is complete. */
  #apply(session: Session, request: Request<"append">): void {
    const { position = -1, isPartial, records = [] } = request;
    const copy = this.#copy;
    const { history, voters } = copy.store;
    const before = { term: session.term, position: session.receivedAt, lastSpan: history.at(-1), voters };
    if (isPartial) for (const record of records) session.staged.push(record);
    else copy.applyAll(session.staged.length === 0 ? records : session.staged.splice(0).concat(records));
    session.receivedAt = Math.max(session.receivedAt, position);
    const invariant = brokenByAppend(before, request, copy.store);
    if (invariant !== undefined) reportBroken(this.#group.schedule, invariant);
  }

  /**
   * Whether this request makes the copy give up its ID, because the ID is a duplicate or the copy is being emptied. An
   * emptied copy may still be a voter in an outdated list, and must not count toward a majority of that list.
   */
  #losesId({ isStandby, retiredId }: Request<"append">): boolean {
    const { vote, history } = this.#copy.store;
    return retiredId === vote.copyId || (isStandby === true && history.length > 0);
  }

  /** Refuses a leader that can't receive what this replica has, and reports that once for each leader. */
  #refuseLeader(reason: string): Refusal {
    const { queue, hooks, leader } = this.#group;
    if (this.#reportedLeader !== leader!.name) {
      this.#reportedLeader = leader!.name;
      const message = `the leader of ${titleOf(queue)} cannot take over, because ${reason}`;
      hooks.emit({ type: "storage", code: "record-too-large", path: "", message });
    }
    return refusal;
  }
}
