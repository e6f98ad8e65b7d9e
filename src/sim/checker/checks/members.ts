/** Checks of failure detection and of member lists. */
import { type History, isBefore } from "../history.js";
import { areCurrent, computedMs, detectionMs, listedSince, wasDisconnected } from "./conditions.js";
import { type Violation, violation } from "./violation.js";

/** A healthy process is never declared dead, however long its handlers compute in total, and however slow its link is. */
export function* aliveMeansAlive(history: History): Iterable<Violation> {
  const outages = history.outages.filter(
    ({ outage }) => outage.do !== "bandwidth" || !areCurrent(...history.processes),
  );
  for (const line of history.processes.flatMap(({ memberEvents }) => memberEvents)) {
    const subject = history.byName.get(line.subject);
    if (subject === undefined || line.event === "join" || line.event === "alive" || isBefore(subject.ending, line))
      continue;
    if (line.event === "dead" && wasDisconnected(history, line.at, line.at, outages)) continue;
    const message = `peer ${line.peer} has the event ${line.event} for the healthy peer ${subject.number}`;
    yield violation("alive means alive", message, subject.started!, line);
  }
}

/** Each peer that lists a killed process soon declares it dead, also in a crash loop. */
export function* failuresAreNoticed(history: History): Iterable<Violation> {
  for (const subject of history.processes) {
    const { killed, started } = subject;
    if (killed === undefined) continue;
    for (const observer of history.processes) {
      if (listedSince(observer, subject, killed) === undefined || !areCurrent(observer)) continue;
      const told = observer.memberEvents.find(
        (line) =>
          line.subject === started!.name && isBefore(killed, line) && (line.event === "dead" || line.event === "leave"),
      );
      const end = told ?? observer.ending ?? history.last;
      const waitedMs = end.at - killed.at - computedMs([observer], killed.at, end.at);
      if (waitedMs <= detectionMs || wasDisconnected(history, killed.at, end.at)) continue;
      yield violation(
        "failures are noticed",
        `peer ${observer.number} listed the killed peer ${subject.number} for ${waitedMs} ms`,
        killed,
        end,
      );
    }
  }
}

/** All survivors list exactly the survivors, have had the matching events, and agree on a leader. */
export function* membersConverge(history: History): Iterable<Violation> {
  const { survivors, processes, last } = history;
  const expected = `${survivors.map(({ started }) => started?.name).sort()}`;
  for (const observer of survivors) {
    const { number, state, spawned } = observer;
    const wrong = (text: string): Violation =>
      violation("calm again", `peer ${number} ${text}`, spawned, state ?? last);
    const byEvents = processes.filter((one) => listedSince(observer, one, last) !== undefined);
    if (`${state?.members.toSorted()}` !== expected) yield wrong(`does not list exactly ${expected}`);
    else if (state!.owner !== survivors[0]!.state?.owner) yield wrong("has another leader");
    else if (`${byEvents.map(({ started }) => started!.name).sort()}` !== expected) {
      yield wrong(`has had events that add up to the members ${byEvents.map((one) => one.number)}`);
    }
  }
}
