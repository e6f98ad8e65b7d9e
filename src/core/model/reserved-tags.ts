/**
 * Tags that Hearsay itself puts into a peer's record. Older releases cannot verify a record with a new field, but they
 * verify and forward any tag. So properties that were added later travel as tags, which are hidden from applications.
 */
import { type Address, parseWireAddress, splitAddress } from "./address.js";
import { type PeerProfile, type Tags, tagsFault } from "./record.js";

/** Lists the relays of a peer that can't be dialed. Applications see `PeerState.isDialable` instead. */
export const relaysTag = "hearsay.relays";

/** Maximum number of relays per peer. With three, it stays reachable while two have failed. */
export const relaysMax = 3;

type Tagged = Pick<PeerProfile, "tags">;

/** Whether a record says that its address can't be dialed. False without a record. */
export function isUndialable(record: Tagged | undefined): boolean {
  return record?.tags[relaysTag] !== undefined;
}

/** The addresses of a peer's relays. Empty if it can be dialed. */
export function relaysOf(record: Tagged | undefined): Address[] {
  const texts = record?.tags[relaysTag]?.split(" ", relaysMax) ?? [];
  return texts.flatMap((text) => parseWireAddress(text) ?? []);
}

/**
 * The tags with as many of these relays as the limits for tags allow.
 *
 * @param relays - undefined for a peer that can be dialed
 */
export function withRelays(tags: Tags, relays: readonly Address[] | undefined): Tags {
  const { [relaysTag]: _before, ...others } = tags;
  for (let count = relays?.length ?? -1; count >= 0; count--) {
    const marked = { ...others, [relaysTag]: relays!.slice(0, count).join(" ") };
    if (tagsFault(marked) === undefined) return marked;
  }
  return relaysTag in tags ? others : tags;
}

/**
 * A guess at the local network of an address: the first 24 bits of IPv4, or 64 of IPv6. A host name is returned as is.
 */
export function siteOf(address: Address): string {
  const { ip } = splitAddress(address);
  return ip.includes(":") ? ip.split("::")[0]!.split(":", 4).join(":") : ip.replace(/\.\d+$/, "");
}

/** Declares how long a process may stall, as in a long computation. Its value is a number of milliseconds. */
export const maxPauseTag = "hearsay.maxPauseMs";

/**
 * The longest pause that a process may declare. Other peers dial a suspect a few times a second, and in two minutes
 * those connections fill half of its listen backlog.
 */
export const maxPauseLimitMs = 120_000;

/** How long the process of a record may stall. 0 if it has declared no pause. */
export function maxPauseMsOf(record: Tagged | undefined): number {
  const pauseMs = Number(record?.tags[maxPauseTag]);
  return pauseMs > 0 ? Math.min(Math.ceil(pauseMs), maxPauseLimitMs) : 0;
}

/** Marks an observer: a peer that never owns a key, such as a tool. Applications see `PeerState.isObserver` instead. */
export const observerTag = "hearsay.observer";

/** Whether a record belongs to an observer. */
export function isObserver(record: Tagged): boolean {
  return record.tags[observerTag] === "true";
}

/** Adds the observer tag to an application's tags. */
export function withObserverTag(tags: Tags): Tags {
  return { ...tags, [observerTag]: "true" };
}

/** Holds the option `stableName`. Applications see `PeerState.stableName` instead. */
export const stableNameTag = "hearsay.stableName";

/** The stable name in a record. Undefined if it has none. */
export function stableNameOf(record: Tagged): string | undefined {
  return record.tags[stableNameTag];
}

/**
 * Holds the option `zone`. Applications see `PeerState.zone` instead. The name is not `hearsay.zone`, which programs
 * written for release 1.0 may use as an ordinary tag.
 */
export const zoneTag = "hearsay.zoneName";

/** The zone in a record. Undefined if it has none, or without a record. */
export function zoneOf(record: Tagged | undefined): string | undefined {
  return record?.tags[zoneTag];
}

/** Adds the zone tag to an application's tags, if there is a zone. */
export function withZoneTag(tags: Tags, zone: string | undefined): Tags {
  return zone === undefined ? tags : { ...tags, [zoneTag]: zone };
}

/**
 * Shows a drain in the answer to a member list query, if the limits for tags allow it. Records never have this tag:
 * peers learn of a drain from the topic table.
 */
export function withDrainingTag(tags: Tags): Tags {
  const marked = { ...tags, "hearsay.isDraining": "true" };
  return tagsFault(marked) === undefined ? marked : tags;
}

/**
 * Shows the elected tasks of a peer in the answer to a member list query, as far as the limits for tags allow it, such as
 * `backup,report,+3`. Release 1.0 left this tag to applications, so an application's own value stays.
 */
export function withTasksTag(tags: Tags, tasks: readonly string[]): Tags {
  if (tasks.length === 0 || Object.hasOwn(tags, tasksTag)) return tags;
  for (let shown = Math.min(tasks.length, tasksShownMax); shown >= 0; shown--) {
    const more = shown < tasks.length ? [`+${tasks.length - shown}`] : [];
    const marked = { ...tags, [tasksTag]: [...tasks.slice(0, shown), ...more].join(",") };
    if (tagsFault(marked) === undefined) return marked;
  }
  return tags;
}

const tasksTag = "hearsay.tasks";
/** More names rarely fit into the value of a tag. */
const tasksShownMax = 32;

/** A record's tags without the reserved ones. */
export function applicationTags(record: Tagged): Tags {
  const { tags } = record;
  const hasOption = isObserver(record) || maxPauseTag in tags || stableNameTag in tags || zoneTag in tags;
  if (!hasOption && !isUndialable(record)) return tags;
  const {
    [observerTag]: _observer,
    [relaysTag]: _relays,
    [maxPauseTag]: _pause,
    [stableNameTag]: _name,
    [zoneTag]: _zone,
    ...others
  } = tags;
  return others;
}
