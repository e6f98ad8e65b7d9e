/** The messages for a queue that lacks a majority of its voters. Errors, warnings and `hearsay doctor` share them. */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import { commandFor, contentOf } from "../model/store-name.ts";
import type { QueueStatus, VotingStatus } from "../types.ts";
import type { ReplicaMember, ReplicaTraits, VoterShortage } from "./members.ts";

/** A running replica, as far as the advice about retired directories depends on it. */
export type RunningReplica = Pick<ReplicaTraits, "isRetiring" | "isDraining" | "isVoter" | "services"> & {
  readonly address: string;
};

/** The replicas of a group. */
export function runningReplicasOf(members: readonly ReplicaMember[]): RunningReplica[] {
  return members.map(({ address, replica }) => ({ ...replica, address }));
}

/** The replicas in a status. */
export function runningReplicasIn({ replicas, voting }: QueueStatus): RunningReplica[] {
  const votes = (address: string): boolean | undefined =>
    voting?.voters.some((voter) => voter.isPresent && voter.address === address);
  return replicas.map((replica) => ({ ...replica, isVoter: votes(replica.address) }));
}

/**
 * A part of the remedy for missing voters. After a rollback, the old machines run but take no vote, and an
 * operator who has forgotten their retirement would not see why.
 *
 * @param services - those that have opened the queue. A retired directory of another service is no part of a rollback
 * @returns a sentence with its period and a space, or an empty string if no such directory runs
 */
export function undoAdvice(replicas: readonly RunningReplica[], services: readonly string[] = []): string {
  const isOwn = ({ services: names = [] }: RunningReplica): boolean =>
    services.length === 0 || names.length === 0 || names.some((name) => services.includes(name));
  const retired = replicas.filter((one) => one.isRetiring && !one.isVoter && !one.isDraining && isOwn(one));
  if (retired.length === 0) return "";
  const places = retired
    .map(({ address }) => address)
    .sort()
    .join(", ");
  return retired.length === 1
    ? `The data directory at ${places} is retired, and takes no vote: to roll back to it, first run hearsay queue retire --undo there. `
    : `The data directories at ${places} are retired, and take no vote: to roll back to them, first run hearsay queue retire --undo on each. `;
}

/** The voters that a queue waits for. Undefined unless it lacks a majority. */
export function voterShortageOf(voting: VotingStatus | undefined): VoterShortage | undefined {
  if (voting === undefined || !voting.needsMajority || voting.hasMajority) return undefined;
  const { voters, services } = voting;
  const absent = voters.filter(({ isPresent }) => !isPresent).map(({ address }) => address);
  const failing = voters.filter(({ error }) => error !== undefined).map(({ address }) => address);
  return { voters: voters.length, absent, failing, services };
}

/**
 * The services for which a process speaks. Empty for a data directory without a name. Undefined for a process with
 * neither a name nor a directory, such as a command, which may be run for any service.
 */
export function ownServicesOf({ serviceNames, dataDirectory }: ExtensionHooks): readonly string[] | undefined {
  return serviceNames.length > 0 || dataDirectory !== undefined ? serviceNames : undefined;
}

/**
 * The remedy for a queue of another service, or undefined if the queue may be the reader's. Directories store the queues
 * of all services, and see one wait whenever its service is stopped. A recovery from their side could lose jobs, or
 * split the queue.
 */
function foreignRemedy({ services }: VoterShortage, own: readonly string[] | undefined): string | undefined {
  if (!Array.isArray(services) || own === undefined || services.length + own.length === 0) return undefined;
  if (services.some((name) => own.includes(name))) return undefined;
  const names = services.length === 0 ? "" : ` (${services.map((name) => JSON.stringify(name)).join(", ")})`;
  return `it belongs to another service${names}, and continues when that service's machines are back`;
}

/**
 * @param replicas - those that are running
 * @param own - the reader's services: see {@link ownServicesOf}
 * @returns a string that continues "the queue …", and what to do
 */
export function describeShortage(
  queue: string,
  shortage: VoterShortage,
  replicas: readonly RunningReplica[],
  own?: readonly string[],
): { readonly text: string; readonly remedy: string } {
  const { voters, absent, failing } = shortage;
  const recover = commandFor(queue, "recover");
  const foreign = foreignRemedy(shortage, own);
  const undo = undoAdvice(replicas, shortage.services);
  if (voters === 1 && absent.length === 1) {
    return {
      text: `waits for its only voter (last seen at ${absent[0]}), which stopped last and so has the latest ${contentOf(queue)}`,
      remedy:
        foreign ??
        `start that machine with its data directory, and check HEARSAY_PEERS or HEARSAY_SEEDS. ${undo}If ${undo ? "the voter's" : "its"} data is gone for good, run: ${recover}`,
    };
  }
  const causes: string[] = [];
  const remedies: string[] = [];
  if (failing.length > 0) {
    causes.push(`${failing.length} cannot store it (at ${failing.join(", ")})`);
    remedies.push("look for full disks in their logs");
  }
  if (absent.length > 0) {
    causes.push(`${absent.length} ${absent.length === 1 ? "is" : "are"} missing (last seen at ${absent.join(", ")})`);
    remedies.push(
      foreign ??
        `start the other machines with their data directories, and check HEARSAY_PEERS or HEARSAY_SEEDS. ${undo}If ${undo ? "the missing voters'" : "their"} data is gone for good, run: ${recover}`,
    );
  }
  // A directory that has passed on its vote knows only the voters of that moment, which may have been in the middle of a
  // change. Their number would then be one that the deployment has never had at rest.
  const text =
    absent.length === voters
      ? `waits for a majority of its voters (last seen at ${absent.join(", ")}), because no running data directory has a vote`
      : `waits for a majority of its ${voters} voters, because ${causes.join(" and ")}`;
  return { text, remedy: remedies.join(", or ") };
}
