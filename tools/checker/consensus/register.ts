/** Replicas that run the consensus alone. Their state is a register, to which each write appends. */
import { Consensus } from "../../../src/durable/queue/consensus/consensus.ts";
import { GrantedLeases, leaseMs } from "../../../src/durable/queue/consensus/leases.ts";
import type { Input } from "../../../src/durable/queue/consensus/messages.ts";
import { noVoters, type VoterList } from "../../../src/durable/queue/consensus/voter-list.ts";
import { highestTermOf, judge } from "../../../src/durable/queue/consensus/votes.ts";

const blank = () => ({ vote: { term: 0, leader: "" }, voters: noVoters, term: 0, position: 0, value: "" });
const knownOf = (list: VoterList) => ({ list, hasSeen: () => false });

class Node {
  readonly name: string;
  copyId: string;
  state = blank();
  /** While the disk is failing: the outdated state that a restart would load. */
  stale: Node["state"] | undefined;
  leases = new GrantedLeases();
  /** Its term as a leader, and the register's value at each position. */
  leading: { consensus: Consensus; values: string[] } | undefined;

  constructor(name: string) {
    this.name = name;
    this.copyId = name;
  }
}

/** Replicas are named by letters. Each method throws if a confirmed write is undone, or a read is stale. */
export class Register {
  /** The latest value that any leader has confirmed. */
  confirmed = "";
  now = 0;
  readonly counts = { elections: 0, changes: 0, reads: 0, oneVoter: 0, twoVoters: 0 };
  readonly #nodes: Map<string, Node>;
  #serial = 0;
  #timers: { at: number; fire(): void }[] = [];

  constructor(names: string, voters: string) {
    this.#nodes = new Map([...names].map((name) => [name, new Node(name)]));
    const list = { ...noVoters, ...this.#membership(voters), lineage: "first", since: 1, term: 1 };
    for (const node of this.#nodes.values()) node.state.voters = list;
  }

  of(name: string): Consensus | undefined {
    return this.#node(name).leading?.consensus;
  }

  /** Campaigns in a term that the others have not voted in, and gets their votes. @returns whether it is elected */
  elect(name: string, others: string): boolean {
    this.stand(name, others);
    this.collect(name, others);
    this.pass(leaseMs);
    return this.of(name)?.phase === "elected";
  }

  stand(name: string, heardOf = ""): void {
    const node = this.#node(name);
    const term = 1 + Math.max(...[name, ...heardOf].map((one) => highestTermOf(this.#node(one).state)));
    const known = knownOf(node.state.voters);
    node.leading = { consensus: new Consensus({ name, copyId: node.copyId, term, known, copies: 2 }), values: [""] };
    this.#step(node, { type: "replicas", names: [...this.#nodes.keys()].filter((other) => other !== name) });
    this.#sync(node);
  }

  /** Begins a session with each of the others, and counts the votes. */
  collect(name: string, others: string): void {
    const node = this.#node(name);
    for (const other of others) this.#connect(node, this.#node(other));
    this.#step(node, { type: "count", leases: node.leases.open(this.now), hasLeft: () => false });
  }

  /** Sends the leader's state to a follower. @returns a function that delivers the reply */
  send(name: string, to: string): () => void {
    const [node, follower] = [this.#node(name), this.#node(to)];
    if (this.of(name)?.progressOf(to).state === "voting") this.#connect(node, follower);
    const { leading } = node;
    const progress = leading?.consensus.progressOf(to);
    if (leading === undefined || progress!.state !== "following" || follower.leading !== undefined) return () => {};
    if (judge(follower.state, { term: leading.consensus.term, leader: name }) !== "repeated") return () => {};
    follower.state = { ...node.state, vote: follower.state.vote };
    follower.leases.grant(name, this.now);
    const grant = { sentAt: this.now, round: leading.consensus.round };
    const [position, isDurable, { copyId }] = [leading.values.length - 1, !follower.stale, follower];
    return () => {
      if (node.leading !== leading || progress!.copyId !== copyId || progress!.position > position) return;
      this.#step(node, { type: "reply", from: to, grant, isDurable });
      this.#step(node, { type: "copied", replica: to, position });
    };
  }

  copy(name: string, others: string): void {
    for (const other of others) this.send(name, other)();
  }

  write(name: string): void {
    const node = this.#node(name);
    if (this.of(name)?.phase !== "elected") return;
    node.state.value += `${++this.#serial},`;
    this.#append(node);
    this.#sync(node);
  }

  /** @returns undefined unless the leader may answer from its own copy */
  read(name: string): string | undefined {
    const { consensus, values } = this.#node(name).leading ?? {};
    if (!consensus?.holdsLease(this.now) || consensus.confirmed === 0) return undefined;
    if (values![consensus.confirmed] !== this.confirmed) throw new Error(`${name} reads a stale value`);
    this.counts.reads++;
    return this.confirmed;
  }

  /**
   * @param isMarked - whether the list stays binding with fewer than three voters
   * @returns whether the consensus has taken the change
   */
  setVoters(name: string, voters: string, isMarked = false): boolean {
    const before = this.of(name)?.list;
    const mark = isMarked && before !== undefined ? { since: before.since } : undefined;
    this.#step(this.#node(name), { type: "change", to: { ...this.#membership(voters), mark } });
    const isTaken = this.of(name)?.list !== before;
    if (isTaken) this.counts.changes++;
    if (isTaken && voters.length < 3) this.counts[voters.length === 1 ? "oneVoter" : "twoVoters"]++;
    return isTaken;
  }

  recover(name: string): void {
    this.#step(this.#node(name), { type: "recover", to: this.#membership(name) });
  }

  pass(forMs: number): void {
    this.now += forMs;
    const due = this.#timers.filter(({ at }) => at <= this.now);
    this.#timers = this.#timers.filter(({ at }) => at > this.now);
    for (const { fire } of due) fire();
  }

  /** From now until its restart, the replica stores nothing. */
  failDisk(name: string): void {
    const node = this.#node(name);
    node.stale ??= { ...node.state };
    this.#sync(node);
  }

  restart(name: string): void {
    const node = this.#node(name);
    Object.assign(node, { state: node.stale ?? node.state, stale: undefined, leading: undefined });
    node.leases = new GrantedLeases();
    node.leases.grant("", this.now);
  }

  /** Empties a replica as a leader empties a standby: it keeps only its list. */
  wipe(name: string): void {
    const node = this.#node(name);
    this.restart(name);
    node.state = { ...blank(), voters: node.state.voters };
    node.copyId = `${name}${++this.#serial}`;
  }

  clone(name: string, to: string): void {
    const { copyId, state } = this.#node(name);
    Object.assign(this.#node(to), { copyId, state: { ...state } });
  }

  #node(name: string): Node {
    return this.#nodes.get(name)!;
  }

  #membership(names: string) {
    const voters = [...names].map(
      (name) => ({ id: this.#node(name).copyId, kind: "directory", address: name }) as const,
    );
    return { voters, copies: 2 };
  }

  #connect(node: Node, voter: Node): void {
    if (node.leading === undefined) return;
    const { consensus } = node.leading;
    const vote = { term: consensus.term, leader: node.name };
    if (judge(voter.state, vote) === "refused") return;
    const { name: replica, copyId, state } = voter;
    voter.leading = undefined;
    state.vote = vote;
    const [known, leases] = [knownOf(state.voters), voter.leases.open(this.now)];
    this.#step(node, { type: "link", replica, state: "voting" });
    this.#step(node, { type: "vote", from: replica, copyId, isDurable: !voter.stale, known, leases });
    if ((state.term - node.state.term || state.position - node.state.position) > 0 && node.leading !== undefined)
      Object.assign(node.state, { term: state.term, position: state.position, value: state.value });
    this.#step(node, { type: "merged", replica });
    for (const next of ["copying", "following"] as const) this.#step(node, { type: "link", replica, state: next });
  }

  #append(node: Node): number {
    const { consensus, values } = node.leading!;
    const position = values.push(node.state.value) - 1;
    if (consensus.phase === "elected") Object.assign(node.state, { term: consensus.term, position });
    return position;
  }

  #sync(node: Node): void {
    if (node.leading === undefined) return;
    this.#step(node, { type: "written", position: node.leading.values.length - 1, isDurable: !node.stale });
  }

  #step(node: Node, input: Input): void {
    const { leading } = node;
    if (leading === undefined) return;
    const { consensus, values } = leading;
    const before = consensus.confirmed;
    const effects = consensus.step(input);
    if (consensus.confirmed > before) this.#noteConfirmed(values[consensus.confirmed]!);
    for (const effect of effects) {
      if (effect.type === "resign") node.leading = undefined;
      else if (effect.type === "wait") {
        const fire = () => node.leading === leading && this.#step(node, { type: "waited" });
        this.#timers.push({ at: this.now + effect.forMs, fire });
      } else if (effect.type === "vote") {
        node.state.vote = { term: consensus.term, leader: node.name };
        this.#step(node, { type: "voted" });
      } else {
        if (effect.type === "begin") this.counts.elections++;
        node.state.voters = effect.list;
        this.#step(node, { type: "stored", position: this.#append(node) });
        this.#sync(node);
      }
    }
  }

  /** A late reply may confirm a value that a later leader has already extended. */
  #noteConfirmed(value: string): void {
    if (value.startsWith(this.confirmed)) this.confirmed = value;
    else if (!this.confirmed.startsWith(value)) throw new Error(`${value} undoes the confirmed ${this.confirmed}`);
  }
}
