import { printableText } from "../escapes.js";
import { queueLink } from "../place.js";
import { queueTroubles } from "./queue-state.js";

/** The queues that need an operator now, each with its remedy. @param queue - default: all of them */
export function QueueTroubles({ queue }: { readonly queue?: string }) {
  const troubles = queueTroubles.value.filter(({ name }) => name === (queue ?? name));
  if (troubles.length === 0) return null;
  return (
    <ul class="queue-troubles" aria-label="Queues in trouble">
      {troubles.map(({ name, cause, text, remedy }) => (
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
    </ul>
  );
}
