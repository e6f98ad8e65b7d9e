/**
 * Polls tell a peer that gossip has arrived, without a link to anybody but its neighbors.
 *
 * A poll floods the overlay. Each peer sends its ack to the neighbor that brought the poll first, and acks go back along
 * these links (a convergecast). A frozen peer passes no poll on, so it holds up nobody's ack but its own.
 */
import { backoffMs } from "../backoff.js";
import type { Neighbor, PeerId } from "../identity.js";
import type { Members } from "../members.js";
import type { Poll, PollAck, PollKind } from "../message.js";
import { Budget } from "../pace.js";
import type { PartIo } from "../part.js";
import { setRecent } from "../recent.js";
import { never, type Timer } from "../timers.js";
import type { TopicFeed } from "./topic-feed.js";

/** Polls whose way back is remembered. Acks come within seconds, and all peers of a large network may poll at once. */
const routesMax = 16_384;
/**
 * The budget of the whole network for `read` polls, in acks. Every peer sees every poll, so all count alike. A poll costs
 * some eight frames for each peer, so this is a few percent of one core, whatever the size.
 */
const acksPerSecond = 200;
const acksBurst = 1_000;
/** The pause between two looks at the budget, or at an ack that must wait. */
const lookMs = 10;
/** An ack that must wait is given up after this time. Its poller asks again. */
const deferredMaxMs = 10_000;
/** The longest pause before a poll is repeated for missing acks. */
const repeatMaxMs = 8_000;

/** What polls need of the other parts. */
export interface PollSources {
  readonly self: PeerId;
  readonly members: Members;
  readonly feed: TopicFeed;
  /** The peers whose acks count. */
  targets(): Iterable<PeerId>;
  hasNeighbors(): boolean;
  /** The version that this peer has of a log. */
  versionOf(id: PeerId): number;
  /** Writes this peer's last changes into its log. */
  writeChanges(now: number): void;
  /** Whether direct messages to a peer are unconfirmed. */
  isSendingTo(id: PeerId): boolean;
  /** The time in which gossip reaches all peers, if none is stopped. */
  spreadMs(): number;
  /** How long a peer may hold a change back, unless a poll asks for it. */
  pauseMs(): number;
}

/** The callers that share a poll. */
interface Round {
  readonly kind: PollKind;
  readonly ends: ((now: number) => void)[];
  /** When a `read` ends, with or without its acks. */
  deadline: number;
  pollAt: number;
  readonly nonces: number[];
  /** The peers that it waits for: `Infinity` until their ack, and then the version of their log that must be here. */
  readonly awaited: Map<PeerId, number>;
}

/** The polls of one peer, and its part in those of others. */
export class Polls {
  readonly #sources: PollSources;
  readonly #io: PartIo<never>;
  readonly #timer: Timer;
  readonly #budget = new Budget(acksPerSecond, acksBurst);
  /** By nonce: the neighbor that brought the poll. Undefined for own polls. */
  readonly #routes = new Map<number, Neighbor | undefined>();
  readonly #rounds = new Set<Round>();
  readonly #deferred = new Map<Poll, number>();

  constructor(sources: PollSources, io: PartIo<never>) {
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("poll-peers", (now) => this.#timeout(now));
  }

  /** Calls back when all living peers have acknowledged a poll that begins after this call. See {@link PollKind}. */
  begin(now: number, kind: PollKind, end: (now: number) => void): void {
    const deadline = kind === "read" ? now + this.#sources.pauseMs() + this.#sources.spreadMs() : never;
    const round = [...this.#rounds].find(
      // A round that waits for the budget takes no late callers, or it would never end for the first ones.
      (one) => one.kind === kind && one.nonces.length === 0 && one.deadline + lookMs >= deadline,
    );
    if (round === undefined) {
      this.#rounds.add({ kind, ends: [end], deadline, pollAt: now, nonces: [], awaited: new Map() });
    } else round.ends.push(end);
    this.#timer.setBy(now);
  }

  /** Whether the network has seen few `read` polls lately. */
  isCalm(now: number): boolean {
    return this.#budget.isHalfFull(now);
  }

  receive(now: number, from: Neighbor, poll: Poll, isPassedOn: boolean): void {
    if (this.#routes.has(poll.nonce)) return;
    setRecent(this.#routes, poll.nonce, from, routesMax);
    if (isPassedOn) this.#sources.feed.spreadPoll(now, poll, from);
    if (poll.kind === "read") {
      this.#budget.spend(now, this.#sources.members.present);
      this.#sources.writeChanges(now);
    }
    if (this.#acknowledge(now, poll)) return;
    setRecent(this.#deferred, poll, now + deferredMaxMs, routesMax);
    this.#timer.setBy(now + lookMs);
  }

  acked(now: number, ack: PollAck): void {
    const back = this.#routes.get(ack.nonce);
    if (back !== undefined) {
      this.#sources.feed.sendAck(now, back, ack);
      return;
    }
    for (const round of this.#rounds) {
      if (!round.nonces.includes(ack.nonce) || !round.awaited.has(ack.id)) continue;
      round.awaited.set(ack.id, round.kind === "read" ? ack.version : 0);
    }
    this.changed(now, ack.id);
  }

  /** The log or the status of a peer has changed. */
  changed(now: number, id: PeerId): void {
    for (const { awaited } of this.#rounds) {
      const version = awaited.get(id);
      if (version === undefined) continue;
      if (this.#sources.versionOf(id) >= version || !this.#sources.members.isPresent(id)) awaited.delete(id);
      if (awaited.size === 0 || this.#sources.members.statusOf(id) === "suspect") this.#timer.setBy(now);
    }
  }

  /** Any round may have fewer peers to wait for. */
  review(now: number): void {
    if (this.#rounds.size > 0) this.#timer.setBy(now);
  }

  /** @returns false if the ack must wait */
  #acknowledge(now: number, { nonce, kind, id, version }: Poll): boolean {
    const { self, feed, versionOf, isSendingTo } = this.#sources;
    if (kind !== "read" && versionOf(id) < version) return false;
    // Requests take another way than the ack. A peer that drains must get them first, so that it can refuse them.
    if (kind === "drain" && isSendingTo(id)) return false;
    const back = this.#routes.get(nonce);
    if (back !== undefined) feed.sendAck(now, back, { nonce, id: self, version: versionOf(self) });
    return true;
  }

  #timeout(now: number): void {
    this.#timer.clear();
    for (const [poll, until] of this.#deferred) {
      if (this.#acknowledge(now, poll) || now >= until) this.#deferred.delete(poll);
      else this.#timer.setBy(now + lookMs);
    }
    const targets = this.#rounds.size === 0 ? undefined : new Set(this.#sources.targets());
    for (const round of [...this.#rounds]) {
      if (round.nonces.length === 0) for (const id of targets!) round.awaited.set(id, never);
      for (const id of round.awaited.keys()) if (!targets!.has(id)) round.awaited.delete(id);
      if (now >= round.deadline || ![...round.awaited.keys()].some((id) => this.#isAwaited(round, id))) {
        this.#rounds.delete(round);
        for (const end of round.ends) end(now);
      } else {
        if (now >= round.pollAt) this.#poll(now, round);
        this.#timer.setBy(Math.min(round.pollAt, round.deadline));
      }
    }
  }

  /** A suspect may be cleared, and must then know what was written. But a peer without neighbors buries nobody. */
  #isAwaited({ kind }: Round, id: PeerId): boolean {
    const { members, hasNeighbors } = this.#sources;
    return members.statusOf(id) === "alive" || (kind === "write" && hasNeighbors());
  }

  #poll(now: number, round: Round): void {
    const { self, feed, members, versionOf, writeChanges, spreadMs } = this.#sources;
    const { kind, nonces } = round;
    if (kind === "read" && !this.#budget.take(now, members.present)) {
      round.pollAt = now + lookMs;
      return;
    }
    // A poll or an ack is lost only with a link, so repeats are rare and may be slow.
    round.pollAt = now + backoffMs(nonces.length + 1, spreadMs(), Math.max(repeatMaxMs, spreadMs()));
    if (kind === "read") round.deadline = Math.min(round.deadline, now + spreadMs());
    else writeChanges(now);
    const nonce = this.#io.random.below(2 ** 24) * 2 ** 24 + this.#io.random.below(2 ** 24);
    nonces.push(nonce);
    setRecent(this.#routes, nonce, undefined, routesMax);
    feed.spreadPoll(now, { nonce, kind, id: self, version: versionOf(self) });
  }
}
