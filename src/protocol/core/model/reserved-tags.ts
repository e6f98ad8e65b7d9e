/**
 * Tags that Hearsay itself puts into a peer's record. A peer can't verify the signature of a record with a field that
 * it doesn't know, but it verifies and forwards any tag. So these properties travel as tags, which are hidden from
 * applications.
 */
import { type Address, parseWireAddress, splitAddress } from "./address.ts";
import { type PeerProfile, type Tags, tagsFault } from "./record.ts";

/**
 * The reserved tags. Applications can neither set nor see them. Each key but `relays` is the option of `createPeer`
 * that sets the tag. Applications may use any other name, also with our prefix, so choose a new one with care.
 */
export const reservedTags = {
  /** How long a process may stall, as in a long computation, in milliseconds. */
  maxPauseMs: "hearsay.maxPauseMs",
  /** Applications see `PeerState.stableName`. */
  stableName: "hearsay.stableName",
  /** Applications see `PeerState.zone`. */
  zone: "hearsay.zoneName",
  /** `true` for a peer that never owns a key, such as a tool. Applications see `PeerState.isObserver`. */
  observer: "hearsay.observer",
  /** `true` for a peer with a data directory. One without learns from it, as soon as it has joined, that locks exist. */
  dataDir: "hearsay.dataDir",
  /** The NAT relays of a peer that can't be dialed. Applications see `PeerState.isDialable`. */
  relays: "hearsay.relays",
} as const;

/** A key of {@link reservedTags}. */
export type ReservedTag = keyof typeof reservedTags;

/**
 * Tags that only the answer to a member list query has: peers learn these facts from the topic table. Applications may
 * use the names, so they are not reserved.
 */
const queryTags = { isDraining: "hearsay.isDraining", tasks: "hearsay.tasks" } as const;

const reservedNames: readonly string[] = Object.values(reservedTags);

/** Adds reserved tags to an application's tags. A value that is undefined or false adds none. */
export function withReservedTags(
  tags: Tags,
  values: { readonly [Key in ReservedTag]?: string | number | boolean | undefined },
): Tags {
  let marked = tags;
  for (const [key, value] of Object.entries(values)) {
    if (value !== undefined && value !== false)
      marked = { ...marked, [reservedTags[key as ReservedTag]]: String(value) };
  }
  return marked;
}

/** A record's tags without the reserved ones. */
export function applicationTags({ tags }: Tagged): Tags {
  if (!reservedNames.some((name) => name in tags)) return tags;
  return Object.fromEntries(Object.entries(tags).filter(([name]) => !reservedNames.includes(name)));
}

/** Maximum number of relays per peer. With three, it stays reachable while two have failed. */
export const relaysMax = 3;

type Tagged = Pick<PeerProfile, "tags">;

/** Whether a record says that its address can't be dialed. False without a record. */
export function isUndialable(record: Tagged | undefined): boolean {
  return record?.tags[reservedTags.relays] !== undefined;
}

/** The addresses of a peer's relays. Empty if it can be dialed. */
export function relaysOf(record: Tagged | undefined): Address[] {
  const texts = record?.tags[reservedTags.relays]?.split(" ", relaysMax) ?? [];
  return texts.flatMap((text) => parseWireAddress(text) ?? []);
}

/**
 * The tags with as many of these relays as the limits for tags allow.
 *
 * @param relays - undefined for a peer that can be dialed
 */
export function withRelays(tags: Tags, relays: readonly Address[] | undefined): Tags {
  const { [reservedTags.relays]: _before, ...others } = tags;
  for (let count = relays?.length ?? -1; count >= 0; count--) {
    const marked = { ...others, [reservedTags.relays]: relays!.slice(0, count).join(" ") };
    if (tagsFault(marked) === undefined) return marked;
  }
  return reservedTags.relays in tags ? others : tags;
}

/**
 * A guess at the local network of an address: the first 24 bits of IPv4, or 64 of IPv6. A host name is returned as is.
 */
export function siteOf(address: Address): string {
  const { ip } = splitAddress(address);
  return ip.includes(":") ? ip.split("::")[0]!.split(":", 4).join(":") : ip.replace(/\.\d+$/, "");
}

/**
 * The longest pause that a process may declare. Other peers dial a suspect a few times a second, and in two minutes
 * those connections fill half of its listen backlog.
 */
export const maxPauseLimitMs = 120_000;

/** How long the process of a record may stall. 0 if it has declared no pause. */
export function maxPauseMsOf(record: Tagged | undefined): number {
  const pauseMs = Number(record?.tags[reservedTags.maxPauseMs]);
  return pauseMs > 0 ? Math.min(Math.ceil(pauseMs), maxPauseLimitMs) : 0;
}

/**
 * The tags with a pause that the peer has declared by itself, if the limits for tags allow it. Every peer refuses a
 * record beyond those limits, and the application may use all of them.
 */
export function withPause(tags: Tags, maxPauseMs: number): Tags {
  const marked = withReservedTags(tags, { maxPauseMs });
  return tagsFault(marked) === undefined ? marked : tags;
}

/** The tags of a peer with a data directory. The application may use all room for tags, and then they stay as they are. */
export function withDataDirTag(tags: Tags): Tags {
  const marked = withReservedTags(tags, { dataDir: true });
  return tagsFault(marked) === undefined ? marked : tags;
}

/** Whether a record belongs to a peer with a data directory. */
export function hasDataDir(record: Tagged): boolean {
  return record.tags[reservedTags.dataDir] === "true";
}

/** The tags without a declared pause. */
export function withoutPause({ [reservedTags.maxPauseMs]: _pause, ...others }: Tags): Tags {
  return others;
}

/** Whether a record belongs to an observer. */
export function isObserver(record: Tagged): boolean {
  return record.tags[reservedTags.observer] === "true";
}

/** The stable name in a record. Undefined if it has none. */
export function stableNameOf(record: Tagged): string | undefined {
  return record.tags[reservedTags.stableName];
}

/** The zone in a record. Undefined if it has none, or without a record. */
export function zoneOf(record: Tagged | undefined): string | undefined {
  return record?.tags[reservedTags.zone];
}

/** Adds the zone tag to an application's tags, if there is a zone. */
export function withZoneTag(tags: Tags, zone: string | undefined): Tags {
  return withReservedTags(tags, { zone });
}

/** Shows a drain in the answer to a member list query, if the limits for tags allow it. */
export function withDrainingTag(tags: Tags): Tags {
  const marked = { ...tags, [queryTags.isDraining]: "true" };
  return tagsFault(marked) === undefined ? marked : tags;
}

/**
 * Shows the elected tasks of a peer in the answer to a member list query, as far as the limits for tags allow it, such as
 * `backup,report,+3`. The tag is not reserved, so an application's own value stays.
 */
export function withTasksTag(tags: Tags, tasks: readonly string[]): Tags {
  if (tasks.length === 0 || Object.hasOwn(tags, queryTags.tasks)) return tags;
  for (let shown = Math.min(tasks.length, tasksShownMax); shown >= 0; shown--) {
    const more = shown < tasks.length ? [`+${tasks.length - shown}`] : [];
    const marked = { ...tags, [queryTags.tasks]: [...tasks.slice(0, shown), ...more].join(",") };
    if (tagsFault(marked) === undefined) return marked;
  }
  return tags;
}

/** More names rarely fit into the value of a tag. */
const tasksShownMax = 32;
