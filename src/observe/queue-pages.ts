/** The paged calls that the tools need, where a queue's handle offers only the whole result. The queue must be open. */
import type { Peer } from "../api/peer.js";
import { readLog, type Send, sweep } from "../queue/client/paging.js";
import type { Endpoint } from "../queue/endpoint.js";
import type { JobListState, PurgeOptions, Queue, QueueCallOptions, QueueSettings } from "../queue/index.js";
import { registryOf } from "../queue/local-queues.js";

function endpointOf(peer: Peer, { name }: Queue): Endpoint {
  return registryOf<Endpoint>(peer).byName.get(name)!;
}

function senderOf(peer: Peer, queue: Queue, options: QueueCallOptions): Send {
  const { client } = endpointOf(peer, queue);
  return (name, args) => client.command(queue, name, args, options);
}

/** Like `queue.purge`, but yields the number of jobs in each page. */
export async function* purgeInPages(
  peer: Peer,
  queue: Queue,
  state: JobListState,
  { olderThanMs, limit, ...call }: PurgeOptions,
): AsyncIterable<number> {
  const before = olderThanMs ? endpointOf(peer, queue).group.schedule.clockMs() - olderThanMs : undefined;
  for await (const names of sweep(senderOf(peer, queue, call), {
    selection: { state },
    action: "remove",
    before,
    limit,
  }))
    yield names.length;
}

/** Like `queue.settings`, but any leader answers it, as it does `queue.status`. */
export async function settingsAtLeader(peer: Peer, queue: Queue, options: QueueCallOptions): Promise<QueueSettings> {
  const { client } = endpointOf(peer, queue);
  return (await client.command(queue, "settings", {}, { ...options, lane: "status" })).value!.settings;
}

/** The last `count` lines of a job's log, and the number of all. */
export function logTail(
  peer: Peer,
  queue: Queue,
  job: string,
  { count, ...call }: QueueCallOptions & { readonly count: number },
): Promise<{ lines: string[]; total: number }> {
  return readLog(senderOf(peer, queue, call), job, { start: -count, end: -1, isReversed: false });
}
