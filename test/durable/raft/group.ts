/** A Raft group that a test drives step by step. Nothing happens by itself, and only the test loses messages. */
import { emptyBase, firstBase } from "../../../src/durable/raft/bootstrap.ts";
import { defaultRaftSettings, type Effect, type RaftSettings } from "../../../src/durable/raft/host.ts";
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";
import type { Message } from "../../../src/durable/raft/messages.ts";
import { Raft } from "../../../src/durable/raft/raft.ts";
import type { Base } from "../../../src/durable/raft/types.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";

export const bytes = (text: string) => new TextEncoder().encode(text);

export interface Node {
  readonly raft: Raft;
  readonly storage: MemoryStorage;
  /** All that it has emitted since it started, or since `forget`. */
  effects: Effect[];
  /** The sync that it waits for. */
  sync?: number | undefined;
}

export class TestGroup {
  nowMs = 0;
  readonly nodes = new Map<string, Node>();
  /** Their messages are lost, in both directions. */
  readonly cutOff = new Set<string>();
  /** Their syncs wait. */
  readonly slowDisks = new Set<string>();
  /** While this is false, the test carries the snapshots. */
  carriesSnapshots = true;
  readonly #settings: RaftSettings;
  readonly #random = seededRandom(1);

  /** The first voter leads, and all members have committed all entries. */
  constructor(voters: string[], learners: string[] = [], settings: Partial<RaftSettings> = {}) {
    this.#settings = { ...defaultRaftSettings, ...settings };
    const ids = [...voters, ...learners];
    for (const id of ids) this.start(id, new MemoryStorage(id === ids[0] ? firstBase(id) : emptyBase));
    for (let count = 1; count <= voters.length; count++) {
      this.settle();
      this.raft(ids[0]!).changeMembers({ voters: ids.slice(0, count), learners: ids.slice(count) });
    }
    this.tick(5);
    this.forget();
  }

  raft(id: string): Raft {
    return this.nodes.get(id)!.raft;
  }

  storage(id: string): MemoryStorage {
    return this.nodes.get(id)!.storage;
  }

  /** Starts a process, which replaces any other of this ID. */
  start(id: string, storage = this.storage(id), appliedIndex = storage.base.index): Node {
    const raft = new Raft({
      ...this.#settings,
      id,
      storage,
      appliedIndex,
      random: this.#random,
      now: () => this.nowMs,
    });
    const node = { raft, storage, effects: [] };
    this.nodes.set(id, node);
    return node;
  }

  backUp(id: string): MemoryStorage {
    const storage = this.storage(id);
    const copy = new MemoryStorage(storage.base);
    copy.saveVote(storage.term, storage.vote);
    copy.append(storage.base.index, storage.read(storage.base.index, Infinity));
    return copy;
  }

  /** Runs one node until it has nothing more to do. @returns its messages, which are not delivered */
  step(id: string): Message[] {
    const node = this.nodes.get(id)!;
    const messages: Message[] = [];
    for (;;) {
      if (node.sync !== undefined && !this.slowDisks.has(id)) {
        node.raft.synced(node.sync);
        node.sync = undefined;
      }
      const effects = node.raft.take();
      if (effects.length === 0) return messages;
      node.effects.push(...effects);
      for (const effect of effects) {
        if (effect.type === "send") messages.push(effect.message);
        if (effect.type === "sync") node.sync = effect.number;
        if (effect.type === "sendSnapshot" && this.carriesSnapshots) this.carrySnapshot(id, effect.to);
      }
    }
  }

  deliver(messages: Message[]): void {
    for (const message of messages)
      if (!this.cutOff.has(message.from) && !this.cutOff.has(message.to)) this.raft(message.to).receive(message);
  }

  carrySnapshot(from: string, to: string): void {
    const sender = this.raft(from);
    const install = (base: Base) => this.storage(to).install(base);
    this.raft(to).receiveSnapshot(sender.describeSnapshot(to, sender.commitIndex)!, install);
    this.deliver(this.step(to));
    sender.snapshotEnded(to);
  }

  /** Delivers messages until there are none, while no time passes. */
  settle(): void {
    for (;;) {
      const messages = [...this.nodes.keys()].flatMap((id) => this.step(id));
      if (messages.length === 0) return;
      this.deliver(messages);
    }
  }

  /** Each tick takes 100 ms. */
  tick(count: number): void {
    this.settle();
    for (let left = count; left > 0; left--) {
      this.nowMs += 100;
      for (const { raft } of this.nodes.values()) if (raft.needsTicks) raft.tick();
      this.settle();
    }
  }

  /** Proposes each text, and delivers all that follows from it. */
  write(leader: string, ...texts: string[]): void {
    for (const text of texts) {
      this.raft(leader).propose(bytes(text));
      this.settle();
    }
  }

  /** Cuts a node off, and tells the others that it is down. */
  fail(id: string): void {
    this.cutOff.add(id);
    for (const { raft } of this.nodes.values()) raft.setAlive(id, false);
  }

  heal(): void {
    for (const id of this.cutOff) for (const { raft } of this.nodes.values()) raft.setAlive(id, true);
    this.cutOff.clear();
  }

  forget(): void {
    for (const node of this.nodes.values()) node.effects = [];
  }

  get leaders(): string[] {
    return [...this.nodes.keys()].filter((id) => this.raft(id).isLeader);
  }

  effectsOf<Type extends Effect["type"]>(id: string, type: Type) {
    return this.nodes.get(id)!.effects.filter((effect): effect is Effect & { type: Type } => effect.type === type);
  }

  /** The messages of all nodes, as in "a>b Ping". */
  get traffic(): string[] {
    const sends = [...this.nodes.keys()].flatMap((id) => this.effectsOf(id, "send"));
    return sends.map(({ message: { from, to, type } }) => `${from}>${to} ${type}`);
  }

  /** The committed proposals that are still in a node's log. */
  committed(id: string): string[] {
    const { base } = this.storage(id);
    const entries = this.storage(id)
      .read(base.index, Infinity)
      .slice(0, this.raft(id).commitIndex - base.index);
    return entries.flatMap(({ data }) => (data ? [new TextDecoder().decode(data)] : []));
  }
}
