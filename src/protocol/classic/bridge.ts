/**
 * The classic side of a Hearsay peer. To classic peers, it is one of them: it accepts links, relays texts, answers and
 * makes liveness tests, and reports deaths to the seeds. It translates messages in both directions.
 *
 * The Hearsay peers are connected by their own overlay. Every classic peer needs a link to them, though each Hearsay
 * peer knows only some of the others, and nothing coordinates them. `candidates` and `ladderPeers` decide which peer makes
 * that link.
 */

import {
  type ClassicIo,
  type ClassicPeerConfig,
  type ClassicSide,
  classicPeerDefaults,
  classicTopic,
  type MakeClassicSide,
} from "../core/classic.ts";
import { type Address, splitAddress } from "../core/model/address.ts";
import { type Batch, NewBatch } from "../core/model/batch.ts";
import type { NeighborState } from "../core/peer-events.ts";
import { ClassicMember, type MemberEvent } from "./member.ts";
import type { Neighbor } from "./neighbors.ts";
import { fromClassic, gossipOf, type Sha256, toClassic } from "./texts.ts";

/**
 * Pauses after refusals are longer than a classic peer's, because a Hearsay peer does not depend on classic neighbors.
 */
const config: ClassicPeerConfig = { ...classicPeerDefaults, retryMinMs: 1_000, retryMaxMs: 600_000 };
/** Limit for remembered classic peers. The peer that a seed listed least recently is forgotten first. */
const knownMax = 256;
/** Time after which a classic peer is forgotten, if no seed names it again. */
const knownForMs = 600_000;
/**
 * How many Hearsay peers look for a link to the same classic peer. With two, the classic peer stays connected when one
 * of them dies.
 */
const callersMax = 2;
/**
 * Messages from before this peer's start are not relayed to classic neighbors. This much tolerance is allowed, because
 * clocks and network delays differ.
 */
const slackMs = 10_000;

/** Makes bridges that hash classic texts with this function. */
export function bridgeWith(sha256: Sha256): MakeClassicSide {
  return (address, io) => new ClassicBridge(address, io, sha256);
}

/** The part of a Hearsay peer that speaks with classic programs. */
class ClassicBridge extends ClassicMember implements ClassicSide {
  readonly #io: ClassicIo;
  readonly #sha256: Sha256;
  /** Classic peers, with the time when a seed last named them. The oldest is first. */
  readonly #known = new Map<Address, number>();
  /** Classic neighbors, as they were when the link began. */
  readonly #linked = new Map<Address, NeighborState>();
  #startedAt = Number.NEGATIVE_INFINITY;
  /**
   * Whether this peer has ever heard of a classic program. Most peers never do, and their inputs should not pay for the
   * bridge.
   */
  #isUsed = false;

  constructor(address: Address, io: ClassicIo, sha256: Sha256) {
    super(splitAddress(address).port, address, config, io.random, io.effects);
    this.#io = io;
    this.#sha256 = sha256;
  }

  override get nextWake(): number {
    return this.#isUsed ? super.nextWake : Number.POSITIVE_INFINITY;
  }

  override linkUp(...input: Parameters<ClassicMember["linkUp"]>): void {
    this.#isUsed = true;
    super.linkUp(...input);
  }

  override reportDeath(now: number, address: Address): void {
    this.#isUsed ||= this.seeds.size > 0;
    super.reportDeath(now, address);
  }

  get knowsPeers(): boolean {
    return this.links.all.length > 0 || this.#classicPeers(new Set()).length > 0;
  }

  isText(batch: Batch): boolean {
    return (
      batch.count === 1 && batch.topics[0] === classicTopic && gossipOf(batch.messages[0]!, this.#sha256) !== undefined
    );
  }

  neighbors(): NeighborState[] {
    return this.links.all.map(stateOf);
  }

  start(now: number, seeds: readonly Address[]): void {
    this.#startedAt = now;
    for (const seed of seeds) this.seeds.add(seed);
  }

  know(now: number, addresses: readonly Address[]): void {
    if (addresses.length === 0 && this.#isIdle) return;
    this.#isUsed = true;
    let isNews = false;
    for (const address of addresses) {
      isNews = !this.#known.delete(address) || isNews;
      this.#known.set(address, now);
    }
    for (const [address, namedAt] of this.#known) {
      if (namedAt >= now - knownForMs && this.#known.size <= knownMax) break;
      this.#known.delete(address);
    }
    this.links.seek(now, isNews);
  }

  becameNative(now: number, address: Address): void {
    this.#known.delete(address);
    this.registrations.remove(address);
    this.links.drop(now, address, "disowned");
  }

  registerWith(now: number, seed: Address): void {
    this.#isUsed = true;
    this.seeds.add(seed);
    this.registrations.add(now, seed);
  }

  spread(now: number, batch: Batch, ageMs: number): void {
    // A new peer fetches the history, but its classic neighbors got those messages long ago.
    if (!this.#isUsed || this.#isIdle || now - ageMs < this.#startedAt - slackMs) return;
    for (const message of batch.messages) {
      const gossip = toClassic(message, this.#sha256);
      if (gossip !== undefined) this.relay(now, gossip);
    }
  }

  /**
   * The classic peers that this peer tries to link to: all of them, if it knows no other Hearsay peer.
   *
   * Original peers that started first wait for connect requests, so `callersMax` Hearsay peers ask each of them. If
   * every peer asked, a thousand Hearsay peers would flood three classic peers with requests. With partial knowledge, a
   * few more ask: a peer that knows 35 others asks one classic peer in 18, so about fifty of the thousand ask each
   * classic peer. The pause after a refusal doubles, up to ten minutes.
   */
  override candidates(): Address[] {
    const natives = this.#natives();
    return calledFor(this.own!, natives, this.#classicPeers(natives), callersMax);
  }

  /**
   * The classic peers of which at least one must be a neighbor of this peer.
   *
   * This project's classic peers each keep a link to a classic or Hearsay peer with a lower address (`neighbors.ts`).
   * Following these links leads either to a Hearsay peer, or to the classic peer with the lowest address of all. To
   * connect that classic peer too, the Hearsay peer with the lowest address keeps a link to a classic peer below it.
   * Other Hearsay peers need no such link.
   */
  override ladderPeers(): Address[] {
    const own = this.own!;
    const natives = this.#natives();
    for (const native of natives) if (native < own) return [];
    return this.#classicPeers(natives).filter((address) => natives.size === 0 || address < own);
  }

  protected override on(now: number, event: MemberEvent): void {
    super.on(now, event);
    switch (event.type) {
      case "gossip": {
        const envelope = event.own ? undefined : fromClassic(event.gossip, this.#sha256);
        if (envelope !== undefined) {
          this.#io.emit(now, { type: "classic-message", batch: new NewBatch(envelope, [envelope]) });
        }
        break;
      }
      case "linked": {
        const linked = this.links.all.find(({ address }) => address === event.peer)!;
        const neighbor = stateOf(linked);
        this.#linked.set(event.peer, neighbor);
        this.#io.effects.notify({ type: "link", neighbor });
        // The two peers have meanwhile met over the native protocol.
        if (this.#natives().has(event.peer)) this.becameNative(now, event.peer);
        else if (linked.isHearsay) this.#io.emit(now, { type: "may-be-native", address: event.peer });
        break;
      }
      case "alive":
        if (new Set(this.#io.members()).has(event.peer)) this.becameNative(now, event.peer);
        break;
      case "unlinked": {
        const neighbor = this.#linked.get(event.peer)!;
        this.#linked.delete(event.peer);
        this.#io.effects.notify({ type: "unlink", neighbor, reason: event.reason === "dead" ? "silent" : "gone" });
        break;
      }
      case "dead":
        this.#known.delete(event.peer);
        break;
    }
  }

  /** Whether no classic peer is known or expected. Then no message is translated. */
  get #isIdle(): boolean {
    return this.links.all.length === 0 && this.#known.size === 0 && this.registrations.isEmpty;
  }

  /** All known addresses that may be classic peers. Original seeds name peers of both kinds. */
  #classicPeers(natives: ReadonlySet<Address>): Address[] {
    const all = new Set([...this.registrations.union(), ...this.#known.keys()]);
    if (all.size > 0) for (const member of this.#io.members()) all.delete(member);
    return [...all].filter((address) => !natives.has(address) && !this.isOwn(address));
  }

  #natives(): Set<Address> {
    return new Set([...this.#io.hearsayPeers()].filter((address) => address !== this.own));
  }
}

function stateOf({ address, linkedAt: since, rttMs }: Neighbor): NeighborState {
  return { id: undefined, address, dialect: "classic", names: [], since, rttMs, isCongested: false };
}

/**
 * Divides targets among peers without communication: returns the targets that `own` is responsible for.
 *
 * Each peer ranks all peers that it knows by a hash of their address and the target's, and the first `most` are
 * responsible (highest random weight hashing, Thaler & Ravishankar 1998). A peer that knows only some of the others may
 * take too many targets. But the highest-ranked peer of all also ranks first in every sample, so each target is taken.
 *
 * @param others - known peers that can be responsible as well; may include `own`
 * @param most - number of responsible peers for each target, at least 1
 */
export function calledFor(
  own: Address,
  others: Iterable<Address>,
  targets: readonly Address[],
  most: number,
): Address[] {
  const rivals = [...others].filter((other) => other !== own).map(hashOf);
  return targets.filter((address) => {
    const target = hashOf(address);
    const ownRank = mixed(hashOf(own) ^ target);
    return rivals.filter((rival) => mixed(rival ^ target) < ownRank).length < most;
  });
}

/** FNV-1a, 32 bits, and a last mixing step, because addresses often differ in their last digits only. */
function hashOf(address: Address): number {
  let hash = 0x811c9dc5;
  for (const character of address) hash = Math.imul(hash ^ character.charCodeAt(0), 0x01000193);
  return mixed(hash);
}

/** The last step of MurmurHash3 (Appleby, 2011). */
function mixed(word: number): number {
  let hash = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
