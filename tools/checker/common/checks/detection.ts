/** Checks that killed, frozen and cut-off processes are declared dead in the documented time. */
import { smallNetworkMax } from "../../../../src/protocol/core/model/members.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../history.ts";
import type { Outage } from "../plan.ts";
import { detectionMs, hadOutage, listedSince } from "./conditions.ts";
import { blockedMs, overload, wasOverloaded } from "./delays.ts";
import { affects, isStop, needsRelay, runningDuring, wasDisconnected } from "./outages.ts";
import { pauseMsOf } from "./pauses.ts";
import { type Violation, violation } from "./violation.ts";

/** The bound with too few accusers: a grace period of 30 s, after the probe and the check. */
const unconfirmedMs = 35_000;
/**
 * The bound for an observer that hears neither a peer nor a seed. It may be the one that is cut off, so it keeps
 * listing the others for about 130 s.
 */
const unheardMs = 135_000;
/** The quorum of accusers that declares a peer dead at once. In a smaller network, all other peers form it. */
const accusersMin = 3;
/** A process behind NAT has no relays for up to this long after its start. */
const withoutRelaysMs = 2_000;
/** The timeouts of a probe and of the check that follows it, before an accusation. */
const timeoutsMs = 1_800;

/** The failure of a subject, as one observer should see it. */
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
    const memberEvent = observer.memberEvents.find(
      (line) =>
        line.subject === subject.started!.name &&
        isBefore(cause, line) &&
        (line.event === "dead" || line.event === "leave"),
    );
    const end = memberEvent ?? observer.ending ?? history.last;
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
  for (const observer of processes) {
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
  const reachable = runningDuring(history, cause.at, endMs).filter(
    (one) => one !== subject && !wasDisconnected(history, observer, one, cause.at, cause.at + detectionMs),
  );
  const limitMs = limitOf(history, failure, reachable, endMs);
  const blockingMs = blockedMs(history, reachable, cause.at, endMs);
  // A refused connection proves a kill, so neither a declared pause nor overload extends the deadline.
  if (isRefused(failure)) return cause.at + limitMs + blockingMs;
  // A large network allows for a slow newcomer only once a connection is accepted, which never happens after a kill.
  const mayBeSlowNewcomer = cause.event === "outage" && history.plan.slots.length > smallNetworkMax;
  const isSlowed = mayBeSlowNewcomer || wasOverloaded(reachable, cause.at, endMs);
  // Only a port that stops accepting connections shows that a silence is no pause, and a NAT hides the port.
  const looksPaused = subject.slot.isBehindNat || (cause.event === "outage" && cause.outage.do === "freeze");
  const pauseMs = looksPaused ? pauseMsOf(history, subject, cause) : 0;
  // Timeouts follow the delay that was measured to the subject, so its last handlers stretch them at an idle observer.
  const wasBusy = wasOverloaded([subject], cause.at, cause.at);
  const stretchedMs = isSlowed
    ? overload.factor * limitMs
    : limitMs + (wasBusy ? (overload.factor - 1) * timeoutsMs : 0);
  return cause.at + stretchedMs + pauseMs + blockingMs;
}

/** Whether connections to the subject are refused. A NAT drops them, so only a relay can tell that a process is gone. */
function isRefused({ subject, cause }: Failure): boolean {
  return cause.event === "ending" && (!subject.slot.isBehindNat || cause.at - subject.started!.at > withoutRelaysMs);
}

/** The documented time for the witnesses that an observer has. `reachable`: the processes that it can hear, and itself. */
function limitOf(history: History, failure: Failure, reachable: readonly ProcessRecord[], endMs: number): number {
  const { observer, subject, cause } = failure;
  const listed = history.processes.filter((one) => one !== subject && listedSince(observer, one, cause) !== undefined);
  const lasting = listed.filter((one) => reachable.includes(one) && (one.ending?.at ?? endMs) >= endMs);
  // The observer does not wait for the processes of a crash loop to accuse, but only if a refused connection proves the
  // kill.
  const isKilled = cause.event === "ending";
  const possible = isKilled
    ? listed.filter(({ exited }) => (exited?.at ?? endMs) >= cause.at)
    : [...listed, ...returningOf(history, failure).filter((one) => !reachable.includes(one))];
  const accusers = isKilled ? possible.filter((one) => reachable.includes(one)) : lasting;
  const isDoubtful = wasDoubtful(history, failure);
  if (accusers.length >= Math.min(accusersMin, possible.length) && !isDoubtful) return detectionMs;
  const accusingMs = isDoubtful ? detectionMs : 0;
  if (lasting.some((one) => one !== observer)) return accusingMs + unconfirmedMs;
  // The wait of the last replica starts again whenever it hears from a peer.
  const aloneMs = accusingMs + (history.plan.seeds > 0 ? unconfirmedMs : unheardMs);
  let heardMs = cause.at;
  for (const { event, at } of observer.memberEvents)
    if ((event === "alive" || event === "join") && at > heardMs && at < heardMs + aloneMs) heardMs = at;
  return heardMs - cause.at + aloneMs;
}

/**
 * The processes that the observer has declared dead, but can reach again. It may already have links to them and wait for
 * their accusations, even though it did not list them when the subject failed.
 */
function returningOf(history: History, { observer, cause }: Failure): ProcessRecord[] {
  const ongoing = history.outages.flatMap(({ at, outage }) =>
    at < cause.at && cause.at < at + outage.forMs ? outage : [],
  );
  const slots = reachableSlots(history, observer, ongoing);
  const isDeclaredDead = ({ started }: ProcessRecord): boolean =>
    observer.memberEvents.findLast((line) => line.subject === started?.name && isBefore(line, cause))?.event === "dead";
  return runningDuring(history, cause.at, cause.at).filter((one) => isDeclaredDead(one) && slots.has(one.spawned.slot));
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
