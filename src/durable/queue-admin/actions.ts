/** An operator's actions on a queue and its jobs. */
import type { Peer } from "../../peer/api/peer.ts";
import { openQueue, type Queue, type QueueCallOptions } from "../queue/index.ts";
import { attributeRecords, checkedJob, Directory, jobOf } from "../queue/internal.ts";
import { endpointOf, senderOf, stateOf } from "./pages.ts";
import { knownQueues } from "./survey.ts";

/** Maximum number of retries in flight together. */
const retriesMax = 1_000;

/**
 * Creates a queue in the peer's data directory, for a backup or a first job that comes before the application has opened
 * it. Resolves with its handle, or with undefined if there is no directory, or a replica stores the queue already.
 */
export async function createMissingQueue(peer: Peer, name: string, waitMs: number): Promise<Queue | undefined> {
  const directory = Directory.of(peer);
  if (directory === undefined) return undefined;
  // Only after the listing does a directory know which queues it has.
  const queues = await knownQueues(peer, waitMs);
  if (directory.hasFile(name)) return undefined;
  return queues.some((known) => known.name === name && known.replicas > 0) ? undefined : openQueue(peer, name);
}

/**
 * Retries the jobs that are failed now, and resolves with their number. A listing ends at the job that was last when it
 * began, so jobs that fail again are not retried twice.
 */
export async function retryAllFailed(queue: Queue, waitMs: number): Promise<number> {
  const ids: string[] = [];
  let retried = 0;
  const flush = async (): Promise<void> => {
    const results = await Promise.all(ids.splice(0).map((id) => queue.retry({ id }, { waitMs })));
    retried += results.filter(Boolean).length;
  };
  for await (const { id } of queue.list("failed", { waitMs })) if (ids.push(id) === retriesMax) await flush();
  await flush();
  return retried;
}

/**
 * Like `queue.update` with a payload, but only if an attempt is still to start. A running or completed job would show a
 * payload that never ran.
 *
 * @param ifSha256 - replaces only a payload with this SHA-256, in hexadecimal
 */
export async function replacePayload(
  peer: Peer,
  queue: Queue,
  job: string,
  payload: string | Uint8Array,
  ifSha256: string | undefined,
  call: QueueCallOptions,
): Promise<"replaced" | "changed" | "missing" | "running" | "completed"> {
  const records = attributeRecords({
    payload: jobOf("", payload, {}, endpointOf(peer, queue).group.jobMaxBytes).payload,
  });
  for (;;) {
    const from = await stateOf(peer, queue, job, call);
    if (from === undefined || from === "running" || from === "completed") return from ?? "missing";
    // The leader refuses the change if the job has left that state meanwhile.
    const { refusal } = await senderOf(peer, queue, call)("update", { ...checkedJob(job), from, ifSha256 }, records);
    if (refusal === undefined) return "replaced";
    if (refusal === "changed") return refusal;
    if (refusal !== "wrong-state") return "missing";
  }
}
