/**
 * What all members of the classic network do: they register with seeds, answer requests, pass each message on once, and
 * report the dead. `neighbors.ts` chooses their links.
 *
 * A classic peer is a member with messages of its own. The bridge is a member on behalf of a Hearsay peer.
 */

import type { ClassicMessage, ClassicPeerConfig, Gossip } from "../core/classic.ts";
import type { Core, Dialect, DownReason, Effects, LinkId } from "../core/effects.ts";
import { type Address, isWildcard, joinAddress, splitAddress, withIp } from "../core/model/address.ts";
import type { Random } from "../core/random.ts";
import { Exchanges } from "./exchange.ts";
import { isLoopbackAddress } from "./loopback.ts";
import { MessageList } from "./message-list.ts";
import { type Acquaintances, deathReport, Neighbors, type NeighborsEvent } from "./neighbors.ts";
import { Registrations, type RegistrationsEvent } from "./registrations.ts";

/** Events of a member. */
export type MemberEvent =
  | NeighborsEvent
  | RegistrationsEvent
  /**
   * A message was seen for the first time, and has already been queued for the neighbors. `own` is true if this peer
   * created it, and `seen` counts the distinct messages so far. `from` is the IP that the message came from, or the
   * sender's address if it runs in the same `hearsay up`.
   */
  | {
      readonly type: "gossip";
      readonly gossip: Gossip;
      readonly own: boolean;
      readonly seen: number;
      readonly from?: string;
    }
  /** Messages for a peer or seed were dropped, because too many were waiting or delivery failed too often. */
  | { readonly type: "dropped"; readonly to: Address; readonly count: number }
  /** A message has arrived of a type that peers don't answer. */
  | { readonly type: "refused"; readonly remote: Address; readonly what: ClassicMessage["type"] }
  /** A seed knows this peer by another address than the one that it uses. Others will treat it as two peers. */
  | { readonly type: "two-names"; readonly seed: Address; readonly own: Address; readonly also: Address }
  /** This process has stalled for `lateMs`, and rechecks its links and registrations. */
  | { readonly type: "was-away"; readonly lateMs: number };

/**
 * The two sides of a new link don't register it at the same moment, so a message published in between would be lost. A
 * new neighbor therefore also gets the messages that are at most this old. Older messages are never replayed.
 */
const overlapMs = 2_000;

/** A member of the classic network. Reads no clock, opens no socket: see {@link Core}. */
export abstract class ClassicMember implements Core<ClassicMessage>, Acquaintances {
  readonly messageList: MessageList;
  protected readonly links: Neighbors;
  protected readonly registrations: Registrations;
  /**
   * All seeds. A dead peer may have registered with other seeds than this peer has, so deaths are reported to each of
   * them.
   */
  protected readonly seeds = new Set<Address>();
  protected hasLeft = false;
  readonly #config: ClassicPeerConfig;
  readonly #effects: Effects<ClassicMessage, never>;
  readonly #port: number;
  /** All addresses that this peer is known by. It uses the first one. */
  readonly #own = new Set<Address>();
  readonly #exchanges: Exchanges;
  /** Connections that others have opened. */
  readonly #inbound = new Map<LinkId, { readonly remote: Address; readonly isOtherMachine: boolean }>();
  /**
   * Pending connect requests. Each is answered after 1 ms: by then a Hearsay program has half-closed the connection,
   * and an original has not.
   */
  readonly #requests = new Map<LinkId, { readonly from: Address; readonly answerAt: number }>();

  /**
   * @param own - the address that others use to reach this peer. If undefined, the peer learns it from the first seed
   */
  constructor(
    port: number,
    own: Address | undefined,
    config: ClassicPeerConfig,
    random: Random,
    effects: Effects<ClassicMessage, never>,
  ) {
    this.#port = port;
    if (own !== undefined) this.#own.add(own);
    this.#config = config;
    this.#effects = effects;
    this.messageList = new MessageList(config.seenMax);
    const on = (now: number, event: MemberEvent) => this.on(now, event);
    const ownAddress = () => this.own ?? joinAddress(this.ownIp, port)!;
    this.#exchanges = new Exchanges(effects, (now, to, count) => {
      if (count > 0) on(now, { type: "dropped", to, count });
      this.links.doubted(now, to);
    });
    this.links = new Neighbors(this.#exchanges, config, random, this, on);
    this.registrations = new Registrations(this.#exchanges, config, random, ownAddress, on);
  }

  /** This peer's address; undefined until a seed has reported it. */
  get own(): Address | undefined {
    return this.#own.values().next().value;
  }

  get ownIp(): string {
    return this.own === undefined ? "0.0.0.0" : splitAddress(this.own).ip;
  }

  isOwn(address: Address): boolean {
    return this.#own.has(address);
  }

  candidates(): Address[] {
    return this.registrations.union().filter((address) => !this.isOwn(address));
  }

  ladderPeers(): Address[] {
    return this.candidates();
  }

  get nextWake(): number {
    if (this.hasLeft) return Number.POSITIVE_INFINITY;
    // This is read after every input, even by peers that never meet a classic program, so avoid iterating an empty map.
    const next = Math.min(this.#exchanges.nextWake, this.links.nextWake, this.registrations.nextWake);
    return this.#requests.size === 0 ? next : Math.min(next, this.#requests.values().next().value!.answerAt);
  }

  wake(now: number): void {
    if (this.hasLeft) return;
    const lateMs = now - this.nextWake;
    // If this process has stalled for two test intervals, other peers may have given up on it.
    if (lateMs >= 2 * this.#config.probeIntervalMs) this.on(now, { type: "was-away", lateMs });
    this.#exchanges.wake(now);
    this.links.wake(now);
    this.registrations.wake(now);
    for (const [link, { answerAt }] of this.#requests) if (answerAt <= now) this.#answer(now, link, false);
  }

  /** Ends everything. The classic protocol has no leave message: neighbors find out by their liveness tests. */
  leave(): void {
    this.hasLeft = true;
    this.#exchanges.leave();
    for (const link of this.#inbound.keys()) this.#effects.close(link);
    this.#inbound.clear();
  }

  /** Whether this member has dialed the link, or got it from {@link linkUp}. */
  owns(link: LinkId): boolean {
    return this.#inbound.has(link) || this.#exchanges.has(link);
  }

  linkUp(now: number, link: LinkId, remote: Address, _dialect?: Dialect, outerIp?: string): void {
    if (this.#exchanges.has(link)) this.#exchanges.linkUp(now, link, outerIp !== undefined);
    else if (this.hasLeft) this.#effects.close(link);
    else this.#inbound.set(link, { remote, isOtherMachine: outerIp !== undefined });
  }

  linkEnded(now: number, link: LinkId): void {
    this.#answer(now, link, true);
    if (this.#inbound.has(link)) this.#hangUp(link);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    this.#requests.delete(link);
    if (!this.#inbound.delete(link)) this.#exchanges.linkDown(now, link, reason);
  }

  receive(now: number, link: LinkId, message: ClassicMessage): void {
    const inbound = this.#inbound.get(link);
    if (inbound === undefined) {
      this.#exchanges.receive(now, link, message);
      return;
    }
    const { remote } = inbound;
    switch (message.type) {
      case "connect-request": {
        const isUnusable = isWildcard(message.from) || (inbound.isOtherMachine && isLoopbackAddress(message.from));
        const from = isUnusable ? withIp(message.from, splitAddress(remote).ip)! : message.from;
        this.#requests.set(link, { from, answerAt: now + 1 });
        break;
      }
      case "liveness-request": {
        const { timestamp, ip } = message;
        this.#effects.send(link, { type: "liveness-reply", timestamp, ip, ownIp: this.ownIp });
        break;
      }
      case "gossip":
        this.relay(now, message, this.senderOf(remote));
        break;
      default:
        this.on(now, { type: "refused", remote, what: message.type });
        this.#hangUp(link);
    }
  }

  /**
   * Sends a new text to every neighbor. That includes the sender, because an inbound connection does not reveal which
   * neighbor opened it.
   *
   * @param from - undefined for a message of this peer
   */
  protected relay(now: number, gossip: Gossip, from?: string): void {
    if (!this.messageList.add({ gossip, at: now, from })) return;
    for (const { address } of this.links.all) this.#exchanges.tell(now, address, gossip);
    const own = from === undefined;
    this.on(now, { type: "gossip", gossip, own, seen: this.messageList.total, ...(!own && { from }) });
  }

  /** What is known of the sender on a connection from `source`. The port is a random one, so only the IP is. */
  protected senderOf(source: Address): string {
    return splitAddress(source).ip;
  }

  reportDeath(now: number, peer: Address): void {
    for (const seed of this.seeds) {
      this.#exchanges.tell(now, seed, deathReport(now, this.registrations.listedAs(seed, peer), this.ownIp));
    }
  }

  /**
   * Answers the connect request of this link, if there is one. `isHearsay`: the requester has already ended its side.
   */
  #answer(now: number, link: LinkId, isHearsay: boolean): void {
    const request = this.#requests.get(link);
    if (request === undefined) return;
    this.#requests.delete(link);
    if (this.links.requested(now, request.from, isHearsay)) this.#effects.send(link, { type: "connect-accepted" });
    else this.#hangUp(link);
  }

  #hangUp(link: LinkId): void {
    this.#inbound.delete(link);
    this.#effects.close(link);
  }

  protected on(now: number, event: MemberEvent): void {
    switch (event.type) {
      case "listed":
        this.#knownAs(now, event.peers.at(-1)!, event.seed);
        this.links.seek(now);
        break;
      case "linked":
        for (const { at, gossip } of this.messageList.all()) {
          if (at >= now - overlapMs) this.#exchanges.tell(now, event.peer, gossip);
        }
        break;
      case "unlinked":
        this.#exchanges.forget(event.peer);
        break;
      case "dead":
        this.registrations.forget(event.peer);
        this.reportDeath(now, event.peer);
        break;
    }
  }

  /** `also` is the source address of the connection, as the seed sees it. Only its port can be checked. */
  #knownAs(now: number, also: Address, seed: Address): void {
    if (splitAddress(also).port !== this.#port) return;
    const { own } = this;
    if (own !== undefined && !this.isOwn(also)) this.on(now, { type: "two-names", seed, own, also });
    this.#own.add(also);
  }
}
