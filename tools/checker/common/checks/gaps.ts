/** Checks that each `gap` has a cause. */

import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { unretainedSeqMin } from "../../../../src/protocol/core/model/batch.ts";
import { type CallRecord, type History, isBefore, type LineOf, type ProcessRecord } from "../history.ts";
import { isKind, isSubscribed, tuningOf } from "../plan.ts";
import { detectionMs, gossipMs, listedSince } from "./conditions.ts";
import { blockedMs, bytesOf, followsSince, pausedMs } from "./delays.ts";
import { runningDuring, wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** A peer reports a missing message after this long without progress. */
const missingMaxMs = 30_000;
/** The backlog at which a publisher waits for a slow subscriber, unless the subscriber reads most of that backlog. */
const waitAtBytes = 31_457_280;
/** In a larger network, a publisher waits for no subscriber of retained messages. */
const waitingPeersMax = 256;

/** A `gap` occurs only if a fault or a documented limit explains the loss. */
export function* noFalseGap(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    for (const gap of process.gaps) {
      // A gap of unretained messages has a range, even without a count.
      const hasRange = gap.first <= gap.last;
      if (hasRange ? explainsLoss(history, process, gap) : explainsUnknownLoss(history, process, gap)) continue;
      const message = hasRange
        ? `peer ${gap.peer} reported a loss that no fault or limit explains`
        : `peer ${gap.peer} reported a loss of unknown size, although all processes had met`;
      yield violation("no false gap", message, history.outages.findLast((one) => isBefore(one, gap)) ?? gap, gap);
    }
  }
}

function explainsLoss(history: History, reader: ProcessRecord, gap: LineOf<"gap">): boolean {
  const publisher = history.byName.get(gap.subject)!;
  const { called } = firstLost(publisher, gap);
  const knewLate = (one: ProcessRecord, other: ProcessRecord): boolean =>
    (listedSince(one, other, called) ?? called.at) + gossipMs > called.at;
  const wasApart =
    knewLate(reader, publisher) ||
    knewLate(publisher, reader) ||
    isLeftBehind(history, reader, publisher, called, gap) ||
    wasDisconnected(history, publisher, reader, called.at, gap.at);
  // Messages that the publisher had not sent when it ended are lost for good.
  if (isBefore(publisher.ending, gap)) return true;
  if (gap.first >= unretainedSeqMin) return wasApart;
  // A new process must finish catching up even if the publisher never returns, so it waits for no dead one's backlog.
  const lastNews = reader.memberEvents.findLast((one) => one.subject === gap.subject && isBefore(one, gap));
  if (wasApart && isBefore(called, reader.spawned) && lastNews?.event === "dead") return true;
  // The publisher still runs, so a missed message can be fetched unless it is evicted, or the reader gives up waiting.
  const bytesOfAll = (calls: Iterable<CallRecord>): number =>
    [...calls].reduce((sum, call) => sum + (isRetained(call) && isBefore(call.called, gap) ? bytesOf(call) : 0), 0);
  const { retainedMaxBytes, reorderMaxBytes } = peerConfig(tuningOf(history.plan)).history;
  const later = [...history.calls.values()].filter((call) => !isBefore(call.called, called));
  const mayBeEvicted = bytesOfAll(history.calls.values()) > retainedMaxBytes;
  // A full reorder buffer gives up on the publisher that takes the most space, which is at least an equal share.
  const publishers = history.processes.filter(({ calls }) => bytesOfAll(calls) > 0).length;
  const ownBytes = bytesOfAll(later.filter(({ caller }) => caller === publisher));
  const mayOverflow = Math.min(bytesOfAll(later), ownBytes * publishers) > reorderMaxBytes;
  return wasApart && (mayBeEvicted || mayOverflow || gap.at - called.at >= missingMaxMs);
}

/**
 * Whether a publisher may outrun a reader on a slow link. A publisher waits for a subscriber that is held up only by
 * topics that it doesn't read. It does not wait for a process that reads none of its topics, or that has subscribed to
 * more than its link can carry.
 */
function isLeftBehind(
  history: History,
  reader: ProcessRecord,
  publisher: ProcessRecord,
  lost: LineOf,
  gap: LineOf<"gap">,
): boolean {
  if (!mayHaveSlowLink(history, reader, publisher)) return false;
  if (gap.first < unretainedSeqMin && mayLackTreeBackpressure(history, publisher, lost.at, gap.at)) return true;
  const wanted = publisher.calls.filter(({ plan, called }) => isSubscribed(reader.slot, plan) && isBefore(called, gap));
  const wantedBytes = wanted.reduce((sum, call) => sum + bytesOf(call), 0);
  return followsSince(reader, publisher) > lost.at || 2 * wantedBytes > waitAtBytes;
}

/** A connection between two peers behind NAT is no faster than its relay, which may be any dialable peer. */
function mayHaveSlowLink({ plan }: History, reader: ProcessRecord, publisher: ProcessRecord): boolean {
  const isProxied = reader.slot.isBehindNat === true && publisher.slot.isBehindNat === true;
  const relays = isProxied ? plan.slots.filter(({ isBehindNat }) => !isBehindNat) : [];
  return [reader.slot, ...relays].some(({ bytesPerS }) => bytesPerS !== undefined);
}

/** Whether the messages may have taken a tree on which the publisher does not wait. It waits up to 256 peers. */
function mayLackTreeBackpressure(history: History, publisher: ProcessRecord, fromMs: number, toMs: number): boolean {
  const others = runningDuring(history, fromMs - detectionMs, toMs).filter((one) => one !== publisher);
  return others.length >= waitingPeersMax;
}

function isRetained({ plan }: CallRecord): boolean {
  return isKind(plan, "publish", "enqueue");
}

/**
 * The earliest call that a gap may be about. Only a `publish` that resolves reveals its sequence number.
 * A `poll` may publish too.
 */
function firstLost(publisher: ProcessRecord, { first }: LineOf<"gap">): Pick<CallRecord, "called"> {
  const calls = publisher.calls.filter((call) =>
    first < unretainedSeqMin ? isRetained(call) || call.plan.kind === "poll" : call.plan.kind === "live",
  );
  const before = calls.findLastIndex(({ settled }) => (settled?.seq ?? first) < first);
  return calls[before + 1] ?? calls[before]!;
}

/**
 * A `gap` without a range means that no peer knows what was lost. That needs a process that joined while others were
 * out of reach. One that has ended out of reach stays so, however late its successor starts.
 */
function explainsUnknownLoss(history: History, reader: ProcessRecord, gap: LineOf<"gap">): boolean {
  const { processes } = history;
  const joinedApart = (one: ProcessRecord): boolean => {
    const [fromMs, toMs] = [one.spawned.at, witnessAt(history, one, gap)];
    return runningDuring(history, fromMs, toMs).some(
      (other) => wasDisconnected(history, one, other, fromMs, toMs) || pausedMs(history, other, fromMs, toMs) > 0,
    );
  };
  // A process can connect, and end, before its start has recorded its name.
  const named = history.byName.get(gap.subject);
  const publishers = named ? [named] : processes.filter(({ started }) => started === undefined);
  return (
    processes.some((one) => isBefore(one.spawned, gap) && joinedApart(one)) ||
    publishers.some((one) => endedUnwitnessed(history, reader, one, gap))
  );
}

/**
 * Whether the publisher ended out of the reader's reach, and no other process of that time is left to say what it had
 * published. To the reader, a publisher's pause looks like a partition, unless the publisher wakes and takes its leave.
 */
function endedUnwitnessed(
  history: History,
  reader: ProcessRecord,
  publisher: ProcessRecord,
  gap: LineOf<"gap">,
): boolean {
  const { ending, exited, closed } = publisher;
  if (!isBefore(ending, gap)) return false;
  const isWitness = (one: ProcessRecord): boolean =>
    one !== reader && isBefore(one.spawned, ending) && !isBefore(one.ending, gap);
  if (history.processes.some(isWitness) || missesSurvivingMessage(history, reader, publisher)) return false;
  const endMs = (exited ?? gap).at;
  const wasPaused = (one: ProcessRecord): boolean => pausedMs(history, one, endMs - gossipMs, endMs) > 0;
  const isNoFreeze = ({ outage }: LineOf<"outage">): boolean => outage.do !== "freeze";
  return (
    wasPaused(reader) ||
    (wasPaused(publisher) && closed === undefined) ||
    wasDisconnected(history, publisher, reader, endMs, endMs, isNoFreeze)
  );
}

/**
 * Whether a reader that ran to the end never got a message that another such process did get. A gap without a count
 * covers every message of its publisher, so it would hide that this one could have been fetched.
 */
function missesSurvivingMessage({ survivors }: History, reader: ProcessRecord, publisher: ProcessRecord): boolean {
  if (!survivors.includes(reader)) return false;
  return publisher.calls.some((call) => {
    const receivers = call.runs.map(({ process }) => process);
    const isWanted = isRetained(call) && isSubscribed(reader.slot, call.plan) && isBefore(reader.started, call.called);
    return isWanted && !receivers.includes(reader) && receivers.some((one) => survivors.includes(one));
  });
}

/** When a process had met all older ones, and they had probed each other. An earlier probe may have to end first. */
function witnessAt(history: History, process: ProcessRecord, until: LineOf): number {
  const { plan, byName, processes } = history;
  const lastMet = process.memberEvents.findLast(
    (one) =>
      one.event === "join" && isBefore(one, until) && isBefore(byName.get(one.subject)?.spawned, process.spawned),
  );
  const probedAt = Math.max((process.ready ?? until).at, lastMet?.at ?? 0) + 4 * plan.latencyMaxMs;
  return probedAt + blockedMs(history, processes, process.spawned.at, probedAt);
}
