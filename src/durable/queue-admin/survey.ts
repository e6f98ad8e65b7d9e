/** Inspects the queues of a network from any peer, for the admin endpoint and the command line. */

import { HearsayError } from "../../peer/api/errors.ts";
import type { QueueTroubleCause } from "../../peer/api/events/queue-trouble-event.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Queue, QueueListing, QueueStatus } from "../queue/index.ts";
import {
  Directory,
  damageOf,
  disagreementOf,
  type Endpoint,
  listQueuesWithin,
  memberOf,
  ownServicesOf,
  publishedForMs,
  queuePrefix,
  Requests,
  registryOf,
  replicasOf,
  shortageOf,
  type Trouble,
  troublesOf,
  upgradeTroubleOf,
  visitQueue,
  withVisitor,
} from "../queue/internal.ts";
import { missingVoterOf } from "./voters.ts";

/**
 * A problem is shown only once it has lasted this long. This is shorter than the log's delay, because a user is
 * waiting.
 */
export const confirmationMs = 4_000;

/** A queue problem as a tool sees it. That includes causes that the leader does not report, such as its own silence. */
export type SurveyedTrouble = Trouble<QueueTroubleCause | "no-answer" | "damaged-file" | "missing-voter">;

/** One queue, with its leader's status or the reason why there is none. */
export type SurveyedQueue = QueueListing &
  ({ readonly status: QueueStatus; readonly error: null } | { readonly status: null; readonly error: string }) & {
    /** Set if the leader has answered, but has yet to import the queue from the files of an earlier release. */
    readonly importWait?: string | undefined;
  };

/**
 * The queues that have a replica or a worker, sorted by name.
 *
 * @throws HearsayError as a rejection: `timeout` if the peer has not finished joining; `closed`
 */
export function knownQueues(peer: Peer, waitMs: number): Promise<QueueListing[]> {
  return listQueuesWithin(peer, { waitMs });
}

/**
 * The queues that processes have opened while the peer's data directory can't be used, as with the files of a later
 * release. Without a replica or a worker they are in no listing, although they may have jobs.
 */
export function unopenedQueues(peer: Peer): Map<string, SurveyedTrouble> {
  const directory = Directory.of(peer);
  const troubles = new Map<string, SurveyedTrouble>();
  if (directory === undefined) return troubles;
  const remedy = "remove the cause. The directory is tried again every few seconds";
  for (const name of Requests.of(peer, Reflect.get(peer, extensionKey)).byQueue.keys()) {
    const error = directory.errorOf(name);
    if (error !== undefined) troubles.set(name, { cause: "missing-copies", text: `is not stored: ${error}`, remedy });
  }
  return troubles;
}

/**
 * Asks a queue's leader for its status. If the leader does not respond, the error is returned rather than thrown, so
 * that the other queues are still shown.
 */
export async function surveyQueue(peer: Peer, listing: QueueListing, waitMs: number): Promise<SurveyedQueue> {
  if (listing.replicas === 0) return { ...listing, status: null, error: "no replica is running" };
  let importWait: string | undefined;
  const read = (queue: Queue): Promise<QueueStatus> =>
    queue.status({ waitMs }).finally(() => {
      importWait = registryOf<Endpoint>(peer).byName.get(listing.name)?.group.importWait;
    });
  try {
    return { ...listing, status: await withVisitor(peer, listing.name, read), error: null };
  } catch (error) {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    return { ...listing, status: null, error: error.message, importWait };
  }
}

/**
 * Opens a queue as a client for the duration of `use`.
 *
 * @throws HearsayError as a rejection: `no-responder` if it has no replica, so that a mistyped name fails at once
 */
export function withQueue<Result>(
  peer: Peer,
  name: string,
  waitMs: number,
  use: (queue: Queue) => Promise<Result>,
): Promise<Result> {
  return visitQueue(peer, name, { waitMs }, use);
}

/**
 * What is wrong with a queue at this moment. It may be a passing state of a rollout: see {@link confirmationMs}.
 *
 * @param services - those whose operator reads the remedies. Default: the peer's
 */
export function surveyedTroubles(
  peer: Peer,
  { name, replicas, status, error, importWait }: SurveyedQueue,
  services?: readonly string[],
): SurveyedTrouble[] {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  if (status !== null) {
    const troubles = troublesOf(status, () => hooks.hasTopicWorker(name), services ?? ownServicesOf(hooks));
    const others = [missingVoterOf(status), damageOf(status)].filter((trouble) => trouble !== undefined);
    return [...withDisagreement(peer, name, troubles), ...others];
  }
  if (importWait !== undefined) return [upgradeTroubleOf(importWait)];
  const remedy = "check that its replicas are neither frozen nor cut off, and read their logs";
  return [shortageOf(name, replicas, 1) ?? { cause: "no-answer", text: `does not respond (${error})`, remedy }];
}

/**
 * For how long a current trouble is known to have lasted. Undefined if no leader watches for it, so that only a second
 * look can tell.
 */
export function knownDurationMs(peer: Peer, { status }: SurveyedQueue, { cause }: SurveyedTrouble): number | undefined {
  // No rollout damages a file.
  if (cause === "damaged-file") return Number.POSITIVE_INFINITY;
  const isWatched = status !== null && troublesOf(status, () => false).some((trouble) => trouble.cause === cause);
  return isWatched ? publishedForMs(peer, status, cause) : undefined;
}

/**
 * Adds a disagreement between the replicas, under the cause `missing-copies`. A survey has only one problem per cause,
 * so an actual lack of copies takes precedence, being more urgent.
 */
function withDisagreement(peer: Peer, queue: string, troubles: Trouble[]): Trouble[] {
  const entries = peer.presence(queuePrefix + queue).list();
  const disagreement = disagreementOf(replicasOf(entries.flatMap((entry) => memberOf(entry) ?? [])));
  if (disagreement === undefined || troubles.some(({ cause }) => cause === "missing-copies")) return troubles;
  return [...troubles, { ...disagreement, cause: "missing-copies" }];
}
