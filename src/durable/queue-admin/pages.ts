/** The calls that the tools need beyond those of a queue's handle. The queue must be open. */

import { HearsayError } from "../../peer/api/errors.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { AddOptions, JobInfo, JobListState, Queue, QueueCallOptions, QueueSettings } from "../queue/index.ts";
import {
  type Activity,
  checkedJob,
  checkedKey,
  type Endpoint,
  idOf,
  type JobRecord,
  JobSnapshot,
  type JobView,
  jobOf,
  readLog,
  readRange,
  registryOf,
  type Send,
  sweep,
  viewsOf,
} from "../queue/internal.ts";

/** The endpoint behind an open handle. */
export function endpointOf(peer: Peer, { name }: Queue): Endpoint {
  return registryOf<Endpoint>(peer).byName.get(name)!;
}

/** Sends commands on behalf of an open handle. */
export function senderOf(peer: Peer, queue: Queue, options: QueueCallOptions): Send {
  const { client } = endpointOf(peer, queue);
  return (name, args, records) => client.command(queue, name, args, { ...options, records });
}

/** Like `queue.purge`, but yields the number of jobs in each page. */
export async function* purgeInPages(
  peer: Peer,
  queue: Queue,
  state: JobListState,
  { olderThanMs, limit, ...call }: QueueCallOptions & Record<"olderThanMs" | "limit", number | undefined>,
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

/** The state of a job, without fetching the job. Undefined if there is none. */
export async function stateOf(
  peer: Peer,
  queue: Queue,
  job: string,
  call: QueueCallOptions,
): Promise<JobListState | undefined> {
  return (await senderOf(peer, queue, call)("get", { ...checkedJob(job), isBrief: true })).value?.state;
}

/** The last `count` lines of a job's log, and the total number of lines. */
export function logTail(
  peer: Peer,
  queue: Queue,
  job: string,
  { count, ...call }: QueueCallOptions & { readonly count: number },
): Promise<{ lines: string[]; total: number }> {
  return readLog(senderOf(peer, queue, call), job, { start: -count, end: -1, isReversed: false });
}

/** A snapshot of one range of `queue.list`. The jobs before `offset` are not fetched. */
export async function* listRange(
  peer: Peer,
  queue: Queue,
  state: JobListState,
  { offset, limit, isReversed, ...call }: QueueCallOptions & { offset: number; limit: number; isReversed: boolean },
): AsyncIterable<JobInfo> {
  const send = senderOf(peer, queue, call);
  const wanted = { start: offset, end: offset + limit - 1, isReversed };
  const { items } = await readRange(wanted, async (range) => {
    const { value, records } = await send("list", { state, range });
    const { skewMs, starts, page } = value!;
    const snapshotOf = (view: JobView, i: number): JobInfo =>
      new JobSnapshot(view, state, skewMs, starts?.[i] ?? undefined);
    return [page!, viewsOf(records).map(snapshotOf)];
  });
  yield* items;
}

/** The samples of backlog and throughput that the queue's leader has taken during its term. */
export async function activityAtLeader(peer: Peer, queue: Queue, options: QueueCallOptions): Promise<Activity> {
  return (await senderOf(peer, queue, options)("activity", {})).value!;
}

/**
 * Like `queue.add`, but it tells whether the job's key or `dedupeKey` was taken. The ID is then that of the holder. With
 * a `name`, it adds a BullMQ job, and stores the options in the form that BullMQ's workers read.
 *
 * @throws HearsayError as a rejection: also `bad-payload` if such a job is not JSON, and `bad-option`
 */
export async function addJob(
  peer: Peer,
  queue: Queue,
  payload: string | Uint8Array,
  { name, ...options }: AddOptions & { readonly name?: string | undefined },
): Promise<{ id: string; isDuplicate: boolean }> {
  const { client, group } = endpointOf(peer, queue);
  const more = name === undefined ? undefined : bullmqParts(name, payload, options, group.schedule.clockMs());
  let ownId: string | undefined;
  const onSent = (job: JobRecord): void => {
    ownId = idOf(job);
  };
  const id = await group.hooks.interceptors.sending("dispatch", queue.name, payload, options, (checked) =>
    client.add(queue, jobOf(group.self, payload, checked, group.jobMaxBytes, more), checked, "id", onSent),
  );
  return { id, isDuplicate: id !== ownId };
}

function bullmqParts(name: string, payload: string | Uint8Array, options: AddOptions, now: number) {
  const { key, dedupeKey, delayMs, priority, attempts, backoff, timeoutMs } = options;
  if ((timeoutMs ?? backoff?.maxMs) !== undefined)
    throw new HearsayError("bad-option", "a BullMQ job has neither a timeout nor a longest backoff");
  if (options.group !== undefined) throw new HearsayError("bad-option", "a BullMQ job can't have a group");
  try {
    JSON.parse(Buffer.from(payload).toString());
  } catch (cause) {
    throw new HearsayError("bad-payload", "the payload of a BullMQ job must be JSON", { cause });
  }
  const adapter = {
    jobId: key,
    deduplication: dedupeKey === undefined ? undefined : { id: dedupeKey },
    delay: delayMs,
    priority,
    attempts: attempts ?? 0,
    backoff: backoff?.initialMs === undefined ? undefined : { type: "exponential", delay: backoff.initialMs },
  };
  return { label: checkedKey("name", name), createdAt: Math.floor(now), adapter };
}
