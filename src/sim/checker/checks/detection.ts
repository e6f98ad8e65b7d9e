/** Checks that killed, frozen and cut-off processes are declared dead in the documented time. */
import { smallNetworkMax } from "../../../core/members.js";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../history.js";
import type { Outage } from "../plan.js";
import { areCurrent, detectionMs, hadOutage, listedSince } from "./conditions.js";
import { blockedMs, overload, wasOverloaded } from "./delays.js";
import { affects, isStop, needsRelay, runningDuring, wasDisconnected } from "./outages.js";
import { type Violation, violation } from "./violation.js";

/** With too few accusers the grace period is 30 s, after the probe and the check. */
const unconfirmedMs = 35_000;
/** An observer that hears neither a peer nor a seed may be the one that is cut off, so it waits 120 s. */
const unheardMs = 125_000;
/** So many accusers decide at once, or all other peers if there are fewer. */
const accusersMin = 3;

/** A process fails, as one observer sees it. */
interface Failure {
  readonly observer: ProcessRecord;
  readonly subject: ProcessRecord;
  /** The kill, or the start of an outage. */
  readonly cause: LineOf<"ending" | "outage">;
}

/** Each peer that lists a process declares it dead soon after it is killed, frozen or cut off, also in a crash loop. */
export function* failuresAreNoticed(history: History): Iterable<Violation> {
  for (const failure of failuresOf(history)) {
    const { observer, subject, cause } = failure;
    const told = observer.memberEvents.find(
      (line) =>
        line.subject === subject.started!.name &&
        isBefore(cause, line) &&
        (line.event === "dead" || line.event === "leave"),
    );
    const end = told ?? observer.ending ?? history.last;
    if (end.at - cause.at <= detectionMs) continue;
    const dueMs = deadlineOf(history, failure, end.at);
    if (end.at <= dueMs || !couldNotice(history, failure, dueMs)) continue;
    const how = cause.event === "ending" ? "killed" : isStop(cause.outage) ? "frozen" : "cut-off";
    const message = `peer ${observer.number} listed the ${how} peer ${subject.number} for ${end.at - cause.at} ms, not ${dueMs - cause.at} ms at most`;
    yield violation("failures are noticed", message, cause, end);
  }
}

function* failuresOf(history: History): Iterable<Failure> {
  const { processes, outages, plan } = history;
  const silencing = outages.filter(({ outage }) => isStop(outage) || outage.do === "partition");
  for (const observer of processes.filter((one) => areCurrent(one))) {
    for (const subject of processes.filter((one) => one !== observer)) {
      const causes = silencing.filter(({ outage }) => affects(plan, outage, observer, subject));
      for (const cause of [...causes, ...(subject.killed ? [subject.killed] : [])]) {
        const isListed = isBefore(cause, observer.ending) && listedSince(observer, subject, cause) !== undefined;
        if (isListed && (cause === subject.killed || isBefore(cause, subject.ending)))
          yield { observer, subject, cause };
      }
    }
  }
}

/** When the observer must have declared the subject dead. */
function deadlineOf(history: History, failure: Failure, endMs: number): number {
  const { observer, subject, cause } = failure;
  const isKilled = cause.event === "ending";
  const others = runningDuring(history, cause.at, endMs).filter((one) => one !== subject);
  const witnesses = others.filter((one) => !wasDisconnected(history, observer, one, cause.at, cause.at + detectionMs));
  const listed = history.processes.filter((one) => one !== subject && listedSince(observer, one, cause) !== undefined);
  // The processes of a crash loop are not waited for, but only a refused connection is evidence enough without them.
  const accusers = listed.filter((one) => witnesses.includes(one) && (isKilled || (one.ending?.at ?? endMs) >= endMs));
  const possible = isKilled ? listed.filter((one) => others.includes(one)) : listed;
  const isConfirmed = accusers.length >= Math.min(accusersMin, possible.length) && !wasDoubtful(history, failure);
  const hearsPeer = witnesses.some(
    (one) => one !== observer && listed.includes(one) && (one.ending?.at ?? endMs) >= endMs,
  );
  const limitMs = isConfirmed ? detectionMs : hearsPeer || history.plan.seeds > 0 ? unconfirmedMs : unheardMs;
  const pauseMs = isKilled || cause.outage.do !== "freeze" ? 0 : (subject.slot.maxPauseMs ?? 0);
  const isSlowed = history.plan.slots.length > smallNetworkMax || wasOverloaded(witnesses, cause.at, endMs);
  const factor = isSlowed && !isKilled ? overload.factor : 1;
  return cause.at + factor * limitMs + pauseMs + blockedMs(history, witnesses, cause.at, endMs);
}

/** Whether another outage of the subject's path has hidden a refusal, or has made timeouts longer by refuting accusations. */
function wasDoubtful(history: History, { observer, subject, cause }: Failure): boolean {
  const outages = history.outages.filter(
    ({ at, outage }) => (cause.event === "ending" || at < cause.at) && affects(history.plan, outage, observer, subject),
  );
  return hadOutage({ outages }, cause.at, cause.at + detectionMs);
}

/** Whether the subject stayed out of reach until this time, while the observer's own machine and its relays worked. */
function couldNotice(history: History, { observer, subject, cause }: Failure, dueMs: number): boolean {
  const isOwn = ({ outage }: LineOf<"outage">): boolean =>
    outage.slot === observer.spawned.slot && !("others" in outage);
  if (hadOutage({ outages: history.outages.filter(isOwn) }, cause.at, dueMs)) return false;
  const isOfRelay = ({ outage }: LineOf<"outage">): boolean =>
    !history.plan.slots[outage.slot]!.isBehindNat || "others" in outage;
  if (needsRelay(observer, subject) && wasDisconnected(history, observer, subject, cause.at, dueMs, isOfRelay))
    return false;
  if (cause.event === "ending") return true;
  const lasting = history.outages.filter(({ at, outage }) => at <= cause.at && at + outage.forMs >= dueMs);
  return !reachableSlots(
    history,
    observer,
    lasting.map(({ outage }) => outage),
  ).has(subject.spawned.slot);
}

/** The slots that can pass a refutation on to an observer during these outages. */
function reachableSlots({ plan }: History, observer: ProcessRecord, outages: readonly Outage[]): Set<number> {
  const separates = (one: number, other: number): boolean =>
    outages.some(
      (outage) =>
        outage.slot === one && (isStop(outage) || (outage.do === "partition" && outage.others.includes(other))),
    );
  const reached = new Set([observer.spawned.slot]);
  for (const from of reached)
    for (const to of plan.slots.keys()) if (!separates(from, to) && !separates(to, from)) reached.add(to);
  return reached;
}
