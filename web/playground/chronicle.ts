/**
 * The state of a run, computed from the lines of its trace. It works the same for a live run and for a trace file. All
 * times are virtual milliseconds since the start.
 */
import type { TraceLine, TraceWriter } from "../../src/sim/trace/trace-lines.ts";
import { type MessageSpread, type Remark, type Status, statuses } from "./frames.ts";

interface TrackedPeer {
  readonly number: number;
  status: Status;
  /** How many messages had been published when it started. It is expected to get only the later ones. */
  readonly publishedBefore: number;
  frozenUntil: number;
  slowUntil: number;
  /** Whether most others had declared it dead while it was killed or frozen, and have not taken that back. */
  isKnownDead: boolean;
  /** Whether some peer still holds it dead by a verdict that was wrong. */
  isWronglyDead: boolean;
  side: number;
  hadMs: number;
  /** The newest epoch of this peer that any peer has named. An epoch is a start time, in milliseconds since 1970. */
  epoch: number;
  readonly suspectedBy: Set<number>;
  readonly deadFor: Set<number>;
}

interface Link {
  readonly a: number;
  readonly b: number;
  /** A bit for each end that has reported the link: 1 for `a`, 2 for `b`. */
  ends: number;
  /** Key of the last message that went over the link. */
  carried: string;
}

type Spread = { -readonly [Field in keyof MessageSpread]: MessageSpread[Field] } & { readonly key: string };

const recentMax = 24;
const remarksMax = 200;

/** Follows one run. Feed it all lines of the trace, in order. */
export class Chronicle {
  /** Time from publishing until each peer that {@link last} counts had it, ascending. */
  readonly reachedMs: number[] = [];
  published = 0;
  delivered = 0;
  /** Deliveries that should happen: for each message, the peers that ran when it was published. */
  expected = 0;
  /** Those of the expected deliveries that have happened. A peer that catches up on older messages hides no loss. */
  arrived = 0;
  falseDeaths = 0;
  /** Changes whenever the result of {@link links} changes. */
  linksTurn = 0;
  /** Gets a copy of each line. */
  onLine: TraceWriter | undefined;
  readonly remarks: Remark[] = [];
  readonly recent: Spread[] = [];
  readonly #peers: TrackedPeer[] = [];
  readonly #numbers = new Map<string, number>();
  readonly #links = new Map<number, Link>();
  /** The non-neighbors that received the last message by direct fan-out. */
  readonly #fanoutReceivers = new Set<number>();
  /** The position of each message among all published ones, from 0, by its key. */
  readonly #positions = new Map<string, number>();
  /** For each recent message, the peers to which its publisher has sent it by direct fan-out. */
  readonly #sentDirectly = new WeakMap<Spread, Set<number>>();
  readonly #flooders = new Set<number>();
  #suspicion:
    | { readonly at: number; readonly by: number; count: number; readonly remark: { text: string } }
    | undefined;
  #at = 0;

  /** Number of peers that have ever started. */
  get size(): number {
    return this.#peers.length;
  }

  get last(): Spread | undefined {
    return this.recent.at(-1);
  }

  /** Number of peers that are killed or frozen now, and that most others have declared dead. */
  get deaths(): number {
    return this.#peers.filter((peer) => peer.isKnownDead && this.#isStopped(peer)).length;
  }

  get up(): number {
    let up = 0;
    for (const { status } of this.#peers) if (isUp(status)) up++;
    return up;
  }

  /** The number of the peer with this address or id. Undefined for seeds. */
  numberOf(name: string): number | undefined {
    return this.#numbers.get(name);
  }

  advance(at: number): void {
    this.#at = at;
  }

  /** Notes that one peer has sent a published message to another. */
  sent(from: number, to: number, key: string, isDirect = false): void {
    const spread = this.recent.findLast((one) => one.key === key);
    if (spread === undefined) return;
    if (this.#isExpected(key, this.#peerOf(to))) spread.sent++;
    if (isDirect && from === spread.by) this.#sentDirectly.get(spread)!.add(to);
    const link = this.#links.get(linkKey(from, to));
    if (link === undefined && isDirect && spread === this.last) {
      this.#fanoutReceivers.add(to);
      this.linksTurn++;
    }
    if (link === undefined || link.carried === key) return;
    link.carried = key;
    if (spread === this.last) this.linksTurn++;
  }

  /** Takes the next line of the trace. */
  line(line: TraceLine): void {
    this.onLine?.(line);
    this.#at = line.at;
    if (line.peer === 0) this.#onFault(line);
    else this.#onPeerEvent(line, this.#peerOf(line.peer));
  }

  /** Whether a peer floods the network on purpose. Its messages are not counted. */
  isFlooder(number: number): boolean {
    return this.#flooders.has(number);
  }

  /** Writes the state of each peer into these arrays. */
  statusesInto(into: Uint8Array, hadMs: Float32Array, sides: Uint8Array): void {
    for (const [index, peer] of this.#peers.entries()) {
      into[index] = statuses.indexOf(this.#shown(peer));
      hadMs[index] = peer.hadMs;
      sides[index] = peer.side;
    }
  }

  /** All links between neighbors, and those of the last direct fan-out, with the `linkFields` of each. */
  links(): Int32Array {
    const all = new Int32Array((this.#links.size + this.#fanoutReceivers.size) * 3);
    const last = this.last?.key;
    let i = 0;
    for (const { a, b, carried } of this.#links.values()) {
      all[i++] = a;
      all[i++] = b;
      all[i++] = last !== undefined && carried === last ? 1 : 0;
    }
    for (const reader of this.#fanoutReceivers) {
      all[i++] = this.last!.by;
      all[i++] = reader;
      all[i++] = 2;
    }
    return all;
  }

  /** The links that only one end has reported, which alone sends messages over them. */
  oneWayLinks(): (readonly [from: number, to: number])[] {
    return [...this.#links.values()].flatMap(({ a, b, ends }) =>
      ends === 3 ? [] : [ends === 1 ? ([a, b] as const) : ([b, a] as const)],
    );
  }

  #shown(peer: TrackedPeer): Status {
    if (peer.status === "killed") return peer.isKnownDead ? "dead" : "killed";
    if (peer.status === "left") return "left";
    if (this.#at < peer.frozenUntil) return "frozen";
    if (this.#isSuspected(peer)) return "suspect";
    return this.#at < peer.slowUntil ? "slow" : peer.status;
  }

  /** Whether a peer is killed or frozen, so that the others are right to declare it dead. */
  #isStopped({ status, frozenUntil }: TrackedPeer): boolean {
    return status === "killed" || (status !== "left" && this.#at < frozenUntil);
  }

  #isDeadForMost({ deadFor, status }: TrackedPeer): boolean {
    return 2 * deadFor.size > this.up - (isUp(status) ? 1 : 0);
  }

  /** Whether any peer on the same side of a partition suspects this one, or considers it dead. */
  #isSuspected({ side, suspectedBy, deadFor }: TrackedPeer): boolean {
    for (const doubters of [suspectedBy, deadFor]) {
      for (const number of doubters) if (this.#peers[number - 1]!.side === side) return true;
    }
    return false;
  }

  #peerOf(number: number): TrackedPeer {
    for (let next = this.#peers.length + 1; next <= number; next++) this.#peers.push(newcomer(next, this.published));
    return this.#peers[number - 1]!;
  }

  #onPeerEvent(line: TraceLine, peer: TrackedPeer): void {
    // No line tells that the recovery period has cut a freeze short, but a peer that acts is not frozen.
    if (line.event !== "published") peer.frozenUntil = Math.min(peer.frozenUntil, line.at);
    switch (line.event) {
      case "started":
        this.#dropLinks(peer.number);
        this.#peers[peer.number - 1] = { ...newcomer(peer.number, this.published), side: peer.side };
        for (const spread of this.recent) spread.hasLatecomers = true;
        this.#numbers.set(String(line.id), peer.number);
        this.#numbers.set(String(line.address), peer.number);
        this.#flooders.delete(peer.number);
        break;
      case "joined":
        peer.status = "alive";
        break;
      case "link":
        this.#link(peer.number, line, true);
        break;
      case "unlink":
        this.#link(peer.number, line, false);
        break;
      case "published":
        this.#publish(line, peer);
        break;
      case "arrived":
        this.#arrive(line, peer);
        break;
      case "join":
      case "alive":
      case "suspect":
      case "dead":
      case "leave":
        this.#onStatus(line, peer);
        break;
      case "gap":
        this.#remark(`peer ${peer.number} was told that ${line.count} messages are lost`);
        break;
    }
  }

  #onStatus(line: TraceLine, by: TrackedPeer): void {
    const number = this.#numbers.get(String(line.subject));
    if (number === undefined) return;
    const subject = this.#peerOf(number);
    const epoch = Number(line.epoch);
    // The line is about an earlier start of this peer, and says nothing about the process that runs now.
    if (epoch < subject.epoch) return;
    subject.epoch = epoch;
    subject.suspectedBy.delete(by.number);
    if (line.event === "suspect") {
      if (subject.suspectedBy.size === 0 && subject.side === by.side) this.#suspected(by.number, number);
      subject.suspectedBy.add(by.number);
    } else if (line.event === "dead") this.#dead(subject, by);
    else if (line.event === "alive" || line.event === "join") {
      if (subject.deadFor.delete(by.number) || line.event === "alive") {
        const isLast = subject.deadFor.size === 0 && subject.suspectedBy.size === 0 && subject.side === by.side;
        if (isLast && isUp(subject.status)) this.#remark(`all know again that peer ${number} is alive`);
      }
      if (subject.deadFor.size === 0) subject.isWronglyDead = false;
      subject.isKnownDead &&= this.#isDeadForMost(subject);
    }
  }

  /** Writes one remark for all peers that one peer suspects at the same moment. */
  #suspected(by: number, subject: number): void {
    const last = this.#suspicion;
    if (last !== undefined && last.at === this.#at && last.by === by) {
      last.count++;
      last.remark.text = `peer ${by} suspects ${last.count} peers`;
      return;
    }
    const remark = this.#remark(`peer ${by} suspects peer ${subject}`);
    this.#suspicion = { at: this.#at, by, count: 1, remark };
  }

  #dead(subject: TrackedPeer, by: TrackedPeer): void {
    subject.deadFor.add(by.number);
    if (this.#isStopped(subject)) this.#noteKnownDeath(subject);
    else if (isUp(subject.status) && !subject.isWronglyDead && subject.side === by.side) {
      subject.isWronglyDead = true;
      this.falseDeaths++;
      this.#remark(`peer ${by.number} wrongly declares peer ${subject.number} dead`);
    }
  }

  /** Peers that start later never hear of a death, so a known death stays known however many of them come. */
  #noteKnownDeath(peer: TrackedPeer): void {
    if (peer.isKnownDead || !this.#isStopped(peer) || !this.#isDeadForMost(peer)) return;
    peer.isKnownDead = true;
    this.#remark(`most peers know that peer ${peer.number} is dead`);
  }

  #publish({ at, id, epoch, seq }: TraceLine, peer: TrackedPeer): void {
    if (this.isFlooder(peer.number)) return;
    const key = `${id}/${epoch}/${seq}`;
    this.#positions.set(key, this.published++);
    this.expected += this.up;
    this.recent.push({
      key,
      publishedAt: at,
      by: peer.number,
      peers: this.up,
      reached: 0,
      sent: 0,
      lastHop: 0,
      reachedDirectly: 0,
      hasLatecomers: false,
    });
    this.#sentDirectly.set(this.last!, new Set());
    this.#fanoutReceivers.clear();
    if (this.recent.length > recentMax) this.recent.shift();
    this.reachedMs.length = 0;
    for (const one of this.#peers) one.hadMs = -1;
    this.linksTurn++;
  }

  #arrive({ at, origin, epoch, seq, round }: TraceLine, peer: TrackedPeer): void {
    if (this.#flooders.size > 0 && this.isFlooder(this.#numbers.get(String(origin))!)) return;
    this.delivered++;
    const key = `${origin}/${epoch}/${seq}`;
    const spread = this.recent.findLast((one) => one.key === key);
    if (spread !== undefined && spread === this.last) peer.hadMs = at - spread.publishedAt;
    if (!this.#isExpected(key, peer)) return;
    this.arrived++;
    if (spread === undefined) return;
    spread.reached++;
    spread.lastHop = Math.max(spread.lastHop, Number(round));
    // The direct copy can be late, and one that other peers have passed on then comes first.
    if (round === 1 && this.#sentDirectly.get(spread)!.has(peer.number)) spread.reachedDirectly++;
    if (spread === this.last) this.reachedMs.push(peer.hadMs);
  }

  /** Whether a peer ran when the message with this key was published. */
  #isExpected(key: string, { publishedBefore }: TrackedPeer): boolean {
    return (this.#positions.get(key) ?? -1) >= publishedBefore;
  }

  #link(number: number, { address, neighbor }: TraceLine, isUp: boolean): void {
    const other = this.#numbers.get(String(address)) ?? this.#numbers.get(String(neighbor));
    if (other === undefined || other === number) return;
    const key = linkKey(number, other);
    const end = number < other ? 1 : 2;
    const link = this.#links.get(key);
    if (isUp) {
      if (link === undefined) {
        this.#links.set(key, { a: Math.min(number, other), b: Math.max(number, other), ends: end, carried: "" });
        this.linksTurn++;
      } else link.ends |= end;
    } else if (link !== undefined) {
      link.ends &= ~end;
      if (link.ends !== 0) return;
      this.#links.delete(key);
      this.linksTurn++;
    }
  }

  #dropLinks(number: number): void {
    if (number === this.last?.by) this.#fanoutReceivers.clear();
    else this.#fanoutReceivers.delete(number);
    for (const [key, { a, b }] of this.#links) if (a === number || b === number) this.#links.delete(key);
    this.linksTurn++;
  }

  #onFault(line: TraceLine): void {
    const numbers = Array.isArray(line.peers) ? (line.peers as number[]) : [];
    const peers = numbers.map((number) => this.#peerOf(number));
    this.#remark(describeFault(line, numbers));
    switch (line.event) {
      case "crash":
      case "leave":
        for (const peer of peers) {
          peer.status = line.event === "crash" ? "killed" : "left";
          peer.suspectedBy.clear();
          this.#dropLinks(peer.number);
          for (const other of this.#peers) {
            other.suspectedBy.delete(peer.number);
            other.deadFor.delete(peer.number);
          }
        }
        break;
      case "freeze":
      case "suspend":
        for (const peer of peers) peer.frozenUntil = line.at + Number(line.forMs);
        break;
      case "slow":
        for (const peer of peers) peer.slowUntil = line.at + Number(line.forMs);
        break;
      case "corrupt":
        if (line.misdeed === "flooder") for (const peer of peers) this.#flooders.add(peer.number);
        break;
      case "partition":
        for (const peer of this.#peers) peer.side = 0;
        for (const peer of peers) peer.side = 1;
        break;
      case "heal":
        for (const peer of this.#peers) peer.side = 0;
        break;
    }
    // No new verdict is needed if a peer stops that most others hold dead already, or if the majority shrinks.
    for (const peer of this.#peers) if (peer.deadFor.size > 0) this.#noteKnownDeath(peer);
  }

  #remark(text: string): { text: string } {
    const remark = { at: this.#at, text };
    this.remarks.push(remark);
    if (this.remarks.length > remarksMax) this.remarks.shift();
    return remark;
  }
}

function newcomer(number: number, publishedBefore: number): TrackedPeer {
  return {
    number,
    status: "joining",
    publishedBefore,
    frozenUntil: 0,
    slowUntil: 0,
    isKnownDead: false,
    isWronglyDead: false,
    side: 0,
    hadMs: -1,
    epoch: 0,
    suspectedBy: new Set(),
    deadFor: new Set(),
  };
}

function isUp(status: Status): boolean {
  return status !== "killed" && status !== "left" && status !== "dead";
}

function linkKey(a: number, b: number): number {
  return Math.min(a, b) * 0x100_0000 + Math.max(a, b);
}

/** A change to the network, in words. */
function describeFault(line: TraceLine, numbers: readonly number[]): string {
  const who =
    numbers.length === 0
      ? "nobody"
      : numbers.length <= 4
        ? `peer${numbers.length > 1 ? "s" : ""} ${numbers.join(", ")}`
        : `${numbers.length} peers`;
  const lasting = typeof line.forMs === "number" ? ` for ${line.forMs / 1_000} s` : "";
  switch (line.event) {
    case "crash":
      return `${who} killed`;
    case "freeze":
    case "suspend":
      return `${who} frozen${lasting}`;
    case "slow":
      return `${who} slow${lasting}: each message takes ${line.msPerInput} ms`;
    case "overload":
      return `${line.programs} other programs compete for CPU${lasting}`;
    case "partition":
      return numbers.length === 0 ? "the network is whole again" : `${who} cut off from the others`;
    case "cut":
      return `a connection from ${who} is cut`;
    case "heal":
      return "all connections are repaired";
    case "leave":
      return `${who} left`;
    case "join":
      return `${line.count} more peers started`;
    case "restart":
      return `${line.count} ended peers started again`;
    case "publish":
      return `${who} published`;
    default:
      return `${line.event}${numbers.length > 0 ? `, ${who}` : ""}${lasting}`;
  }
}
