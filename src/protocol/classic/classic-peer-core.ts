/** A classic peer: a member of the classic network that also sends messages of its own. */

import {
  type ClassicMessage,
  type ClassicPeerConfig,
  classicTimestamp,
  type Gossip,
  ipField,
} from "../core/classic.ts";
import type { Dialect, Effects, LinkId } from "../core/effects.ts";
import { type Address, joinAddress, splitAddress } from "../core/model/address.ts";
import type { Random } from "../core/random.ts";
import { ClassicMember, type MemberEvent } from "./member.ts";
import type { Neighbor } from "./neighbors.ts";
import { composeGossip, gossipBytes, gossipMark, maxGossipBytes } from "./texts.ts";

/** Events of a classic peer. */
export type ClassicPeerEvent =
  | MemberEvent
  /** The peer has its first neighbor, or has found none (`alone`). Emitted once. */
  | { readonly type: "joined"; readonly own: Address; readonly alone: boolean }
  /**
   * This peer reaches its neighbor `peer` on another machine, but no other machine has ever connected to this peer. A
   * firewall is the usual cause. Emitted once.
   */
  | { readonly type: "unreached"; readonly peer: Address };

/**
 * How long a new neighbor may take to connect to this peer. A Hearsay program does so at once, and an original with its
 * next round of liveness tests, which are 13 s apart.
 */
const reachedWithinMs = 16_000;

/** Thrown if a classic peer can't send a text, or not yet. */
export class PeerError extends Error {
  /** `not-joined`: no seed has answered yet, so the peer does not know its own address. `bad-text`: see the message. */
  readonly code: "not-joined" | "bad-text";

  constructor(code: PeerError["code"], message: string) {
    super(message);
    this.name = "PeerError";
    this.code = code;
  }
}

/** What a classic peer is told about its place. */
export interface ClassicSelf {
  /** The port that the peer listens on. */
  readonly port: number;
  /** The IP where others reach the peer. Without it, the peer learns its IP from the first seed. */
  readonly advertiseIp?: string | undefined;
  /** Names the sender on a connection from `source`, where more than its IP is known. */
  readonly senderOf?: ((source: Address) => string) | undefined;
}

/** A peer of the classic network. Reads no clock, opens no socket: see {@link ClassicMember}. */
export class ClassicPeerCore extends ClassicMember {
  readonly #config: ClassicPeerConfig;
  readonly #effects: Effects<ClassicMessage, ClassicPeerEvent>;
  readonly #senderOf: ClassicSelf["senderOf"];
  #joined = false;
  #generated = 0;
  #generateAt = Number.POSITIVE_INFINITY;
  #sequence = 0;
  /** Whether it is still unknown if other machines can connect to this peer. */
  #mayBeUnreached = true;
  /** When a neighbor on another machine should have connected. */
  #reachedBy = Number.POSITIVE_INFINITY;

  constructor(
    { port, advertiseIp, senderOf }: ClassicSelf,
    config: ClassicPeerConfig,
    random: Random,
    effects: Effects<ClassicMessage, ClassicPeerEvent>,
  ) {
    super(port, advertiseIp === undefined ? undefined : joinAddress(advertiseIp, port), config, random, effects);
    this.#config = config;
    this.#effects = effects;
    this.#senderOf = senderOf;
  }

  get joined(): boolean {
    return this.#joined;
  }

  /** Neighbors that answered their last test. */
  neighbors(): Address[] {
    return this.links.all.filter(({ silences }) => silences === 0).map(({ address }) => address);
  }

  /** All neighbors, including those that have missed tests. */
  allNeighbors(): readonly Readonly<Neighbor>[] {
    return this.links.all;
  }

  /** Registers with a majority of the seeds. */
  start(now: number, seeds: readonly Address[]): void {
    for (const seed of seeds) this.seeds.add(seed);
    this.registrations.start(now, seeds);
  }

  /**
   * Sends a message to the classic network.
   *
   * @param body - must begin with `GOSSIP`: the original accepts nothing else
   * @throws {@link PeerError} `not-joined` while the own address is unknown; `bad-text` if the body begins with
   *   something else, or the whole text has more than 1,024 bytes of UTF-8
   */
  publish(now: number, body: string): Gossip {
    const own = this.#joinedAddress();
    if (!body.startsWith(gossipMark)) throw new PeerError("bad-text", "a classic message begins with GOSSIP");
    const gossip = composeGossip(classicTimestamp(now, this.#sequence++), own, body);
    const bytes = gossipBytes(gossip.text);
    if (bytes > maxGossipBytes) {
      throw new PeerError("bad-text", `a classic message has at most ${maxGossipBytes} bytes; this one has ${bytes}`);
    }
    this.relay(now, gossip);
    return gossip;
  }

  /** The longest body that {@link publish} accepts, in bytes of UTF-8. @throws {@link PeerError} `not-joined` */
  bodyMaxBytes(now: number): number {
    return maxGossipBytes - gossipBytes(composeGossip(classicTimestamp(now), this.#joinedAddress(), "").text);
  }

  #joinedAddress(): Address {
    if (this.own === undefined) throw new PeerError("not-joined", "no seed has answered yet: try again later");
    return this.own;
  }

  override get nextWake(): number {
    return this.hasLeft ? Number.POSITIVE_INFINITY : Math.min(super.nextWake, this.#generateAt, this.#reachedBy);
  }

  override linkUp(now: number, link: LinkId, remote: Address, dialect?: Dialect, outerIp?: string): void {
    if (outerIp !== undefined && !this.owns(link)) this.#markReached();
    super.linkUp(now, link, remote, dialect, outerIp);
  }

  override receive(now: number, link: LinkId, message: ClassicMessage): void {
    // Behind a local proxy, such as a sidecar, all connections come from this machine. Only the text names the sender.
    if (this.#mayBeUnreached && message.type === "liveness-request") {
      const isSender = ({ address }: Neighbor) => ipField(splitAddress(address).ip) === message.ip;
      if (this.links.all.some((neighbor) => neighbor.isOtherMachine && isSender(neighbor))) this.#markReached();
    }
    super.receive(now, link, message);
  }

  override wake(now: number): void {
    if (this.#reachedBy <= now && !this.hasLeft) this.#reportUnreached(now);
    super.wake(now);
    if (this.#generateAt > now || this.hasLeft) return;
    this.#generated++;
    const isLast = this.#generated >= this.#config.messages;
    this.#generateAt = isLast ? Number.POSITIVE_INFINITY : now + this.#config.messageIntervalMs;
    this.publish(now, `GOSSIP${this.#generated}`);
  }

  protected override senderOf(source: Address): string {
    return this.#senderOf?.(source) ?? super.senderOf(source);
  }

  protected override on(now: number, event: MemberEvent): void {
    super.on(now, event);
    this.#effects.notify(event);
    if (event.type === "alive" && this.#mayBeUnreached && this.#distantNeighbor() !== undefined) {
      this.#reachedBy = Math.min(this.#reachedBy, now + reachedWithinMs);
    }
    const { own } = this;
    if (own === undefined) return;
    const isLinked = this.links.all.length > 0;
    // The classic protocol has no history, so messages before the first link would reach no peer.
    if (isLinked && this.#generated === 0 && this.#config.messages > 0) {
      this.#generateAt = Math.min(this.#generateAt, now);
    }
    if (this.#joined) return;
    const isFirst = this.registrations.isSettled && this.candidates().length === 0;
    if (!isLinked && !isFirst && event.type !== "alone") return;
    this.#joined = true;
    this.#effects.notify({ type: "joined", own, alone: !isLinked });
  }

  #markReached(): void {
    this.#mayBeUnreached = false;
    this.#reachedBy = Number.POSITIVE_INFINITY;
  }

  /** A neighbor on another machine that answers. */
  #distantNeighbor(): Neighbor | undefined {
    return this.links.all.find(({ isOtherMachine, silences }) => isOtherMachine && silences === 0);
  }

  #reportUnreached(now: number): void {
    // After a stall, the connection may be waiting unread. The next answered test then starts the wait again.
    const hasStalled = now - this.#reachedBy > reachedWithinMs / 4;
    this.#reachedBy = Number.POSITIVE_INFINITY;
    const neighbor = this.#distantNeighbor();
    if (neighbor === undefined || hasStalled) return;
    this.#mayBeUnreached = false;
    this.#effects.notify({ type: "unreached", peer: neighbor.address });
  }
}
