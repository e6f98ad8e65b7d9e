/**
 * A peer that can't be dialed names its relays in its record: peers with which it keeps a link open. Like the mark of
 * an observer this is a reserved tag, which peers of release 0.2 verify and pass on.
 */
import { type Address, parseWireAddress, splitAddress } from "./address.js";
import { type PeerProfile, type Tags, tagsFault } from "./record.js";

/** The name of the reserved tag. Applications see `PeerState.isDialable` in its place. */
export const relaysTag = "hearsay.relays";

/** Relays of one peer. With three, it can still be called while two have failed. */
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

/** A guess at the local network of an address: the first 24 bits of IPv4, or 64 of IPv6. A name is a site of its own. */
export function siteOf(address: Address): string {
  const { ip } = splitAddress(address);
  return ip.includes(":") ? ip.split("::")[0]!.split(":", 4).join(":") : ip.replace(/\.\d+$/, "");
}
