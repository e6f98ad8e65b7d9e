/** Checks of the plans in `draw-incidents.ts`. They have no other load or fault, so their bounds need no excuses. */
import { type History, isBefore, type ProcessRecord } from "../history.ts";
import { detectionMs, listedSince, steadyMembers } from "./conditions.ts";
import { affects } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** How long a small message or the news of a handler may take between connected processes. */
const promptMs = 1_000;
/** The default `joinTimeoutMs`. */
const joinMs = 5_000;
/** The accusers that declare a silent peer dead. */
const accusersMin = 3;

/** An incident harms only the processes that it hits. */
export function* incidentsAreContained(history: History): Iterable<Violation> {
  const { incident } = history.plan;
  // Shrinking may have removed the incident from its plan.
  if (incident === undefined || incident === "exodus" || history.outages.length === 0) return;
  yield* { split: ownSideIsServed, blackout: lossesAreNoticed, replacement: successorsMeet }[incident](history);
}

/** During a partition, a message reaches the sender's own side at once, and its call resolves. */
function* ownSideIsServed(history: History): Iterable<Violation> {
  const { plan, outages, calls, phases, last } = history;
  for (const { name, caller, called, settled = last, runs } of calls.values()) {
    if (isBefore(called, outages[0]) || !isBefore(called, phases.recovery)) continue;
    for (const reader of steadyMembers(history, caller, called, settled)) {
      if (reader === caller || outages.some(({ outage }) => affects(plan, outage, caller, reader))) continue;
      if (called.to !== undefined && called.to !== reader.started!.name) continue;
      const arrival = runs.find(({ process }) => process === reader)?.began ?? last;
      const end = isBefore(arrival, settled) ? settled : arrival;
      if (end.at - called.at <= promptMs) continue;
      const message = `${name} took ${end.at - called.at} ms, although peer ${reader.number} was still connected`;
      yield violation("progress", message, called, end);
      return;
    }
  }
}

/** After an outage of all paths, the remaining processes give up the missing ones in the usual time, and no others. */
function* lossesAreNoticed({ outages, processes, byName, last }: History): Iterable<Violation> {
  const cuts = outages.filter(({ outage }) => outage.do === "partition");
  const healedMs = Math.max(...cuts.map(({ at, outage }) => at + outage.forMs));
  const staying = processes.filter(({ killed }) => killed === undefined);
  // With fewer cuts, groups of processes can accuse the others together.
  if (cuts.length < processes.length || staying.length < accusersMin) return;
  for (const observer of staying) {
    const deaths = observer.memberEvents.filter(({ event }) => event === "dead");
    for (const line of deaths) {
      const subject = byName.get(line.subject)!;
      if (!isBefore(line, subject.ending)) continue;
      const message = `peer ${observer.number} has declared the living peer ${subject.number} dead`;
      yield violation("alive means alive", message, cuts[0]!, line);
    }
    for (const { killed, started, number } of processes) {
      const end = deaths.find(({ subject }) => subject === started?.name) ?? observer.ending ?? last;
      if (killed === undefined || end.at <= healedMs + detectionMs) continue;
      const message = `peer ${observer.number} listed the lost peer ${number} for ${end.at - healedMs} ms after the outage`;
      yield violation("failures are noticed", message, killed, end);
    }
  }
}

/** The processes of a new fleet list each other within the time of a start, and find a responder that has started. */
function* successorsMeet({ processes, outages, lines, last }: History): Iterable<Violation> {
  const fleet = processes.filter(({ spawned }) => isBefore(outages[0], spawned));
  const dueAfter = (...pair: ProcessRecord[]): number => Math.max(...pair.map(({ spawned }) => spawned.at)) + joinMs;
  for (const observer of fleet) {
    for (const subject of fleet) {
      const due = lines.find(({ at }) => at > dueAfter(observer, subject)) ?? last;
      if (isBefore(observer.ending, due) || listedSince(observer, subject, due) !== undefined) continue;
      const message = `peer ${observer.number} had not met peer ${subject.number} ${joinMs} ms after both had started`;
      yield violation("prompt start", message, observer.spawned, due);
      return;
    }
    for (const { name, called, settled } of observer.calls) {
      const responder = fleet.find(({ slot, started }) => slot.concurrency > 0 && started !== undefined);
      if (responder === undefined || responder.started!.at + promptMs > called.at || settled?.code === "resolved")
        continue;
      yield violation("prompt start", `${name} failed although a responder had started`, called, settled ?? last);
    }
  }
}
