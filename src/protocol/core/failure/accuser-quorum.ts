/**
 * Decides whether a suspect has enough accusers. A large network needs a fixed number. A small one may not have that
 * many peers that could accuse, above all in a crash loop, so it needs only those.
 */

import type { ComponentSelf } from "../component.ts";
import type { DirectoryConfig } from "../config.ts";
import type { PeerId } from "../model/identity.ts";
import { type Members, smallNetworkMax } from "../model/members.ts";
import type { Accusation, PeerRecord } from "../model/record.ts";
import { isUndialable, relaysOf } from "../model/reserved-tags.ts";
import type { UntestedPeers } from "./untested-peers.ts";

/** Accusers needed if they say that the process is gone. In a network of two, one is enough. */
const goneAccusersMin = 2;
/** Accusers needed if they only say that the peer is silent. */
export const silentAccusersMin = 3;

/**
 * The number of accusers that decide a case.
 *
 * @param most - the number needed in a large network
 * @param others - peers that could accuse: all but the accused
 */
export function accusersNeeded(most: number, others: number): number {
  return Math.max(1, Math.min(most, others));
}

interface QuorumSources {
  readonly members: Members;
  readonly untested: UntestedPeers;
  isDirectoryKnown(): boolean;
}

/** The current suspects. They may be unable to accuse others. */
type Cases = ReadonlyMap<PeerId, { readonly isUntested: boolean; readonly accusations: readonly Accusation[] }>;

/**
 * Counts the accusers of one suspect at a time. It has no state of its own.
 *
 * Specification: docs/internals/protocol/directory.md, "Accusations".
 */
export class AccuserQuorum {
  readonly #self: ComponentSelf;
  readonly #config: DirectoryConfig;
  readonly #sources: QuorumSources;
  readonly #cases: Cases;

  constructor(self: ComponentSelf, config: DirectoryConfig, sources: QuorumSources, cases: Cases) {
    this.#self = self;
    this.#config = config;
    this.#sources = sources;
    this.#cases = cases;
  }

  /** Whether these are enough accusers. */
  isAgreed(now: number, accusations: readonly Accusation[]): boolean {
    if (accusations.length >= silentAccusersMin || this.isGone(now, accusations)) return true;
    // Small networks need fewer accusers. But a joining peer does not know the size of its network yet.
    if (!this.#sources.isDirectoryKnown()) return false;
    return this.#hasQuorum(now, accusations, silentAccusersMin) && !this.#hasLostRelays(accusations[0]!.subject);
  }

  /**
   * Whether a peer behind NAT has no relay left. That explains its silence, and a relay may be restarting. Its silence
   * then needs three accusers even in a smaller network. So if the only relay stays down, the peers behind NAT stay
   * listed until the long timeout. If the relay's uplink is saturated instead, they can declare each other dead.
   */
  #hasLostRelays(subject: PeerId): boolean {
    // A member list that holds only this peer's neighbors may not list the relays.
    if (this.#config.directory !== "full") return false;
    const { members } = this.#sources;
    const relays = relaysOf(members.get(subject));
    const isLiveRelay = ({ id, address }: PeerRecord): boolean =>
      relays.includes(address) && members.statusOf(id) === "alive";
    return relays.length > 0 && ![...members.records()].some(isLiveRelay);
  }

  /** Whether enough accusers say that the process is gone. */
  isGone(now: number, accusations: readonly Accusation[]): boolean {
    return this.#hasQuorum(now, accusations.filter(saysGone), goneAccusersMin);
  }

  /** @param most - the number of accusers needed in a large network */
  #hasQuorum(now: number, accusations: readonly Accusation[], most: number): boolean {
    if (accusations.length >= accusersNeeded(most, this.#sources.members.possibleAccusers)) return true;
    return accusations.length > 0 && !this.#hasOtherWitness(now, accusations);
  }

  /**
   * Whether it is worth waiting for another accuser. In a small network, these peers don't count:
   * - The suspect's successor at the same address, which would dial itself.
   * - A peer that this one has found gone.
   * - New peers, while another new peer is suspect. In a crash loop, they die before their checks end.
   *
   * In a large network the answer is always yes: if all its peers seem to fail, a firewall is more likely.
   */
  #hasOtherWitness(now: number, accusations: readonly Accusation[]): boolean {
    const { members, untested } = this.#sources;
    if (members.possibleAccusers - this.#cases.size > smallNetworkMax) return true;
    const { subject } = accusations[0]!;
    const ownId = this.#self.contact.id;
    const address = members.get(subject)?.address;
    const isOwnFinding = (one: Accusation): boolean => one.accuser === ownId && saysGone(one);
    // Count addresses, so that the many ids of a crash loop don't make the network look large.
    const places = new Set<string>();
    let hasNewcomer = false;
    for (const record of members.records()) {
      const { id } = record;
      if (id === subject || !members.isPresent(id)) continue;
      const place = isUndialable(record) ? id : record.address;
      if (places.add(place).size > smallNetworkMax) return true;
      if (place === address || accusations.some(({ accuser }) => accuser === id)) continue;
      const its = this.#cases.get(id);
      if (its?.isUntested || its?.accusations.some(isOwnFinding)) continue;
      // Wait for the accusation of an established peer. If this peer has just started, all other peers look new to it,
      // so each of them counts as established.
      if (now >= untested.until(id) || now < untested.until(ownId)) return true;
      hasNewcomer = true;
    }
    return hasNewcomer && ![...this.#cases.values()].some(({ isUntested }) => isUntested);
  }
}

/** Whether the accuser has found the process gone. Load and latency cannot produce this evidence. */
export function saysGone({ evidence }: Accusation): boolean {
  return evidence === "refused" || evidence === "replaced";
}

/**
 * Whether these accusations show every peer that the process is gone. That takes one accuser more than the quorum,
 * because another peer ignores an accuser that it does not list.
 */
export function isSettledAsGone(accusations: readonly Accusation[], members: Members): boolean {
  const standing = accusations.filter((one) => saysGone(one) && members.statusOf(one.accuser) === "alive");
  return standing.length > goneAccusersMin;
}

/**
 * Whether the `known` accusations already give every peer a quorum with the same evidence. As above, that takes one
 * accuser more than the quorum. Other evidence does not count, because it decides whether a declared pause applies.
 */
export function isConfirmed({ evidence }: Accusation, known: readonly Accusation[], members: Members): boolean {
  const standing = known.filter((one) => one.evidence === evidence && members.statusOf(one.accuser) === "alive");
  return standing.length > silentAccusersMin;
}

/** Whether the other accusations in `all` are enough to say that the process is gone. */
export function isSurplus(accusation: Accusation, all: readonly Accusation[]): boolean {
  return all.filter((other) => other !== accusation && saysGone(other)).length >= goneAccusersMin;
}
