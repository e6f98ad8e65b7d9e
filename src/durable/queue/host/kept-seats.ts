/**
 * Reports a drain that ends a data directory's last process while the directory still votes. Only a holder passes seats
 * on, so that happens if the holder has just closed or crashed. A holder that ends after the drain can't be foreseen.
 */
import { processName } from "../../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Present } from "../../../peer/api/maps/shared-maps.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { isStandby, memberOf, queuePrefix } from "../group/members.ts";
import type { ProcessTraits, Published } from "../group/storage-requests.ts";
import { isCatalog } from "../model/catalog-entry.ts";
import { commandFor, titleOf } from "../model/store-name.ts";
import { kinshipOf } from "./kinship.ts";

/** What the report needs of its directory. */
export interface VotingDirectory {
  /** Whether a peer is one of the directory's processes. */
  hasPeer(id: string): boolean;
  /** The other processes of the directory. */
  siblings(): Published<ProcessTraits>[];
}

/** Follows the announcements of the directory's holders, and emits `seats-kept` at the end of such a drain. */
export function watchSeats(peer: Peer, hooks: ExtensionHooks, directory: VotingDirectory): void {
  const presence = peer.presence(`${queuePrefix}*`);
  /** For each queue, the holder that last announced a seat. It is remembered after that holder has closed or crashed. */
  const seats = new Map<string, string>();
  const note = (entry: Present): void => {
    const replica = memberOf(entry)?.replica;
    if (isCatalog(entry.map.slice(queuePrefix.length))) return;
    if (replica?.kind !== "directory" || !directory.hasPeer(entry.peer.id!)) return;
    if (replica.isVoter && !replica.isDraining) seats.set(entry.map, processName(entry.peer));
    else seats.delete(entry.map);
  };
  const updates = presence.changes();
  const follow = async (): Promise<void> => {
    for (const entry of presence.list()) note(entry);
    for await (const { value } of updates) if (value !== undefined) note(value);
  };
  // `ready` rejects only if the peer closes.
  presence.ready().then(follow, () => {});

  hooks.onClose(async () => {
    if (!hooks.hasDrainBegun || hooks.schedule.isEnded || seats.size === 0) return;
    const dataDirectory = hooks.dataDirectory!;
    const holders = new Set(seats.values());
    const isLockFree = isFree(hooks);
    // A holder that drains too will pass the seats on, or report them. One that closes frees the lock before it leaves
    // the network.
    const looksAfterSeats = ({ process, isLeaving }: Published<ProcessTraits>): boolean =>
      holders.has(process) ? !isLockFree : !isLeaving;
    if (directory.siblings().some(looksAfterSeats)) return;
    const hasStandby = (entry: Present): boolean => {
      const replica = memberOf(entry)?.replica;
      if (replica === undefined || replica.isDraining || replica.isOffering) return false;
      return isStandby(replica) && kinshipOf(hooks.serviceNames, [replica]) !== "other";
    };
    const entries = presence.list().filter((entry) => seats.has(entry.map) && hasStandby(entry));
    const [first, ...others] = new Set(entries.map(({ map }) => map.slice(queuePrefix.length)));
    if (first === undefined) return;
    const { path } = dataDirectory;
    const which = `${titleOf(first)}${others.length === 0 ? "" : ` and ${others.length} more`}`;
    const message = `the data directory ${path} stops as a voter of ${which}, although a standby could take its seat, because the process that held its files has not drained. Keep its disk until ${commandFor(first, "status")} no longer lists it. Before you remove a machine, run: hearsay queue retire`;
    hooks.emit({ type: "storage", code: "seats-kept", path, message });
  });
}

function isFree({ dataDirectory }: ExtensionHooks): boolean {
  try {
    return dataDirectory!.readLock().holder === undefined;
  } catch {
    // A failing disk says nothing about the lock.
    return false;
  }
}
