import { printableText } from "../escapes.js";
import { queueLink } from "../place.js";
import { queueTroubles } from "./queue-state.js";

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
  /** The queue whose page this is. */
  readonly queue?: string;
  /** On other pages, the queues to include. Default: all. */
  readonly among?: readonly string[];
  /** Further troubles are left to the Incidents page. */
  readonly shownMax?: number;
}

/** The queues that need an operator now, each with its remedy, the most urgent first. */
export function QueueTroubles({ queue, among, shownMax = Number.POSITIVE_INFINITY }: TroublesProps) {
  const troubles = queueTroubles.value
    .filter(({ name }) => among?.includes(name) ?? name === (queue ?? name))
    .sort((one, other) => byUrgency.indexOf(one.cause) - byUrgency.indexOf(other.cause));
  if (troubles.length === 0) return null;
  return (
    <ul class="queue-troubles" aria-label="Queues in trouble">
      {troubles.slice(0, shownMax).map(({ name, cause, text, remedy }) => (
        <li key={`${cause} ${name}`} data-cause={cause}>
          <strong>
            The queue “
            {queue === undefined ? <a href={queueLink({ queue: name })}>{printableText(name)}</a> : printableText(name)}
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
