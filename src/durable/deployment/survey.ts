/**
 * What the announcements of the running replicas say about a deployment. Every process has them, so it can tell who
 * leads, who is missing and which voters will change, without asking anyone.
 */

import type { ReplicaId } from "../raft/types.ts";
import { compareHistories, type History, isSameHistory } from "./history.ts";
import type { FoundingWait } from "./status.ts";

/** A voter, with the address at which it was last seen. */
export interface Voter {
  readonly id: ReplicaId;
  readonly address: string;
}

/** What only a leader announces. */
export interface Leadership {
  readonly learners: readonly ReplicaId[];
  /** How many voters the highest `copies` needs. */
  readonly votersMax: number;
  /** Whether a voter has been missing for so long that the deployment counts as one of fewer machines. */
  readonly hasShrunk: boolean;
  /** The standbys that it has seen drain or offer their place. It makes none of them a learner unless it must. */
  readonly leaving?: readonly ReplicaId[] | undefined;
  /** The members that have less than they have acknowledged, or have diverged. Each takes a new ID. */
  readonly lost: readonly ReplicaId[];
  /** Those of them that have committed entries which the leader lacks, because a majority has lost them. */
  readonly diverged?: readonly ReplicaId[] | undefined;
  /**
   * Set while the majority is shutting down: `results` if draining workers still have jobs, and `jobs` if only other
   * workers do.
   */
  readonly awaits?: "results" | "jobs" | undefined;
}

/** What a replica says about itself. It changes rarely, so that a busy deployment gossips no more than an idle one. */
export interface ReplicaState {
  readonly id: ReplicaId;
  /** The version of its state machines. */
  readonly version: number;
  /** When it has opened its files, by its machine's clock. */
  readonly openedAt: number;
  /** Undefined until it has met a deployment, or begun one. */
  readonly history?: History | undefined;
  /** False for a standby that has never been a learner. */
  readonly hasData: boolean;
  readonly term: number;
  /** The last committed voters that it knows of. While it knows of no leader, the last ones in its log. */
  readonly voters: readonly Voter[];
  readonly leadership?: Leadership | undefined;
  /** The term and the index of its last entry. It is announced only while the deployment lacks a leader or a majority. */
  readonly position?: readonly [term: number, index: number] | undefined;
  /** About how much it could store, with room for a second copy of the database. */
  readonly spaceBytes: number;
  /** Why it can't use its files. It then takes no part. */
  readonly error?: string | undefined;
  /**
   * Set if that is a `full` or `hanging` disk, which may pass, or the `foreign` files of another network, which don't. `fenced` needs no
   * operator: another process has taken the files, or they were deleted and are about to be written again.
   */
  readonly errorKind?: "full" | "hanging" | "foreign" | "fenced" | undefined;
  /** The processes that use its ID too, although it has made sure that it still holds its own files. */
  readonly twins?: readonly string[] | undefined;
  /** See `ReplicaStatus.damagedFiles`. */
  readonly damagedFiles?: readonly string[] | undefined;
  /** Set while a running directory has files of an earlier release that are still needed, or this one has lost its own. */
  readonly upgrade?: UpgradeState | undefined;
}

/** What the migration of a data directory adds to the state of its replica. */
export interface UpgradeState {
  /** The version of what it knows of old files. Undefined while it reads them. */
  readonly inventory?: string | undefined;
  /** Whether it has an old file that is still needed, or waits for one. */
  readonly isPending: boolean;
  /** Whether the directory has had data, and its log and database are missing. */
  readonly isLost: boolean;
  /** Whether it has yet to get the names of old queues and stores. */
  readonly isListing: boolean;
  /** Takes the place of the rule for a first start. */
  readonly startWait?: "free" | FoundingWait | undefined;
}

/** What the process of a replica says about itself and its data directory. */
export interface HostTraits {
  /** The services of the directory, sorted. */
  readonly services: readonly string[];
  /** When the directory was created. */
  readonly createdAt: number;
  readonly maxPayloadBytes: number;
  /** Whether the replica has no files. Its deployment has one name, for whichever services use that. */
  readonly isInMemory?: boolean | undefined;
  /** Whether a process of the directory runs only to store queues. */
  readonly isDedicated?: boolean | undefined;
  /** Whether it shuts down, and wants to pass its vote on. */
  readonly isDraining?: boolean | undefined;
  /** Whether it may be about to exit without a drain. It votes only if no other directory can. */
  readonly isOffering?: boolean | undefined;
  /** Whether its process is about to give up the files, perhaps only to another process of the directory. */
  readonly isExiting?: boolean | undefined;
  readonly isRetiring?: boolean | undefined;
  /** The process that this empty directory would let begin the deployment. */
  readonly firstVoter?: string | undefined;
  /** Whether it has joined all queues and stores that it has, so that a listing is complete. */
  readonly isListed?: boolean | undefined;
}

/** A running replica, with its process. */
export interface Host extends ReplicaState, HostTraits {
  /** The ID of its peer. */
  readonly peer: string;
  readonly process: string;
  readonly address: string;
  readonly zone?: string | undefined;
}

/** What decides to which deployment a directory belongs. */
export type Affiliation = Pick<Host, "services" | "history" | "isInMemory">;

/** Whether two directories belong together: they have stored one deployment, or have a service in common, or none. */
export function areKin(one: Affiliation, other: Affiliation): boolean {
  if (one.history !== undefined && one.history.deployment === other.history?.deployment) return true;
  if (one.isInMemory || one.services.length + other.services.length === 0) return true;
  return one.services.some((name) => other.services.includes(name));
}

/** Whether a replica can store, and shows no sign of leaving. */
export function stays({ error, isDraining, isOffering, isRetiring }: Host): boolean {
  return error === undefined && !isDraining && !isOffering && !isRetiring;
}

/** Whether a leader that stops may hand over to this replica. Two that both stop would pass the lead back and forth. */
export function mayLead(host: Host): boolean {
  return stays(host) && !host.isExiting;
}

/** The size of a majority. */
export function majorityOf(voters: readonly unknown[]): number {
  return (voters.length >> 1) + 1;
}

/** Negative if the first replica knows more: it leads a later term, or has the more recent log. */
function compareKnowledge(one: Host, other: Host): number {
  const rank = ({ error, leadership, hasData, position = [0, 0], term }: Host): number[] => [
    Number(error === undefined),
    leadership === undefined ? 0 : term,
    Number(hasData),
    ...position,
    term,
  ];
  const [a, b] = [rank(one), rank(other)];
  return a.reduce((order, value, at) => order || b[at]! - value, 0) || (one.process < other.process ? -1 : 1);
}

/** One deployment, as the announcements show it. */
export class Survey {
  /** Its running directories, of any history or none. */
  readonly kin: readonly Host[];
  /** The history that wins among them. */
  readonly history: History | undefined;
  /** The replicas of that history, or all if there is none. The one that knows most comes first. */
  readonly hosts: readonly Host[];
  readonly leader: Host | undefined;
  readonly leadership: Leadership | undefined;
  readonly voters: readonly Voter[];
  readonly healthyVoters: readonly Host[];
  readonly hasMajority: boolean;
  /** Whether the deployment has a majority, and will have none once the voters that drain have left. */
  readonly isMajorityLeaving: boolean;
  readonly #byId = new Map<ReplicaId, Host>();

  constructor(all: readonly Host[], own: Affiliation) {
    // A holder that has stalled or crashed is still listed beside its successor.
    const latest = new Map<ReplicaId, Host>();
    for (const host of all.filter((one) => areKin(one, own)).sort((one, other) => one.openedAt - other.openedAt))
      if (!latest.get(host.id)?.twins?.includes(host.process)) latest.set(host.id, host);
    this.kin = [...latest.values()];
    // A standby remembers a history only so that it begins no other. It has nothing to defend against one that has data.
    const withData = this.kin.filter(({ hasData }) => hasData);
    const histories = (withData.length > 0 ? withData : this.kin).flatMap(({ history }) => history ?? []);
    this.history = histories.sort(compareHistories)[0];
    const hosts = this.kin.filter(({ history }) => this.history === undefined || isSameHistory(history, this.history));
    for (const host of hosts) this.#byId.set(host.id, host);
    this.hosts = hosts.sort(compareKnowledge);
    const [first] = this.hosts;
    this.leader = first?.leadership === undefined ? undefined : first;
    this.leadership = first?.leadership;
    this.voters = first?.voters ?? [];
    this.healthyVoters = this.voters.flatMap(({ id }) => (this.isHealthy(id) ? this.#byId.get(id)! : []));
    const majority = majorityOf(this.voters);
    this.hasMajority = this.healthyVoters.length >= majority;
    this.isMajorityLeaving =
      this.hasMajority && this.healthyVoters.filter(({ isDraining }) => !isDraining).length < majority;
  }

  /** The process that runs a replica, even if that can't use its files. */
  hostOf(id: ReplicaId): Host | undefined {
    return this.#byId.get(id);
  }

  /** Whether a replica runs, and can take part. */
  isHealthy(id: ReplicaId): boolean {
    const host = this.#byId.get(id);
    return host !== undefined && host.error === undefined && !this.leadership?.lost.includes(id);
  }

  isVoter(id: ReplicaId | undefined): boolean {
    return this.voters.some((voter) => voter.id === id);
  }
}
