/**
 * Waits until a data directory that has just started counts as a voter, if its deployment wants it as one.
 *
 * An orchestrator stops the next machine as soon as this one is ready, and the majority would end with that machine. But a
 * deployment that does not work may need machines that start only after this one is ready, so it is not awaited.
 */
import { isAtRest, wantedVoters } from "../deployment/placement.ts";
import { Endpoint } from "../queue/endpoint/endpoint.ts";
import { repeatDelayMs } from "../queue/group/condition.ts";
import type { DirectoryView } from "./directory-view.ts";

/** How long a deployment may have no leader, or the directory no replica, before that counts as stuck. */
const stuckMs = 10_000;
/** The longest wait for a deployment that works. It is shorter than the startup probes of the shipped manifests. */
const waitMaxMs = 300_000;
/** How long a peer that was alone at first waits for the announcements. */
const lateMs = 3_000;

/** Resolves when the directory has its vote, gets none, or is not to be awaited. Never rejects. */
export async function awaitVote(directory: DirectoryView): Promise<void> {
  const { peer, hooks, announcements, changes } = directory;
  const { schedule } = hooks;
  await changes.until(() => announcements.isReady, stuckMs);
  // The announcements arrive one by one, and a part of them would look like a deployment without its majority. The first
  // machine of a cold start has missed nothing.
  if (!changes.isEnded && announcements.wasAlone && hasOlderPeer(directory))
    await changes.until(() => directory.survey.hasMajority, lateMs);
  const startedAt = changes.isEnded ? 0 : schedule.now;
  for (let workedAt = startedAt, round = 0; !changes.isEnded && !peer.isDraining; round++) {
    const { survey, replica, error } = directory;
    const isAlone = survey.hosts.every((host) => host === replica);
    const isOpen = replica !== undefined && survey.hostOf(replica.id) !== undefined;
    const isOthersAll = survey.healthyVoters.length + (isOpen ? 0 : 1) > survey.voters.length / 2;
    // A disk that is slow to take a snapshot may yet finish, and until then the next machine must not stop.
    const isHanging = replica?.errorKind === "hanging";
    if ((error !== undefined && !isHanging) || survey.history === undefined || isAlone || !isOthersAll) return;
    if (isOpen && survey.leader !== undefined) {
      if (!isHanging && !wantedVoters(survey).includes(replica.id)) return;
      // A leader that stalls keeps its announcement, so only an answer shows that the deployment works.
      const isSynced = await askIfSynced(directory);
      if (changes.isEnded || (isSynced && isAtRest(directory.survey))) return;
      if (isSynced !== undefined) workedAt = schedule.now;
    }
    if (changes.isEnded || schedule.now - workedAt >= stuckMs) return;
    if (schedule.now - startedAt >= waitMaxMs)
      return hooks.warn(
        `this process reports that it is ready, although its data directory is not yet a voter after ${waitMaxMs / 60_000} minutes: check hearsay queue status before you stop another machine`,
      );
    const { others, own } = announcements;
    await changes.until(() => announcements.others !== others || announcements.own !== own, repeatDelayMs(round));
  }
}

function hasOlderPeer({ peer, hooks }: DirectoryView): boolean {
  const { epoch } = hooks.peer(peer.id)!;
  return peer.peers({ where: { status: "alive" } }).some((one) => (one.epoch ?? epoch) < epoch);
}

/**
 * A voter that has restarted may lack much of the log, which only the leader knows. Any queue's status tells.
 *
 * @returns undefined if the leader does not answer
 */
async function askIfSynced(directory: DirectoryView): Promise<boolean | undefined> {
  const [name] = directory.names;
  if (name === undefined) return true;
  const endpoint = Endpoint.acquire(directory.peer, directory.hooks, name);
  const result = await endpoint.client.command({}, "status", {}, { waitMs: stuckMs }).catch(() => undefined);
  // An endpoint reports what goes wrong at its end as an event too.
  await endpoint.release().catch(() => {});
  return result?.value?.status.replicas.some(({ id, isSynced }) => id === directory.replica?.peer && isSynced);
}
