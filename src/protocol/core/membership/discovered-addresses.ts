/**
 * Uses the addresses that the application's `peers` function returns as start addresses.
 *
 * Unlike a configured list, this one changes, and may name a whole fleet. An address that has left it may belong to
 * another deployment by now, so it is forgotten. An address of a known member needs no dial. Any other one may be a
 * new peer, or a peer across a partition.
 */

import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import { sample } from "../random.ts";
import type { OverlayContext } from "./overlay-context.ts";

/** The most addresses of one list that a peer without neighbors tries. The rest of the overlay's limit is for names. */
const searchedMax = 48;
/** The most addresses of one list that are dialed to find a partition. One peer is enough, and each list draws again. */
const redialedMax = 8;

/**
 * The start addresses that come from the latest list.
 *
 * Specification: docs/internals/protocol/membership.md, "Discovered addresses".
 */
export class DiscoveredAddresses {
  readonly #ownId: PeerId;
  readonly #context: OverlayContext;
  /** The addresses in use, each with the addresses that it has resolved to. */
  #used = new Map<Address, readonly Address[]>();
  #listed: ReadonlySet<Address> = new Set();

  constructor(ownId: PeerId, context: OverlayContext) {
    this.#ownId = ownId;
    this.#context = context;
  }

  /** Replaces the list. @returns whether it has an address to dial that was not in use before */
  replace(now: number, addresses: readonly Address[]): boolean {
    const { views, reconnect } = this.#context;
    const [before, listed] = [this.#used, new Set(addresses)];
    const chosen = this.#choose(listed);
    for (const address of this.#listed) if (!listed.has(address)) reconnect.forgetSighting(address);
    this.#listed = listed;
    this.#used = new Map(chosen.map((address) => [address, before.get(address) ?? []]));
    for (const [name, resolved] of before) if (!this.#used.has(name)) this.#forget([name, ...resolved]);
    for (const address of chosen) views.rememberAddress(address);
    for (const address of chosen.slice(redialedMax)) reconnect.forgetExpected(address);
    for (const address of chosen.slice(0, redialedMax)) reconnect.expectSoon(now, address);
    return chosen.some((address) => !before.has(address));
  }

  /** Notes the addresses that a name stands for, so that they are forgotten together with it. */
  onResolved(name: Address, addresses: readonly Address[]): void {
    const before = this.#used.get(name);
    if (before === undefined) return;
    this.#forget(before.filter((address) => !addresses.includes(address)));
    this.#used.set(name, addresses);
  }

  /** Draws the addresses to dial. New entries come first, because a table may be full of outdated ones. */
  #choose(listed: ReadonlySet<Address>): Address[] {
    const { views, reconnect, sources, io } = this.#context;
    const isAlone = views.neighbors.length === 0;
    // A peer without neighbors may list members that are long gone, and whose addresses have new owners.
    const known = [...sources.known()].filter(({ id }) => !isAlone || id === this.#ownId);
    const knownAddresses = new Set(known.map(({ address }) => address));
    const knownIds = new Set<PeerId | undefined>(known.map(({ id }) => id));
    const unknown = [...listed].filter((one) => !knownAddresses.has(one) && !knownIds.has(reconnect.sightingAt(one)));
    const max = isAlone ? searchedMax : redialedMax;
    const draw = (wasListed: boolean): Address[] =>
      sample(
        io.random,
        unknown.filter((one) => this.#listed.has(one) === wasListed),
        max,
      );
    return [...draw(false), ...draw(true)].slice(0, max);
  }

  #forget(addresses: readonly Address[]): void {
    const { views, reconnect } = this.#context;
    for (const address of addresses.filter((one) => !this.#used.has(one))) {
      views.forgetAddress(address);
      reconnect.forgetExpected(address);
      if (!this.#listed.has(address)) reconnect.forgetSighting(address);
    }
  }
}
