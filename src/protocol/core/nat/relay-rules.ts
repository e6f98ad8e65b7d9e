/** Decides from the member list how connections to peers behind NAT are treated. */
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import { type Hello, undialableBit } from "../model/message.ts";
import { maxPauseMsOf, relaysOf } from "../model/reserved-tags.ts";

/** Whether a peer must be asked through its relays to connect back. */
export function needsReverseDial(members: Members, id: PeerId): boolean {
  return relaysOf(members.get(id)).length > 0;
}

/** Whether the sender of a hello is behind NAT and has declared that it may pause. */
export function mayPauseBehindNat(members: Members, { self: { id }, epoch }: Hello): boolean {
  const record = members.isPresent(id) ? members.get(id) : undefined;
  return record?.epoch === epoch && relaysOf(record).length > 0 && maxPauseMsOf(record) > 0;
}

/**
 * Whether the sender of a hello uses the peer at `address` as a relay.
 *
 * @param members - undefined without a full member list. Then every sender that can't be dialed counts as a user
 */
export function usesRelay(
  members: Members | undefined,
  { self: { id }, capabilities }: Hello,
  address: Address,
): boolean {
  if (members === undefined) return (capabilities & undialableBit) !== 0;
  return members.isPresent(id) && relaysOf(members.get(id)).includes(address);
}
