import { printableText } from "../escapes.ts";
import { queueLink, storeLink } from "../place.ts";
import type { NamedTrouble } from "./surveyed.ts";

const byUrgency = [
  "damaged-file",
  "missing-copies",
  "no-answer",
  "missing-voter",
  "nearly-full",
  "no-worker",
  "paused",
];

interface TroublesProps {
  /** The troubles of queues, or those of stores. */
  readonly among: readonly NamedTrouble[];
  /** The queue or store whose page this is. Only its troubles are shown. */
  readonly of?: string;
  /** Further troubles are left to the Incidents page. */
  readonly shownMax?: number;
}

/** The queues or stores that need an operator now, each with its remedy, the most urgent first. */
export function Troubles({ among, of, shownMax = Number.POSITIVE_INFINITY }: TroublesProps) {
  const troubles = among
    .filter(({ name }) => name === (of ?? name))
    .sort((one, other) => byUrgency.indexOf(one.cause) - byUrgency.indexOf(other.cause));
  if (troubles.length === 0) return null;
  return (
    <ul class="queue-troubles" aria-label={troubles[0]!.kind === "queue" ? "Queues in trouble" : "Stores in trouble"}>
      {troubles.slice(0, shownMax).map(({ name, kind, cause, text, remedy }) => (
        <li key={`${cause} ${name}`} data-cause={cause}>
          <strong>
            The {kind} “
            {of === undefined ? (
              <a href={kind === "queue" ? queueLink({ queue: name }) : storeLink({ store: name })}>
                {printableText(name)}
              </a>
            ) : (
              printableText(name)
            )}
            ” {printableText(text)}
          </strong>{" "}
          <span class="still">ongoing</span>
          <p>Do: {printableText(remedy)}</p>
        </li>
      ))}
      {troubles.length > shownMax ? (
        <li>
          <a href="#/incidents">{troubles.length - shownMax} more under Incidents</a>
        </li>
      ) : null}
    </ul>
  );
}
