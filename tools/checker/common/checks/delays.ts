/** Upper bounds for delays between healthy processes, derived from link speeds, latency, handler times and pauses. */
import { sliceMs } from "../../../../src/peer/api/scheduling/handler-slices.ts";
import { suspicionMaxMs } from "../../../../src/protocol/core/failure/suspicion.ts";
import { smallNetworkMax } from "../../../../src/protocol/core/model/members.ts";
import { receiveBuffer } from "../../../../src/sim/receive-buffers.ts";
import type { CallRecord, HandlerRun, History, ProcessRecord } from "../history.ts";
import { isKind, isSubscribed } from "../plan.ts";
import { costOf } from "./conditions.ts";
import { needsRelay, runningDuring } from "./outages.ts";

/**
 * The documented flow control: a window starts at 16 KiB and doubles in each round trip, up to 4 MiB of published
 * messages and 768 KiB of other calls. These are not imported, because a bound must not follow the code that it checks.
 */
const window = { firstBytes: 16_384, publishedBytes: 4_194_304, directBytes: 786_432 } as const;
/** A publisher may wait for a subscriber that is this far behind. */
const backpressureBytes = 8_388_608;
/** Round trips that any call may need: TCP, TLS and the hello for a new connection, and then the call itself. */
const setupTrips = 4;

/** If a broadcast tree misses a peer, the announcement that repairs it is batched for up to this long. */
const announcementMs = 8_000;
/**
 * Timers that are `lateMs` late make a peer count as overloaded for `lastsMs`. Its timeouts then grow by `factor`, and
 * in a large network a message may take `pacingMs` and `fetchMs` longer.
 */
export const overload = { lateMs: 50, factor: 4, lastsMs: 8_000, pacingMs: 12_000, fetchMs: 20_000 } as const;

/**
 * A cache of the runs that compute, among each process's first `count` runs. The bound of each late message needs them
 * for every process on its path. Searching all runs every time can take so long that the checker mistakes itself for an
 * endless loop.
 */
const computingRuns = new WeakMap<ProcessRecord, { readonly count: number; readonly runs: readonly HandlerRun[] }>();

/** The runs that have blocked the event loop of a process between two times. */
function blockingRuns(process: ProcessRecord, fromMs: number, toMs: number): HandlerRun[] {
  const count = process.runs.length;
  if (computingRuns.get(process)?.count !== count)
    computingRuns.set(process, { count, runs: process.runs.filter((run) => costOf(run) > 0) });
  return computingRuns.get(process)!.runs.filter((run) => run.began.at <= toMs && run.began.at + costOf(run) >= fromMs);
}

/** The longest turn of a process's event loop between two times: a time slice, and a handler that starts at its end. */
function turnMs(process: ProcessRecord, fromMs: number, toMs: number): number {
  return sliceMs + Math.max(0, ...blockingRuns(process, fromMs, toMs).map(costOf));
}

/** Whether any of these processes may have counted as overloaded between two times. */
export function wasOverloaded(processes: readonly ProcessRecord[], fromMs: number, toMs: number): boolean {
  return processes.some((one) => turnMs(one, fromMs - overload.lastsMs, toMs) >= overload.lateMs);
}

/** How long a process was frozen between two times. */
export function pausedMs({ outages }: History, { spawned }: ProcessRecord, fromMs: number, toMs: number): number {
  return sum(outages, ({ at, outage }) =>
    outage.do === "freeze" && outage.slot === spawned.slot
      ? Math.max(0, Math.min(toMs, at + outage.forMs) - Math.max(fromMs, at))
      : 0,
  );
}

/** How long these processes computed or were frozen between two times, in total. */
export function blockedMs(history: History, processes: readonly ProcessRecord[], fromMs: number, toMs: number): number {
  return sum(processes, (one) => sum(blockingRuns(one, fromMs, toMs), costOf) + pausedMs(history, one, fromMs, toMs));
}

/**
 * How long a request or reply may wait behind the handlers of a process. A dispatcher's backlog is not in the way,
 * because a worker accepts only `concurrency` jobs at a time. That many may run before each other handler.
 */
export function queuedMs(process: ProcessRecord, fromMs: number, toMs: number): number {
  const runs = blockingRuns(process, fromMs, toMs);
  const jobs = runs.filter(({ began }) => began.reader === "worker");
  const jobsAhead = process.slot.concurrency * (runs.length - jobs.length + 1);
  const jobsMs = sum(jobs, costOf);
  const aheadMs = sum(runs, costOf) - jobsMs + Math.min(jobsMs, jobsAhead * Math.max(0, ...jobs.map(costOf)));
  // Handlers share the time equally with other kinds of work.
  return 2 * aheadMs;
}

/** The processes that may carry a call between two others: relays, and in a large network the peers of a broadcast tree. */
export function forwardersOf(
  history: History,
  call: CallRecord,
  receiver: ProcessRecord,
  toMs: number,
): ProcessRecord[] {
  const { caller, called } = call;
  const others = runningDuring(history, called.at, toMs).filter((one) => one !== caller && one !== receiver);
  if (mayUseTree(history, call) || mayBeOccasional(history, call)) return others;
  return needsRelay(caller, receiver) ? others.filter(({ slot }) => !slot.isBehindNat) : [];
}

/**
 * How long a call may take to reach a process and be acknowledged. It waits for the backlog between the two, which
 * moves by one window per round trip, and for all that shares the slowest uplink. A round trip includes a turn of each
 * event loop on the path, but no more: one turn can read a whole window, however many handlers are waiting.
 *
 * @param toMs - the end of the wait
 */
export function transitMs(history: History, call: CallRecord, receiver: ProcessRecord, toMs: number): number {
  const { caller, called } = call;
  const forwarders = forwardersOf(history, call, receiver, toMs);
  const path = [caller, receiver, ...forwarders];
  const turnOf = (one: ProcessRecord): number => turnMs(one, called.at, toMs);
  const hopMs = 2 * history.plan.latencyMaxMs;
  const forwardingMs = Math.max(0, ...forwarders.map((one) => hopMs + 2 * turnOf(one)));
  const tripMs = hopMs + turnOf(caller) + Math.max(...[receiver, ...laggardsOf(call)].map(turnOf)) + forwardingMs;
  const backlog = [...caller.calls, ...receiver.calls].filter(
    (one) => one.called.at <= called.at && endMs(one) >= called.at,
  );
  const backlogBytes = sum(backlog, bytesOf);
  const slowStartTrips = Math.log2(1 + Math.min(backlogBytes, window.publishedBytes) / window.firstBytes);
  const bufferTrips = Math.min(receiveBuffer.turnsBeforeGrowth, backlogBytes / receiveBuffer.firstBytes);
  const windows = sum(backlog, (one) => bytesOf(one) / (isPublished(one) ? window.publishedBytes : window.directBytes));
  const trips = setupTrips + Math.ceil(slowStartTrips + bufferTrips + windows);
  const pausesMs = sum(path, (one) => pausedMs(history, one, called.at, toMs));
  const pacedMs = wasOverloaded(path, called.at, toMs) ? overload.pacingMs + overload.fetchMs : 0;
  const treeMs = (mayUseTree(history, call) ? announcementMs : 0) + (mayBePaced(history, call) ? pacedMs : 0);
  return (
    trips * tripMs + uploadMs(history, [...path, ...pacersOf(history, call, toMs)], called.at, toMs) + pausesMs + treeMs
  );
}

/**
 * The processes whose slow links may slow a publisher down. A publisher waits for each process that subscribes to any
 * of its topics, even while it publishes others, because all its messages reach that process in one sequence.
 */
function pacersOf(history: History, call: CallRecord, toMs: number): ProcessRecord[] {
  if (!isPublished(call)) return [];
  const { caller, called } = call;
  return runningDuring(history, called.at, toMs).filter(
    (one) => one.slot.bytesPerS !== undefined && followsSince(one, caller) <= toMs,
  );
}

/**
 * A cache for {@link laggardsOf}, which each receiver of a message needs. It stays valid, because delays are judged
 * only after the run.
 */
const laggards = new WeakMap<CallRecord, ProcessRecord[]>();

/** The subscribers that were so far behind when a message was published that the message had to wait for them too. */
function laggardsOf(call: CallRecord): ProcessRecord[] {
  if (!isPublished(call)) return [];
  if (!laggards.has(call)) {
    const { caller, called } = call;
    const behindBytes = new Map<ProcessRecord, number>();
    for (const earlier of caller.calls.filter((one) => isPublished(one) && one.called.at <= called.at)) {
      for (const { process, arrived } of earlier.runs) {
        if (arrived !== undefined && arrived.at > called.at)
          behindBytes.set(process, (behindBytes.get(process) ?? 0) + bytesOf(earlier));
      }
    }
    laggards.set(
      call,
      [...behindBytes].flatMap(([one, bytes]) => (bytes >= backpressureBytes ? one : [])),
    );
  }
  return laggards.get(call)!;
}

/** When a publisher first published a message that a process subscribes to. Infinite if it never did. */
export function followsSince({ slot }: ProcessRecord, { calls }: ProcessRecord): number {
  return (
    calls.find((call) => isPublished(call) && isSubscribed(slot, call.plan))?.called.at ?? Number.POSITIVE_INFINITY
  );
}

function isPublished({ plan }: CallRecord): boolean {
  return isKind(plan, "publish", "live", "enqueue");
}

function mayUseTree({ plan }: History, call: CallRecord): boolean {
  return plan.slots.length > smallNetworkMax && isKind(call.plan, "publish", "enqueue");
}

/** How long the slowest link of a path needs for all the traffic of this time. Any peer may forward a published message. */
function uploadMs(history: History, path: readonly ProcessRecord[], fromMs: number, toMs: number): number {
  const { bytesPerS = Number.POSITIVE_INFINITY, slots } = history.plan;
  const slowest = Math.min(bytesPerS, ...path.map(({ slot }) => slot.bytesPerS ?? bytesPerS));
  // A slow link may still be busy with messages that all others have received long ago.
  const sinceMs = slowest < bytesPerS ? 0 : fromMs;
  const bytes = sum([...history.calls.values()], (call) => {
    if (call.called.at > toMs || endMs(call) < sinceMs) return 0;
    return bytesOf(call) * (isPublished(call) || call.plan.kind === "ask" ? slots.length - 1 : 1);
  });
  return (1_000 * bytes) / slowest;
}

/**
 * How long a process on a slow link may need to receive all traffic so far. It may run no handler meanwhile, so the
 * liveness checks would see no progress.
 */
export function catchUpMs(history: History): number {
  const narrow = history.survivors.filter(({ slot }) => slot.bytesPerS !== undefined);
  return narrow.length === 0 ? 0 : uploadMs(history, narrow, 0, history.last.at);
}

/** The payload of a call and of its results. */
export function bytesOf({ plan }: CallRecord): number {
  // A stream whose reader breaks off has been read ahead by two chunks.
  const pieces = plan.pieces ?? (plan.reads === undefined ? 1 : plan.reads + 2);
  return (plan.bytes ?? 0) + pieces * (plan.resultBytes ?? 0);
}

/** When a call had settled and reached all of its receivers. */
function endMs({ settled, caller, runs }: CallRecord): number {
  const settledMs = (settled ?? caller.exited)?.at ?? Number.POSITIVE_INFINITY;
  return runs.reduce((latestMs, { arrived }) => Math.max(latestMs, arrived?.at ?? 0), settledMs);
}

function sum<Item>(items: readonly Item[], amountOf: (item: Item) => number): number {
  return items.reduce((total, item) => total + amountOf(item), 0);
}

/** A plan with a lowered limit has occasional publishers, so any peer may forward or repair their messages. */
function mayBeOccasional({ plan }: History, call: CallRecord): boolean {
  return plan.mediumNetworkMax !== undefined && isKind(call.plan, "publish", "enqueue");
}

/** Pacing depends on the length of the publisher's member list, and a crashed process is listed until its verdict. */
function mayBePaced(history: History, call: CallRecord): boolean {
  const listed = runningDuring(history, call.called.at - suspicionMaxMs, call.called.at);
  return mayUseTree(history, call) || (listed.length > smallNetworkMax && isKind(call.plan, "publish", "enqueue"));
}
