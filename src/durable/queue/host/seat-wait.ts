/**
 * Waits until a data directory that has just started counts as a voter, wherever its queues want it as one.
 *
 * An orchestrator stops the next machine as soon as this one is ready, and the majority would end with that machine. But
 * a queue that does not work may need machines that start only after this one is ready, so it is not awaited.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import { repeatDelayMs } from "../group/condition.ts";
import { commandFor, titleOf } from "../model/store-name.ts";
import type { QueueStatus } from "../types.ts";

/** How long a queue may be silent or unavailable before it counts as stuck. A failover is over sooner. */
const stuckMs = 10_000;
/** The longest wait for a queue that works. It is shorter than the startup probes of the shipped manifests. */
const waitMaxMs = 300_000;

/** What the wait needs of its directory. */
export interface SeatedDirectory {
  /** Whether the directory is meant to store a queue, and can. */
  stores(queue: string): boolean;
  /** Whether a peer is one of the directory's processes. */
  hasPeer(id: string): boolean;
}

/** Resolves when the directory has its seat in a queue, gets none, or is not to be awaited. Never rejects. */
export async function awaitSeat(
  peer: Peer,
  hooks: ExtensionHooks,
  queue: string,
  directory: SeatedDirectory,
): Promise<void> {
  const { schedule } = hooks;
  const endpoint = Endpoint.acquire(peer, hooks, queue);
  const { changes } = endpoint.group;
  const startedAt = schedule.now;
  let workedAt = startedAt;
  try {
    for (let round = 0; directory.stores(queue) && !peer.isDraining; round++) {
      const status = await statusOf(endpoint);
      if (status !== undefined && !mayGetSeat(status, directory)) return;
      const isUnderWay =
        status?.replicas.some(({ id }) => directory.hasPeer(id)) || endpoint.slot.replica?.state === "opening";
      if (status?.missingCopies === 0 && isUnderWay) workedAt = schedule.now;
      if (changes.isEnded || schedule.now - workedAt >= stuckMs) return;
      if (schedule.now - startedAt >= waitMaxMs) {
        return hooks.warn(
          `this process reports that it is ready, although its data directory is not yet a voter of ${titleOf(queue)} after ${waitMaxMs / 60_000} minutes: check ${commandFor(queue, "status")} before you stop another machine`,
        );
      }
      await changes.until(() => false, repeatDelayMs(round));
    }
  } finally {
    // The replica's own hold reports what goes wrong at its end.
    await endpoint.release().catch(() => {});
  }
}

/** Undefined if the leader does not answer, or the queue has no replica that could lead. */
export function statusOf({ client }: Endpoint): Promise<QueueStatus | undefined> {
  return client.command({}, "status", {}, { waitMs: stuckMs }).then(
    ({ value }) => value?.status,
    () => undefined,
  );
}

/** A directory that the leader does not list yet may still be chosen. */
function mayGetSeat({ voting, replicas }: QueueStatus, directory: SeatedDirectory): boolean {
  if (voting === undefined || (voting.needsMajority && !voting.hasMajority)) return false;
  const own = replicas.filter(({ id }) => directory.hasPeer(id));
  return own.length === 0 || own.some(({ awaitsSeat }) => awaitsSeat);
}
