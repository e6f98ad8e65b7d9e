/** A simulated Raft group: its replicas' disks, and processes that carry out Raft's effects as a real host would. */
import { emptyBase, firstBase, recoverAsOnlyVoter } from "../../../src/durable/raft/bootstrap.ts";
import { decodeMessage, encodeMessage } from "../../../src/durable/raft/codec.ts";
import type { Effect, RaftSettings } from "../../../src/durable/raft/host.ts";
import type { InstallSnapshot, Message } from "../../../src/durable/raft/messages.ts";
import { Raft } from "../../../src/durable/raft/raft.ts";
import type { Base, Entry, ReplicaId } from "../../../src/durable/raft/types.ts";
import { BufferedStorage, type Disk, diskAt, type State } from "./disk.ts";
import { applied, check, History } from "./history.ts";
import type { World } from "./world.ts";

const tickMs = 100;

/** Raft's settings, and the habits of the hosts. */
export interface Settings extends RaftSettings {
  /** A host collects inputs for up to this long before it takes the effects. */
  readonly maxBatchMs: number;
  /** Whether messages pass through the codec, which is slower. */
  readonly isEncoded: boolean;
}

/** A stored copy, and the processes that run it. */
export interface Replica {
  readonly id: ReplicaId;
  readonly disk: Disk;
  holder?: Process | undefined;
  /** It has lost the directory, and has not noticed yet. None of its syncs ends. */
  formerHolder?: Process | undefined;
}

/** How often the rarer things have happened, which shows that a search has reached them. */
export type Counts = Record<
  "elections" | "commits" | "changes" | "reads" | "snapshots" | "crashes" | "takeovers" | "recoveries",
  number
>;

/** All replicas that exist, whether or not they are members. */
export class Group {
  readonly world: World;
  readonly settings: Settings;
  readonly replicas = new Map<ReplicaId, Replica>();
  readonly counts: Counts = {
    elections: 0,
    commits: 0,
    changes: 0,
    reads: 0,
    snapshots: 0,
    crashes: 0,
    takeovers: 0,
    recoveries: 0,
  };
  history = new History();
  /** For faults that aim at the moments at which a replica campaigns, wins or votes. */
  onCampaign: ((candidate: Replica) => void) | undefined;
  onElected: ((leader: Replica) => void) | undefined;
  onVoted: ((voter: Replica) => void) | undefined;
  #replicaCount = 0;

  constructor(world: World, settings: Settings) {
    this.world = world;
    this.settings = settings;
  }

  get all(): Replica[] {
    return [...this.replicas.values()];
  }

  /** The processes that believe that they lead, rightly or not. */
  get leaders(): Process[] {
    return this.all
      .flatMap(({ holder, formerHolder }) => [holder, formerHolder])
      .filter((process): process is Process => process?.raft.isLeader === true);
  }

  /** Starts a new replica. The first one is the group's only voter, and later ones are empty. */
  add(): Replica {
    const id = `r${++this.#replicaCount}`;
    const replica = { id, disk: diskAt(this.#replicaCount === 1 ? firstBase(id) : emptyBase) };
    this.replicas.set(id, replica);
    this.start(replica);
    return replica;
  }

  remove(replica: Replica): void {
    replica.holder = replica.formerHolder = undefined;
    this.replicas.delete(replica.id);
  }

  start(replica: Replica): void {
    if (replica.holder !== undefined || !this.replicas.has(replica.id)) return;
    replica.holder = new Process(this, replica);
    replica.holder.call(() => {});
  }

  /** The disk keeps none of the unsynced changes, or some of the oldest. */
  crash(replica: Replica): void {
    const storage = replica.holder?.storage;
    if (storage === undefined) return;
    if (this.world.chance(50)) storage.sync(this.world.dice.between(0, storage.unsyncedCount));
    replica.holder = undefined;
    this.counts.crashes++;
  }

  restart(replica: Replica): void {
    this.crash(replica);
    this.start(replica);
  }

  /** Another process takes the directory, while the former holder runs on for a while. */
  takeOver(replica: Replica): void {
    if (replica.holder === undefined || replica.formerHolder !== undefined) return;
    replica.formerHolder = replica.holder;
    this.restart(replica);
    this.counts.takeovers++;
    this.world.after(this.world.upTo(3_000), () => {
      replica.formerHolder = undefined;
    });
  }

  /** Continues from this replica's disk alone. */
  recover(survivor: Replica): void {
    this.crash(survivor);
    survivor.formerHolder = undefined;
    for (const replica of this.all) if (replica !== survivor) this.remove(replica);
    recoverAsOnlyVoter(survivor.disk.storage, survivor.id);
    this.history = new History();
    this.counts.recoveries++;
    this.start(survivor);
  }

  /** Carries a message within its history. A former holder gets most of the messages that it would accept. */
  transmit({ from, to, term }: Message | InstallSnapshot, deliver: (receiver: Process) => void): void {
    const { history, world } = this;
    world.transmit(from, to, () => {
      const { holder, formerHolder } = this.replicas.get(to) ?? {};
      const isForFormer = formerHolder !== undefined && world.chance(formerHolder.raft.term >= term ? 90 : 10);
      const receiver = isForFormer ? formerHolder : holder;
      if (receiver !== undefined && history === this.history) receiver.call(() => deliver(receiver));
    });
  }
}

/** A Raft with its host, from a start to a crash. */
export class Process {
  readonly replica: Replica;
  readonly storage: BufferedStorage;
  readonly raft: Raft;
  state: State;
  /** Until then the process does nothing, while its clock runs. */
  stalledUntilMs = 0;
  readonly #group: Group;
  readonly #world: World;
  /** For each open read, the last index that was committed when it began. */
  readonly #reads = new Map<number, number>();
  #readCount = 0;
  /** The AppendEntries that have arrived while this process held the directory, and that it has not acknowledged. */
  #unansweredCount = 0;
  #requestedSync = 0;
  #isSyncing = false;
  #isTicking = false;
  #isTakeDue = false;

  constructor(group: Group, replica: Replica) {
    const { world, settings } = group;
    this.#group = group;
    this.#world = world;
    this.replica = replica;
    this.state = replica.disk.state;
    this.storage = new BufferedStorage(replica.disk, (after, entries) => this.#checkAppend(after, entries));
    const clockSpeed = world.dice.between(960, 1_040) / 1_000;
    const clockOffsetMs = world.upTo(1e6);
    this.raft = new Raft({
      ...settings,
      id: replica.id,
      storage: this.storage,
      appliedIndex: this.state.appliedIndex,
      random: { below: (count) => world.dice.between(0, count - 1) },
      now: () => clockOffsetMs + world.nowMs * clockSpeed,
    });
  }

  get openReadCount(): number {
    return this.#reads.size;
  }

  /** Gives Raft an input, and carries out its effects. */
  call(input: (raft: Raft) => void): void {
    this.#whenAwake(() => {
      input(this.raft);
      const { maxBatchMs } = this.#group.settings;
      if (maxBatchMs === 0) this.#take();
      else if (!this.#isTakeDue) {
        this.#isTakeDue = true;
        this.#world.after(this.#world.upTo(maxBatchMs), () => this.#whenAwake(() => this.#take()));
      }
    });
  }

  read(): void {
    this.call((raft) => {
      this.#reads.set(++this.#readCount, this.#group.history.lastCommitted.index);
      raft.read(this.#readCount);
    });
  }

  /** Drops the entries that the saved state has, except for the last few. */
  compact(keptCount: number): void {
    this.call((raft) => raft.compact(this.storage.savedState.appliedIndex - keptCount));
  }

  sendSnapshot(to: ReplicaId): void {
    const { state } = this;
    const message = this.raft.describeSnapshot(to, state.appliedIndex);
    const durationMs = this.#world.upTo(100);
    if (message !== undefined)
      this.#world.after(durationMs, () =>
        this.#group.transmit(message, (receiver) =>
          receiver.raft.receiveSnapshot(message, (base) => receiver.#install(base, state)),
        ),
      );
    this.#later(durationMs + 50, (raft) => raft.snapshotEnded(to));
  }

  #whenAwake(action: () => void): void {
    const world = this.#world;
    if (this.replica.holder !== this && this.replica.formerHolder !== this) return;
    if (this.stalledUntilMs <= world.nowMs) action();
    else world.after(this.stalledUntilMs - world.nowMs + world.upTo(1), () => this.#whenAwake(action));
  }

  #take(): void {
    this.#isTakeDue = false;
    for (const effect of this.raft.take()) this.#carryOut(effect);
    if (this.#isTicking || !this.raft.needsTicks) return;
    this.#isTicking = true;
    this.#later(tickMs, (raft) => {
      this.#isTicking = false;
      raft.tick();
    });
  }

  #later(delayMs: number, input: (raft: Raft) => void): void {
    this.#world.after(delayMs, () => this.call(input));
  }

  #carryOut(effect: Effect): void {
    const group = this.#group;
    switch (effect.type) {
      case "role":
        if (effect.role === "candidate") group.onCampaign?.(this.replica);
        if (effect.role !== "leader") break;
        group.history.elected(this.replica.id, effect.term);
        group.counts.elections++;
        group.onElected?.(this.replica);
        break;
      case "commit":
        this.#apply(effect.index);
        break;
      case "send":
        this.#send(effect.message);
        break;
      case "sync":
        this.#requestedSync = effect.number;
        this.#sync();
        break;
      case "read": {
        const minIndex = this.#endRead(effect.id);
        if (this.replica.holder !== this) break;
        check(effect.index >= minIndex, "linearizable reads", `${this.replica.id} reads without entry ${minIndex}`);
        check(effect.index <= this.state.appliedIndex, "liveness", "a read waits for an entry that is not committed");
        group.counts.reads++;
        break;
      }
      case "readRefused":
        this.#endRead(effect.id);
        break;
      case "sendSnapshot":
        this.sendSnapshot(effect.to);
        break;
      case "entriesLost":
      case "diverged":
        check(false, "no false loss", `${effect.member} is accused, although no disk loses what it has synced`);
    }
  }

  #endRead(id: number): number {
    const minIndex = this.#reads.get(id);
    check(minIndex !== undefined, "linearizable reads", "a read is answered twice");
    this.#reads.delete(id);
    return minIndex;
  }

  #checkAppend(after: number, entries: readonly Entry[]): void {
    check(after >= this.state.appliedIndex, "state machine safety", `${this.replica.id} replaces an applied entry`);
    this.#group.history.appended(this.storage, after, entries);
  }

  #apply(commitIndex: number): void {
    const { history, counts, all, leaders } = this.#group;
    const { appliedIndex } = this.state;
    check(commitIndex <= this.storage.lastIndex, "state machine safety", "an entry beyond the log is committed");
    for (const entry of this.storage.read(appliedIndex, Infinity).slice(0, commitIndex - appliedIndex)) {
      this.state = applied(this.state, entry);
      if (this.state.appliedIndex > history.lastCommitted.index) counts[entry.members ? "changes" : "commits"]++;
      history.reached(this.state, entry.term);
    }
    // A real host saves its state now and then, so a restart forgets some of what was committed.
    if (this.#world.chance(70)) this.storage.saveState(this.state);
    history.checkElectability(new Map(all.map(({ id, disk }) => [id, disk.storage])));
    // This is the worst moment for a deposed leader to be asked.
    for (const leader of leaders) if (leader.raft.term < this.raft.term) this.#world.after(0, () => leader.read());
  }

  /** One sync runs at a time. The directory is checked at its end, and Raft hears of that a moment later. */
  #sync(): void {
    if (this.#isSyncing) return;
    this.#isSyncing = true;
    const number = this.#requestedSync;
    const count = this.storage.unsyncedCount;
    this.#world.after(this.#world.drawSyncMs(), () => {
      if (this.replica.holder !== this) return;
      this.storage.sync(count);
      this.#later(this.#world.upTo(1), (raft) => {
        this.#isSyncing = false;
        if (this.#requestedSync > number) this.#sync();
        raft.synced(number);
      });
    });
  }

  #send(message: Message): void {
    const group = this.#group;
    if (message.type === "RequestVoteReply" && message.isGranted) {
      group.history.voted(message.from, message.term, message.to);
      group.onVoted?.(this.replica);
    }
    if (message.type === "AppendEntries" && message.entries.length > 1) {
      const bytes = message.entries.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
      check(bytes <= group.settings.maxBytesPerMessage, "flow control", `a message has ${bytes} bytes`);
    }
    const received = group.settings.isEncoded ? (decodeMessage(encodeMessage(message)) as Message) : message;
    // A leader counts such a reply toward its reads, although the directory's new holder may have voted for another.
    if (message.type === "AppendEntriesReply")
      check(this.#unansweredCount-- > 0, "linearizable reads", `${message.from} answers without its directory`);
    group.transmit(message, (receiver) => {
      if (message.type === "AppendEntries" && receiver.replica.holder === receiver) receiver.#unansweredCount++;
      receiver.raft.receive(received);
    });
  }

  #install(base: Base, state: State): void {
    check(base.index > this.state.appliedIndex, "state machine safety", "a snapshot undoes applied entries");
    this.storage.installSnapshot(base, state);
    this.state = state;
    this.#group.counts.snapshots++;
  }
}
