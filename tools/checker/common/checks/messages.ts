/** Checks of messages: order, acknowledgements and losses. */

import { partBytesOf } from "../../../../src/peer/api/outbound/multipart.ts";
import { groupMax } from "../../../../src/peer/api/scheduling/handler-queue.ts";
import {
  type CallRecord,
  type HandlerRun,
  type History,
  isBefore,
  type LineOf,
  type ProcessRecord,
} from "../history.ts";
import type { Reader } from "../lines.ts";
import { isKind, isSubscribed, messageKinds } from "../plan.ts";
import { costOf, endedAbruptly, listedSince } from "./conditions.ts";
import { wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** A drain that takes longer may have given up on late messages. */
const drainSyncMs = 5_000;

const readers: readonly Reader[] = ["listener", "subscriber"];

function runAt(call: CallRecord, process: ProcessRecord, reader: Reader): HandlerRun | undefined {
  return call.runs.find((run) => run.process === process && run.began.reader === reader);
}

function isConfirmedSend({ plan, settled }: CallRecord): boolean {
  return isKind(plan, "send", "enqueue-to") && settled?.code === "resolved";
}

/** Each reader gets the messages that one process sent in one way at most once, and in the order of the calls. */
export function* onceInOrder({ processes }: History): Iterable<Violation> {
  for (const { runs, number } of processes) {
    const latest = new Map<string, HandlerRun>();
    for (const run of runs.filter(({ call }) => isKind(call.plan, ...messageKinds))) {
      const { call, began } = run;
      const channel = `${call.caller.number} ${call.plan.kind} ${began.reader}`;
      const before = latest.get(channel);
      latest.set(channel, run);
      if (before === undefined || isBefore(before.call.called, call.called)) continue;
      yield violation(
        "once, in order",
        `peer ${number} got ${call.name} after ${before.call.name}`,
        before.began,
        began,
      );
    }
  }
}

/**
 * An application can't see when a frame arrives, but an acknowledged message has arrived. So whatever its sender does
 * afterwards must reach the receiver's code after that message.
 */
export function* arrivalOrder(history: History): Iterable<Violation> {
  for (const send of [...history.calls.values()].filter(isConfirmedSend)) {
    const run = send.runs.find(({ began }) => began.reader === "listener");
    if (run === undefined || run.process === send.caller) continue;
    for (const line of history.lines.slice(send.settled!.index, run.began.index)) {
      const cause = line.peer === run.process.number ? causeOf(history, line) : undefined;
      if (cause?.peer !== send.caller.number || !isBefore(send.settled, cause)) continue;
      yield violation("arrival order", `at peer ${line.peer}, a later frame overtook ${send.name}`, line, run.began);
      break;
    }
  }
}

/** While an acknowledged message waits for its listener, later requests and jobs get about half of the time at most. */
export function* noStarvation(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    const questions = process.runs.filter((run) => run.began.reader !== "listener" && costOf(run) > 0);
    // Neither a listener nor a group of requests can be interrupted, and one of them may run at each end of the wait.
    const slackMs = 2 * Math.max(0, ...process.runs.map(costOf), ...questions.map((run) => groupMax * costOf(run)));
    for (const { call: send, began } of process.runs) {
      if (began.reader !== "listener" || !isConfirmedSend(send) || !isBefore(send.settled, began)) continue;
      const settled = send.settled!;
      const waitedMs = began.at - settled.at;
      const laterMs = questions
        .filter((run) => isBefore(settled, run.call.called) && isBefore(run.began, began))
        .reduce((sum, run) => sum + costOf(run), 0);
      if (2 * laterMs <= waitedMs + slackMs) continue;
      const message = `${send.name} waited ${waitedMs} ms at peer ${process.number}, ${laterMs} ms of it for later calls`;
      yield violation("no starvation", message, settled, began);
      break;
    }
  }
}

/** The line of another process that has caused this one. */
function causeOf({ calls, runs, byName }: History, line: LineOf): LineOf | undefined {
  if (line.event === "began")
    return line.reader === "subscriber" || line.reader === "loop" ? undefined : calls.get(line.call)?.called;
  if (line.event === "leave") return byName.get(line.subject)?.closed;
  if (line.event !== "settled" || line.pieces !== undefined) return undefined;
  return runs.get(line.runs?.at(-1) ?? "")?.ended;
}

/** A confirmed direct message reaches its receiver's readers, unless that process is killed. */
export function* acknowledgedMeansDelivered({ calls, byName, processes }: History): Iterable<Violation> {
  for (const send of [...calls.values()].filter(isConfirmedSend)) {
    const named = byName.get(send.called.to);
    if (named === undefined || !isSubscribed(named.slot, send.plan)) continue;
    // A message is addressed to an id, which the successors of a process may share.
    const successors = processes.filter(
      (one) => named.slot.keepsIdentity && one.slot === named.slot && one.number > named.number,
    );
    const receivers = [named, ...successors.filter(({ spawned }) => isBefore(spawned, send.settled))];
    if (receivers.some(({ killed, started }) => killed || !isBefore(started, send.called))) continue;
    const reader = readers.find((one) => !receivers.some((receiver) => runAt(send, receiver, one)));
    if (reader === undefined) continue;
    const message = `${send.name} was confirmed, but never reached the ${reader} of peer ${named.number}`;
    yield violation("acknowledged means delivered", message, send.called, send.settled!);
  }
}

/** A published message reaches each surviving or draining reader, or that reader gets a `gap`. */
export function* noSilentLoss(history: History): Iterable<Violation> {
  const { calls, survivors, processes } = history;
  for (const call of calls.values()) {
    const { caller, called, settled } = call;
    if (settled?.code !== "resolved" || !isKind(call.plan, "publish", "live", "enqueue")) continue;
    // `enqueue` does not return the sequence number.
    const { seq } = settled;
    // Each part has its own sequence number, and a gap for any part reports the loss of the message.
    const parts = call.plan.inParts ? Math.ceil((call.plan.bytes ?? 1) / partBytesOf(Number.POSITIVE_INFINITY)) : 1;
    const covers = ({ subject, first, last, count }: LineOf<"gap">): boolean =>
      subject === caller.started!.name && (count === 0 || seq === undefined || (first < seq + parts && seq <= last));
    for (const process of [...survivors, ...processes.filter((one) => drainsAfter(history, call, one))]) {
      if (!isSubscribed(process.slot, call.plan)) continue;
      const isOwed = call.plan.kind === "live" ? owesLive : owesRetained;
      const reader = readers.find((one) => !runAt(call, process, one) && isOwed(call, process, one));
      if (reader === undefined || process.gaps.some(covers)) continue;
      yield violation(
        "no silent loss",
        `the ${reader} of peer ${process.number} got neither ${call.name} nor a gap`,
        called,
        settled,
      );
    }
  }
}

/**
 * Whether a process's drain must fetch a message: the drain began after the acknowledgement, and could reach the
 * publisher.
 */
function drainsAfter(history: History, { plan, caller, called, settled }: CallRecord, process: ProcessRecord): boolean {
  const { started, ending, closed } = process;
  if (plan.kind !== "publish" || ending === undefined || closed === undefined || endedAbruptly(process)) return false;
  if (!isBefore(started, called) || !isBefore(settled, ending) || !isBefore(closed, caller.ending)) return false;
  if (closed.at - ending.at >= drainSyncMs || listedSince(process, caller, ending) === undefined) return false;
  // Slow or lossy links don't excuse a loss: they cause the late messages that a drain must wait for.
  const counts = ({ outage }: LineOf<"outage">): boolean => outage.do !== "bandwidth" && outage.do !== "loss";
  return !wasDisconnected(history, caller, process, called.at, closed.at, counts);
}

/**
 * Whether a reader must get a retained message or a gap. A surviving process must have had the message, and only the
 * subscriber asks for a replay of earlier ones.
 */
function owesRetained(call: CallRecord, process: ProcessRecord, reader: Reader): boolean {
  if (reader === "listener" && !isBefore(process.started, call.called) && !hasBegunBefore(call, process)) return false;
  return call.caller.ending === undefined || call.runs.some((run) => run.process.ending === undefined);
}

/** Whether a listener has received an earlier message of the same sequence. */
function hasBegunBefore({ caller, plan, called }: CallRecord, process: ProcessRecord): boolean {
  const isEarlier = ({ call, began }: HandlerRun): boolean =>
    began.reader === "listener" &&
    call.caller === caller &&
    call.plan.kind === plan.kind &&
    isBefore(call.called, called);
  return process.runs.some(isEarlier);
}

/** Whether a process must get an unretained message or a gap. The publisher must reach it again to report a loss. */
function owesLive({ caller, called }: CallRecord, process: ProcessRecord): boolean {
  if (!isBefore(process.ready, called)) return false;
  const isLater = ({ call }: HandlerRun): boolean =>
    call.caller === caller && call.plan.kind === "live" && isBefore(called, call.called);
  return caller.ending === undefined || process.runs.some(isLater);
}
