/** The replicas and workers of a queue, which announce themselves through presence. */

import type { Present } from "../../../peer/api/maps/shared-maps.ts";
import { queuePrefix } from "../../../peer/api/outbound/queue-name-hints.ts";
import { isServiceName, servicesMax } from "../../../peer/api/service.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import { contentBytes, idOf, type QueueRecord } from "../model/records.ts";
import { isStore } from "../model/store-name.ts";
import type { FoundingWait } from "../types.ts";

export { queuePrefix };

/** The bytes of a message that are reserved for its head and for a job's last error. */
export const reservedBytes = 8_192;

/** The version of the rules for voters. Members of the last release refuse one that does not announce it. */
export const rulesVersion = 1;

/**
 * Why a replica stores its queue:
 *
 * - `opened`: its application has opened the queue.
 * - `found`: it has found the queue's file in its folder.
 * - `volunteer`: other processes use the queue.
 */
export type Standing = "opened" | "found" | "volunteer";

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
  /**
   * The replica's position in the order of succession: the lowest rank leads. A new replica chooses a higher rank than
   * all that it sees, even if its clock is behind.
   */
  readonly rank: number;
  /** The term in which the replica leads, or 0. Only the replicas of a deployment announce it. */
  readonly term?: number | undefined;
  /** The `copies` in force, as far as the replica knows. */
  readonly copies: number;
  /** The `copies` in the replica's own options, if that differs. */
  readonly wantedCopies?: number | undefined;
  /** Whether the replica's own application has set `copies`, as opposed to a default or another process. */
  readonly asksForCopies?: boolean | undefined;
  readonly kind: "directory" | "temporary";
  /** When the replica's data directory was created, in milliseconds since 1970. Only for the kind `directory`. */
  readonly createdAt?: number | undefined;
  /** The services of the replica's data directory, or else that of its peer, sorted. Left out if there is none. */
  readonly services?: readonly string[] | undefined;
  /** The services whose processes have the queue open, as far as the replica's data directory knows. */
  readonly openedBy?: readonly string[] | undefined;
  /** Whether a process of the replica's data directory runs only to store the queue. */
  readonly isDedicated?: boolean | undefined;
  /** Whether the replica offers its seat to others, because it is retiring, or may be about to exit without a drain. */
  readonly isOffering?: boolean | undefined;
  /** Whether the replica's data directory is going away. */
  readonly isRetiring?: boolean | undefined;
  /** Whether the replica is in a binding voter list, as far as it knows. */
  readonly isVoter?: boolean | undefined;
  /** Set by a leader that waits for a majority of the voters. */
  readonly shortage?: VoterShortage | undefined;
  /** Set by a candidate that may not found the queue yet. */
  readonly founding?: FoundingWait | undefined;
  /** Why no replica of the deployment can use its files. */
  readonly error?: string | undefined;
  readonly hasFile: boolean;
  /** Set if the replica has a file, or is a volunteer. */
  readonly standing?: Standing | undefined;
  readonly isDraining: boolean;
  /** See `ReplicaStatus.damagedFiles`. */
  readonly damagedFiles?: readonly string[] | undefined;
  /** Whether its peer has declared a pause, and so stays a member while it stalls. */
  readonly mayPause?: boolean | undefined;
}

/** The ranks of the replicas that one replica has found stalled, by member name. */
export type StallReports = Readonly<Record<string, number>>;

/** The value of a presence entry. */
export interface Announcement {
  /** Unique for each time that a process opens the queue. */
  readonly name: string;
  /** The payload limit of the member's peer. */
  readonly maxPayloadBytes?: number | undefined;
  /** The newest format of records that the member knows. */
  readonly format?: number | undefined;
  /** See {@link rulesVersion}. */
  readonly rules?: number | undefined;
  /** Whether the member wants the queue's events. */
  readonly listens?: boolean | undefined;
  readonly replica?: ReplicaTraits | undefined;
  /** A stopped worker may still have jobs and results. */
  readonly worker?: "active" | "stopped" | undefined;
  readonly stalled?: StallReports | undefined;
}

/** A replica or worker, with the id, address and zone of its peer. */
export interface Member extends Announcement {
  readonly id: string;
  readonly address: Address;
  readonly zone?: string | undefined;
}

/** A member that stores jobs. */
export type ReplicaMember = Member & { readonly replica: ReplicaTraits };

/** What release 2.0 is shown of a replica. Its rank is below all that such a release chooses. */
const barrier: ReplicaTraits = { rank: -1e15, copies: 1, kind: "directory", hasFile: true, isDraining: false };

/**
 * The value of a member's presence entry. A replica of release 1.2 would drop the keys of a store, so the members of a
 * store wrap their announcements, which hides the two releases from each other.
 */
export function entryValueOf(queue: string, announcement: Announcement): object {
  const wrapped = (value: object): object => (isStore(queue) ? { store: value } : value);
  const { name, replica } = announcement;
  // Release 2.0 does not see the member. It sees a replica that has the queue as a leader that refuses all calls, and so
  // never leads that queue, or founds it anew.
  return { member: announcement, ...(replica?.createdAt !== undefined && wrapped({ name, replica: barrier })) };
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
    const announcement = entry.json<{ member: Announcement }>().member;
    const { name, maxPayloadBytes, format, rules, listens, replica, worker, stalled } = announcement;
    if (typeof name !== "string" || (replica !== undefined && !Number.isFinite(replica.rank))) return undefined;
    const { id, address, zone } = entry.peer;
    return {
      name,
      maxPayloadBytes,
      format,
      rules,
      listens,
      replica: replica && validated(replica),
      worker,
      stalled,
      id: id!,
      address,
      zone,
    };
  } catch {
    return undefined;
  }
}

/**
 * Drops an invalid `createdAt` or invalid service names. The replica stays a member, like one of a release that
 * announces neither.
 */
function validated(replica: ReplicaTraits): ReplicaTraits {
  const { kind, createdAt, services, openedBy } = replica;
  const hasAge = kind === "directory" && Number.isFinite(createdAt);
  return {
    ...replica,
    createdAt: hasAge ? createdAt : undefined,
    services: namesIn(services),
    openedBy: namesIn(openedBy),
  };
}

function namesIn(value: unknown): string[] | undefined {
  const names = Array.isArray(value) ? value.slice(0, servicesMax).filter(isServiceName) : [];
  return names.length > 0 ? names : undefined;
}

/** Changes when another replica leads, or the same one in another term. */
export function leadOf(member: Member | undefined): string | undefined {
  return member && `${member.name} ${member.replica?.term}`;
}

/** Whether a replica has no seat in a binding list, and can take one. */
export function isStandby({ kind, isVoter, isRetiring }: ReplicaTraits): boolean {
  return !isVoter && !isRetiring && kind === "directory";
}

/** Whether a replica neither drains nor retires. */
export function isLasting({ replica }: ReplicaMember): boolean {
  return !replica.isDraining && !replica.isRetiring;
}

/** Whether a record fits a member's payload limit. The record may have been written before that member joined. */
export function fits(record: QueueRecord, { maxPayloadBytes = Number.POSITIVE_INFINITY }: Member): boolean {
  return record.type === "state" || contentBytes(record) + reservedBytes <= maxPayloadBytes;
}

/** The error message for a record that exceeds a member's payload limit, with the remedy. */
export function whyTooLarge(record: QueueRecord, { address }: Member): string {
  const what =
    "seq" in record
      ? `the job ${idOf(record)}`
      : "key" in record
        ? `the key ${JSON.stringify(record.key)}`
        : "a schedule or setting";
  return `${what} is too large for the peer at ${address}: raise its maxPayloadBytes to ${contentBytes(record) + reservedBytes} or more`;
}

/** The replicas in order of succession. The first one leads, unless it is stalled. */
export function replicasOf(members: readonly Member[]): ReplicaMember[] {
  return members
    .filter((member): member is ReplicaMember => member.replica !== undefined)
    .sort(
      (one, other) =>
        (one.replica.term === undefined ? Number(one.replica.isDraining) - Number(other.replica.isDraining) : 0) ||
        one.replica.rank - other.replica.rank ||
        (one.name < other.name ? -1 : 1),
    );
}

/**
 * Orders followers by preference. Those that are not draining come first. Ties go to followers with a file, and then to
 * the first follower on each host other than the leader's.
 */
export function byPreference(leader: Member, followers: readonly ReplicaMember[]): ReplicaMember[] {
  const hostOf = ({ address }: Member): string => splitAddress(address).ip;
  const hosts = new Set([hostOf(leader)]);
  const scored = followers.map((member) => {
    const { isDraining, hasFile } = member.replica;
    const score = 4 * Number(isDraining) + 2 * Number(!hasFile) + Number(hosts.has(hostOf(member)));
    hosts.add(hostOf(member));
    return { member, score };
  });
  return scored.sort((one, other) => one.score - other.score).map(({ member }) => member);
}
