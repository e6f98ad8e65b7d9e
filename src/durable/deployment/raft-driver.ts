/**
 * Runs Raft on a storage: it turns proposals into entries, syncs the log, applies what is committed, and commits the
 * database from time to time. It belongs to one history, and knows nothing of the network or of servers.
 */
import { Queue } from "../../protocol/core/collections/queue.ts";
import type { Random } from "../../protocol/core/random.ts";
import { defaultRaftSettings, type Effect } from "../raft/host.ts";
import type { InstallSnapshot, Message } from "../raft/messages.ts";
import { Raft } from "../raft/raft.ts";
import type { Members, ReplicaId } from "../raft/types.ts";
import { mustHold } from "../storage/damage.ts";
import type { SnapshotDraft, Storage } from "../storage/types.ts";
import type { Runtime } from "./channel.ts";
import type { DeploymentClock } from "./clock.ts";
import { type EncodedChange, encodeEntry } from "./entry.ts";
import { ReplicatedState } from "./replicated-state.ts";
import type { Proposal, Service } from "./service.ts";

const tickMs = 100;
/**
 * How long applied entries stay uncommitted in the database, and lazy ones unsynced in the log. A commit writes each page
 * that has changed, so one for each entry would halve the rate.
 */
const commitMs = 50;
/** An entry takes no further change beyond this size, so that applying it holds up no other for long. */
const entryBytes = 262_144;
/** While the entries that are not applied have this size, further changes wait on the heap, where resources take turns. */
const unappliedMaxBytes = 4_194_304;

/** What a driver needs of its replica. */
export interface DriverParts {
  readonly id: ReplicaId;
  readonly storage: Storage;
  readonly services: readonly Service[];
  readonly runtime: Runtime;
  readonly clock: DeploymentClock;
  readonly random: Random;
  /** Runs code that a timer or a sync has started, and then a {@link RaftDriver.step}. */
  run(code: () => void): void;
  send(message: Message): void;
  /** The driver is about to wait for the disk, so what has been sent should leave now. */
  flush(): void;
  sendSnapshot(to: ReplicaId): void;
  /** The role, the members, the settings or the resources may have changed. */
  changed(): void;
  /** The copies, the limits or the capacity of a resource may have changed. */
  reconfigured(): void;
  /** {@link RaftDriver.isLeading} has changed, or the state has been replaced. No earlier callback will run. */
  restarted(): void;
  onFault(error: unknown): void;
  /** The database has been committed. */
  committed(): void;
}

interface Pending extends EncodedChange, Proposal<unknown> {
  done(outcome: unknown): void;
}

/** One replica's part in the group. Any method may throw what stops the replica. */
export class RaftDriver {
  readonly raft: Raft;
  state: ReplicatedState;
  /** Whether this replica leads, and has applied all entries of earlier terms. */
  isLeading = false;
  /** Set while the leader's members leave this replica out. Nobody would answer it, so it must not campaign. */
  isDormant = false;
  /** The members that Raft has excluded in this term, and why. */
  readonly lost = new Map<ReplicaId, "entriesLost" | "diverged">();
  readonly #parts: DriverParts;
  /** By resource, the changes that have no entry yet. */
  readonly #waiting = new Map<number, Queue<Pending>>();
  /** By index, the changes of this term that are not applied yet. */
  readonly #proposed = new Map<number, readonly Pending[]>();
  #unappliedBytes = 0;
  /** The reads that Raft has not been asked about. */
  #newReads: (() => void)[] = [];
  /** By ID, the reads that Raft has been asked about, with the index that it has given them. */
  readonly #reads = new Map<number, { readonly all: readonly (() => void)[]; index?: number }>();
  #lastRead = 0;
  readonly #copyWaits = new Set<{ readonly index: number; copies(): number; done(): void }>();
  /** The last entry that is known to be synced. A new leader may have replaced it since. */
  #synced: { readonly index: number; readonly term: number | undefined };
  /** The entries after the synced ones, up to this index, are all lazy. */
  #lazyIndex = 0;
  /** The number of the last sync that Raft has asked for, unless that has begun. */
  #wantedSync: number | undefined;
  #isSyncing = false;
  #syncs = 0;
  #isCommitDue = false;
  /** Whether deleted rows may have left space that the disk has not got back. */
  #isUntidy = false;
  /** Whether the names or the settings have changed since the last commit. */
  #hasDeploymentChanged = false;
  #hasYielded = false;
  #leadingTerm = 0;
  #cancelTick: (() => void) | undefined;
  #cancelCommit: (() => void) | undefined;
  #isEnded = false;

  /** The storage must have just been opened or synced. */
  constructor(parts: DriverParts) {
    const { id, storage, random, runtime } = parts;
    const { log, appliedIndex } = storage;
    this.#parts = parts;
    this.#synced = { index: log.lastIndex, term: log.termAt(log.lastIndex) };
    this.state = this.#openState();
    this.raft = new Raft({ ...defaultRaftSettings, id, storage: log, appliedIndex, random, now: runtime.monotonicMs });
  }

  /** The last members that are known to be committed. */
  get members(): Members {
    return this.#parts.storage.log.configurationAt(this.raft.commitIndex).members;
  }

  /** The number of the log's sync that is under way, if there is one. */
  get pendingSync(): number | undefined {
    return this.#isSyncing ? this.#syncs : undefined;
  }

  /** See `ServerContext.propose`. Only while it {@link isLeading}. */
  propose(resource: number, { bytes, change, isLazy }: Proposal<unknown>, done: (outcome: unknown) => void): void {
    let queue = this.#waiting.get(resource);
    if (queue === undefined) {
      queue = new Queue();
      this.#waiting.set(resource, queue);
    }
    queue.push({ resource, bytes, change, isLazy, done });
  }

  /** See `ServerContext.read`. */
  read(done: () => void): void {
    this.#newReads.push(done);
  }

  /** Calls `done` once that many members have all that is applied now. */
  whenCopied(copies: () => number, done: () => void): void {
    if (copies() <= (this.raft.members.voters.length >> 1) + 1) done();
    else this.#copyWaits.add({ index: this.state.appliedIndex, copies, done });
  }

  /** @returns whether the change has begun. If not, the caller tries again after the next step */
  changeMembers(members: Members): boolean {
    // A learner must not be told that an entry is committed while a power failure can still undo it.
    if (this.#lazyIndex > this.#syncedIndex) this.#isCommitDue = true;
    else return this.raft.changeMembers(members) !== undefined;
    return false;
  }

  /** Offers Raft a snapshot that has arrived whole. */
  receiveSnapshot(message: InstallSnapshot, draft: SnapshotDraft): void {
    if (!this.raft.receiveSnapshot(message, (base) => draft.install(base))) return void draft.discard();
    this.#synced = message.base;
    this.state = this.#openState();
    this.#parts.restarted();
  }

  /** Does the work that the inputs since the last step have caused. @returns whether there was any */
  step(): boolean {
    const { raft } = this;
    this.#followRole();
    this.#appendEntries();
    if (this.#newReads.length > 0) {
      this.#reads.set(++this.#lastRead, { all: this.#newReads });
      this.#newReads = [];
      raft.read(this.#lastRead);
    }
    const effects = raft.take();
    for (const effect of effects) this.#carryOut(effect);
    const { appliedIndex } = this.state;
    this.#apply();
    const hasAnswered = this.#answerReads();
    const hasCopied = this.#endCopyWaits();
    const hasSynced = this.#sync();
    this.#commitIfDue();
    const hasRole = this.#followRole();
    this.#setTimers();
    return (
      effects.length > 0 || this.state.appliedIndex > appliedIndex || hasAnswered || hasCopied || hasSynced || hasRole
    );
  }

  /** Syncs the log and commits the database, so that the next holder has nothing to replay, and stops. */
  close(done: (error?: Error) => void): void {
    const { storage } = this.#parts;
    this.end();
    storage.sync((error) => {
      try {
        if (error !== undefined) throw error;
        if (this.state.isDirty) this.state.commit();
      } catch (cause) {
        return done(cause as Error);
      }
      done();
    });
  }

  end(): void {
    this.#isEnded = true;
    this.isLeading = false;
    this.#cancelTick?.();
    this.#cancelCommit?.();
  }

  #openState(): ReplicatedState {
    const { storage, services, changed, onFault } = this.#parts;
    return new ReplicatedState(storage, services, {
      decodedAt: (index) => this.#proposed.get(index),
      onApplied: (index, { data, members }, outcomes) => {
        if (members !== undefined) changed();
        const changes = this.#proposed.get(index);
        if (changes === undefined) return;
        this.#proposed.delete(index);
        this.#unappliedBytes -= data!.length;
        for (let at = 0; at < changes.length; at++) changes[at]!.done(outcomes[at]);
      },
      onDeploymentChanged: (hasNewOptions) => {
        this.#hasDeploymentChanged = true;
        if (hasNewOptions) this.#parts.reconfigured();
        changed();
      },
      onFault,
    });
  }

  /** @returns whether {@link isLeading} has changed */
  #followRole(): boolean {
    const { raft, state } = this;
    const { storage, clock, restarted } = this.#parts;
    const isLeading =
      raft.isLeader &&
      (this.isLeading ? raft.term === this.#leadingTerm : storage.log.termAt(state.appliedIndex) === raft.term);
    if (isLeading === this.isLeading) return false;
    this.isLeading = isLeading;
    this.#leadingTerm = raft.term;
    for (const open of [this.#waiting, this.#proposed, this.#reads, this.#copyWaits]) open.clear();
    this.#newReads = [];
    this.#unappliedBytes = 0;
    if (isLeading) clock.reach(state.resources.now);
    restarted();
    return true;
  }

  /** Each entry takes one change of each resource in turn, so that a busy queue can't keep the others waiting. */
  #appendEntries(): void {
    const { clock, runtime, random } = this.#parts;
    while (this.#waiting.size > 0 && this.raft.acceptsProposals && this.#unappliedBytes < unappliedMaxBytes) {
      const changes: Pending[] = [];
      let bytes = 0;
      for (const [resource, queue] of this.#waiting) {
        const change = queue.shift()!;
        changes.push(change);
        bytes += change.bytes.length;
        this.#waiting.delete(resource);
        if (queue.size > 0) this.#waiting.set(resource, queue);
        if (bytes >= entryBytes) break;
      }
      const data = encodeEntry({ now: clock.now, wallMs: runtime.wallMs(), seed: random.below(2 ** 32) }, changes);
      const index = this.raft.propose(data)!;
      this.#proposed.set(index, changes);
      this.#unappliedBytes += data.length;
      if (this.#isAlone && index - 1 === this.#applicableIndex && changes.every(({ isLazy }) => isLazy))
        this.#lazyIndex = index;
    }
  }

  #carryOut(effect: Effect): void {
    switch (effect.type) {
      case "send":
        return void this.#parts.send(effect.message);
      case "sync":
        this.#wantedSync = effect.number;
        return;
      case "read": {
        const read = this.#reads.get(effect.id);
        if (read !== undefined) read.index = effect.index;
        return;
      }
      case "sendSnapshot":
        return void this.#parts.sendSnapshot(effect.to);
      case "entriesLost":
      case "diverged":
        this.lost.set(effect.member, effect.type);
        return void this.#parts.changed();
      case "role":
        // Raft reports a member once in a term, and may do so before the term's first entry is applied.
        this.lost.clear();
        if (effect.role === "leader") this.#parts.clock.lead(this.raft.members.voters.length);
        return void this.#parts.changed();
    }
  }

  get #isAlone(): boolean {
    const { voters, learners } = this.raft.members;
    return voters.length === 1 && learners.length === 0 && !this.raft.isChangePending;
  }

  get #syncedIndex(): number {
    const { log } = this.#parts.storage;
    const { index, term } = this.#synced;
    return index <= log.base.index || log.termAt(index) === term ? index : this.state.appliedIndex;
  }

  /** The database must never get ahead of the log, so only synced entries are applied, and lazy ones until the next commit. */
  get #applicableIndex(): number {
    return Math.max(this.#syncedIndex, this.#lazyIndex);
  }

  #apply(): void {
    const upTo = Math.min(this.raft.commitIndex, this.#applicableIndex);
    if (this.#hasYielded || upTo <= this.state.appliedIndex) return;
    this.state.applySome(upTo);
    if (upTo <= this.state.appliedIndex) return;
    // A replica that catches up must still answer in between.
    this.#hasYielded = true;
    this.#parts.runtime.nextTurn(() =>
      this.#later(() => {
        this.#hasYielded = false;
      }),
    );
  }

  #answerReads(): boolean {
    const { appliedIndex } = this.state;
    if (this.#reads.size === 0 || appliedIndex > this.#syncedIndex) return false;
    let hasAnswered = false;
    for (const [id, { all, index }] of this.#reads) {
      if (index === undefined || index > appliedIndex) break;
      // Raft says that no other replica leads. It can't say that no other process has become this replica.
      if (!hasAnswered) mustHold(this.#parts.storage);
      hasAnswered = true;
      this.#reads.delete(id);
      for (const done of all) done();
    }
    return hasAnswered;
  }

  #endCopyWaits(): boolean {
    const { size } = this.#copyWaits;
    if (size === 0) return false;
    const { voters, learners } = this.raft.members;
    const matches = [...voters, ...learners].map((id) => this.raft.matchIndexOf(id));
    const due = [...this.#copyWaits].filter(
      ({ index, copies }) => matches.filter((one) => one >= index).length >= copies(),
    );
    for (const wait of due) {
      this.#copyWaits.delete(wait);
      wait.done();
    }
    return due.length > 0;
  }

  /** @returns whether Raft has news */
  #sync(): boolean {
    const { storage, flush } = this.#parts;
    const { log } = storage;
    const number = this.#wantedSync;
    const needsLazyOnes = this.#lazyIndex > this.#syncedIndex && (this.#isCommitDue || this.#reads.size > 0);
    if (this.#isSyncing || (number === undefined && !needsLazyOnes)) return false;
    this.#wantedSync = undefined;
    if (!needsLazyOnes && this.isLeading && this.#isAlone && log.lastIndex === this.#applicableIndex) {
      storage.write();
      mustHold(this.#parts.storage);
      this.raft.synced(number!);
      return true;
    }
    const synced = { index: log.lastIndex, term: log.termAt(log.lastIndex) };
    this.#isSyncing = true;
    this.#syncs++;
    flush();
    storage.sync((error) =>
      this.#later(() => {
        if (error !== undefined) throw error;
        this.#isSyncing = false;
        // A snapshot may have been installed meanwhile.
        if (synced.index >= log.base.index) this.#synced = synced;
        if (number !== undefined) this.raft.synced(number);
      }),
    );
    return !this.#isSyncing;
  }

  #commitIfDue(): void {
    const { state, raft } = this;
    if (!this.#isCommitDue || state.appliedIndex > this.#syncedIndex) return;
    this.#isCommitDue = false;
    const { storage, flush } = this.#parts;
    flush();
    const wasDirty = state.isDirty;
    if (wasDirty) {
      state.commit();
      this.#parts.committed();
      // Without a leader, a restart can replay nothing. The replica must still know its names, and whom it waits for.
      raft.compact(storage.checkpoint(this.#hasDeploymentChanged));
      this.#hasDeploymentChanged = false;
    }
    this.#isUntidy = wasDirty || storage.tidy();
  }

  #setTimers(): void {
    const { runtime } = this.#parts;
    if (this.#cancelTick === undefined && this.raft.needsTicks && !this.isDormant)
      this.#cancelTick = runtime.after(tickMs, () =>
        this.#later(() => {
          this.#cancelTick = undefined;
          this.raft.tick();
        }),
      );
    if (this.#cancelCommit === undefined && (this.state.isDirty || this.#isUntidy) && !this.#isCommitDue)
      this.#cancelCommit = runtime.after(commitMs, () =>
        this.#later(() => {
          this.#cancelCommit = undefined;
          this.#isCommitDue = true;
        }),
      );
  }

  #later(code: () => void): void {
    if (!this.#isEnded) this.#parts.run(code);
  }
}
