/** Checks of member lists. */
import { type History, isBefore, type LineOf } from "../history.ts";
import { listedSince } from "./conditions.ts";
import { wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/**
 * A healthy process is never declared dead by one that can reach it, however long its handlers compute in total,
 * however slow its link is, and during any pause that it has declared.
 */
export function* aliveMeansAlive(history: History): Iterable<Violation> {
  const counts = ({ outage }: LineOf<"outage">): boolean => outage.do !== "bandwidth";
  for (const observer of history.processes) {
    for (const line of observer.memberEvents) {
      const subject = history.byName.get(line.subject);
      if (subject === undefined || line.event === "join" || line.event === "alive" || isBefore(subject.ending, line))
        continue;
      if (line.event === "dead" && wasDisconnected(history, observer, subject, line.at, line.at, counts)) continue;
      const message = `peer ${line.peer} has the event ${line.event} for the healthy peer ${subject.number}`;
      yield violation("alive means alive", message, subject.started!, line);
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
