/** The option `where`: chooses peers from the member list. */

import type { Dialect } from "../../../protocol/core/effects.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { type PeerState, type PeerStatus, type Tags, tagsFault } from "../../../protocol/core/model/record.ts";
import { maxPauseLimitMs, reservedTags, withReservedTags } from "../../../protocol/core/model/reserved-tags.ts";
import { HearsayError } from "../errors.ts";
import { checkNarrowing } from "../options/narrowing.ts";
import { checkNames, choice } from "../options/option-names.ts";
import { checkStableName } from "./stable-name.ts";
import { checkZone } from "./zones.ts";

/** The state of a peer that speaks the native protocol, and so has an id. */
export interface NativePeerState extends PeerState {
  readonly id: PeerId;
}

/** The options of `owner` and `owners`. */
export type OwnerOptions = {
  /** Only peers that match this filter can own a key. It must be the same at all peers. Default: all but observers. */
  readonly where?: PeersWhere;
};

/** The options of `owners`. */
export interface OwnersOptions extends OwnerOptions {
  /**
   * With `zones`, no zone gets a second owner until each has one, so that the copies survive the loss of a zone. The
   * first owner stays the same. Peers without a zone count as one zone. Must be the same at all peers. Default: zones
   * are ignored.
   */
  readonly spread?: "zones" | undefined;
}

/** A filter for peers. All given properties must match, and none may be `undefined`. */
export interface PeerTraitsWanted {
  /** One status, or a list of accepted ones. */
  readonly status?: PeerStatus | readonly PeerStatus[];
  /** The protocol that the peer speaks: `native` or `classic`. */
  readonly dialect?: Dialect;
  /** Tags with their values. The peer may have more tags. */
  readonly tags?: Tags;
  /** True: only the asking peer itself. False: only other peers. */
  readonly isSelf?: boolean;
  /** True: only observers, such as tools. False: only other peers. */
  readonly isObserver?: boolean;
  /** True: only peers that drain. False: only other peers. */
  readonly isDraining?: boolean;
}

/** Selects peers by a filter or by a predicate. */
export type PeersWhere = PeerTraitsWanted | ((peer: PeerState) => boolean);

const traits = ["status", "dialect", "tags", "isSelf", "isObserver", "isDraining"] as const;
const statuses: readonly PeerStatus[] = ["alive", "suspect", "dead", "left"];
const dialects: readonly Dialect[] = ["native", "classic"];

const filters = Object.fromEntries(traits.map((trait) => [trait, "all peers"]));

/**
 * Makes a function that tells whether a peer is wanted.
 *
 * @throws HearsayError `bad-option` for an unknown filter or an invalid value, which would silently match no peer,
 *   and for a missing value, which would match all
 */
export function isWanted(where: PeersWhere | undefined): (peer: PeerState) => boolean {
  if (where === undefined) return () => true;
  if (typeof where === "function") return where;
  if (typeof where !== "object" || where === null) {
    throw new HearsayError("bad-option", "where must be an object of filters, or a function");
  }
  checkNames(where, filters, "where");
  checkNarrowing(where, filters, "where");
  const { status, dialect, isSelf, isObserver, isDraining } = where;
  const wanted = status === undefined ? undefined : [status].flat();
  for (const one of wanted ?? []) choice("status", one, statuses);
  if (dialect !== undefined) choice("dialect", dialect, dialects);
  if (isSelf !== undefined) choice("isSelf", isSelf, [true, false]);
  if (isObserver !== undefined) choice("isObserver", isObserver, [true, false]);
  if (isDraining !== undefined) choice("isDraining", isDraining, [true, false]);
  const tags = Object.entries(checkedTags(where.tags ?? {}));
  return (peer) =>
    (wanted === undefined || wanted.includes(peer.status)) &&
    (dialect === undefined || peer.dialect === dialect) &&
    (isSelf === undefined || peer.isSelf === isSelf) &&
    (isObserver === undefined || peer.isObserver === isObserver) &&
    (isDraining === undefined || peer.isDraining === isDraining) &&
    tags.every(([name, value]) => peer.tags[name] === value);
}

/**
 * Checks tags, and copies them.
 *
 * @throws HearsayError `bad-option` for invalid tags
 */
export function checkedTags(tags: Tags): Tags {
  const fault = tagsFault(tags);
  if (fault !== undefined) throw new HearsayError("bad-option", fault);
  return Object.freeze({ ...tags });
}

/**
 * The tags for a peer's own record.
 *
 * @throws HearsayError `bad-option` for invalid tags, and for an invalid `observer`, `maxPauseMs`, `stableName` or `zone`
 */
export function ownTags(tags: Tags, observer = false, maxPauseMs = 0, stableName?: string, zone?: string): Tags {
  const checked = checkedTags(tags);
  for (const [option, name] of Object.entries(reservedTags)) {
    if (!(name in checked)) continue;
    const remedy = option === "observer" ? ": start the peer with observer: true" : `: use the option ${option}`;
    throw new HearsayError("bad-option", `the tag ${name} is reserved${option === "relays" ? "" : remedy}`);
  }
  if (typeof maxPauseMs !== "number" || !(maxPauseMs >= 0 && maxPauseMs <= maxPauseLimitMs)) {
    throw new HearsayError("bad-option", `maxPauseMs must be a number from 0 to ${maxPauseLimitMs}, not ${maxPauseMs}`);
  }
  if (stableName !== undefined) checkStableName(stableName);
  if (zone !== undefined) checkZone(zone);
  choice("observer", observer, [true, false]);
  const pauseMs = maxPauseMs === 0 ? undefined : Math.ceil(maxPauseMs);
  return checkedTags(withReservedTags(checked, { maxPauseMs: pauseMs, stableName, zone, observer }));
}
