/** The replicas and workers of a queue, which announce themselves through presence. */

import type { Present } from "../../../peer/api/maps/shared-maps.ts";
import { queuePrefix } from "../../../peer/api/outbound/queue-name-hints.ts";
import { isServiceName, servicesMax } from "../../../peer/api/service.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import { isStore } from "../model/store-name.ts";
import type { FoundingWait } from "../types.ts";

export { queuePrefix };

/** The bytes of a message that are reserved for its head and for a job's last error. */
export const reservedBytes = 8_192;

/** The voters that a queue waits for, by the addresses at which they were last seen. */
export interface VoterShortage {
  readonly voters: number;
  readonly absent: readonly string[];
  /** The voters that are running, but can't store the queue. */
  readonly failing: readonly string[];
  /** See `VotingStatus.services`. */
  readonly services?: readonly string[] | undefined;
}

/** What a replica announces. */
export interface ReplicaTraits {
  /** Clients call the replica with the lowest rank. */
  readonly rank: number;
  /** The term in which the replica leads, or 0. */
  readonly term: number;
  /** The `copies` in force, as far as the replica knows. */
  readonly copies: number;
  /** The `copies` in the options of a replica in memory, or those of a data directory if they are lower. */
  readonly wantedCopies?: number | undefined;
  /** When the replica's deployment has created the queue, in milliseconds since 1970. Only for a data directory. */
  readonly createdAt?: number | undefined;
  /** The services of the replica's data directory, or else that of its peer, sorted. Left out if there is none. */
  readonly services?: readonly string[] | undefined;
  /** Whether the replica's data directory is going away. */
  readonly isRetiring?: boolean | undefined;
  /** Whether the replica is a voter, as far as it knows. */
  readonly isVoter?: boolean | undefined;
  /** Set by the replica that explains why the queue waits for a majority of the voters. */
  readonly shortage?: VoterShortage | undefined;
  /** Set while the data directories may not begin the queue. */
  readonly startWait?: FoundingWait | undefined;
  /** Why no replica of the deployment can use its files. */
  readonly error?: string | undefined;
  readonly hasFile: boolean;
  readonly isDraining: boolean;
}

/** The value of a presence entry. */
export interface Announcement {
  /** Unique for each time that a process opens the queue. */
  readonly name: string;
  /** The payload limit of the member's peer. */
  readonly maxPayloadBytes?: number | undefined;
  /** Whether the member wants the queue's events. */
  readonly listens?: boolean | undefined;
  readonly replica?: ReplicaTraits | undefined;
  /** A stopped worker may still have jobs and results. */
  readonly worker?: "active" | "stopped" | undefined;
}

/** A replica or worker, with the id and address of its peer. */
export interface Member extends Announcement {
  readonly id: string;
  readonly address: Address;
}

/** A member that stores jobs. */
export type ReplicaMember = Member & { readonly replica: ReplicaTraits };

/** What release 2.0 is shown of a replica. Its rank is below all that such a release chooses. */
const barrier = { rank: -1e15, copies: 1, kind: "directory", hasFile: true, isDraining: false };

/**
 * The value of a member's presence entry. Release 2.0 does not see the `member`. It sees a replica that has the queue as a
 * leader that refuses all calls, and so never leads that queue, or begins it anew. For a store, it looks under `store`.
 */
export function entryValueOf(queue: string, member: Announcement): object {
  if (member.replica?.createdAt === undefined) return { member };
  const older = { name: member.name, replica: barrier };
  return isStore(queue) ? { member, store: older } : { member, ...older };
}

/** Whether a presence entry is that of a process of release 2.0. */
export function isOlderEntry(entry: Present): boolean {
  try {
    // The list also has the troubles of a queue, under another key.
    return entry.key === "member" && !("member" in entry.json<object>());
  } catch {
    return false;
  }
}

/** Parses a presence entry. @returns undefined if the entry is not an announcement */
export function memberOf(entry: Present): Member | undefined {
  try {
    const { name, maxPayloadBytes, listens, replica, worker } = entry.json<{ member: Announcement }>().member;
    if (typeof name !== "string" || (replica !== undefined && !Number.isFinite(replica.rank))) return undefined;
    const { id, address } = entry.peer;
    return { name, maxPayloadBytes, listens, replica: replica && validated(replica), worker, id: id!, address };
  } catch {
    return undefined;
  }
}

/** Drops an invalid `createdAt` or invalid service names. The replica stays a member. */
function validated(replica: ReplicaTraits): ReplicaTraits {
  const { hasFile, createdAt, services } = replica;
  const hasAge = hasFile && Number.isFinite(createdAt);
  return { ...replica, createdAt: hasAge ? createdAt : undefined, services: namesIn(services) };
}

function namesIn(value: unknown): string[] | undefined {
  const names = Array.isArray(value) ? value.slice(0, servicesMax).filter(isServiceName) : [];
  return names.length > 0 ? names : undefined;
}

/** Changes when another replica leads, or the same one in another term. */
export function leadOf(member: Member | undefined): string | undefined {
  return member && `${member.name} ${member.replica?.term}`;
}

/** The replicas in order of their ranks. The first one leads, or answers for the queue while none does. */
export function replicasOf(members: readonly Member[]): ReplicaMember[] {
  return members
    .filter((member): member is ReplicaMember => member.replica !== undefined)
    .sort((one, other) => one.replica.rank - other.replica.rank || (one.name < other.name ? -1 : 1));
}
