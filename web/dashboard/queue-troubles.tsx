import { computed, signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import type { QueuesAnswer } from "../../src/http/schemas.js";
import type { Endpoint } from "./endpoint.js";
import { printableText } from "./escapes.js";
import { Poller } from "./poller.js";
import { connection } from "./state.js";

const pace = { soonMs: 0, restMs: 2_200 };

const answer = signal<QueuesAnswer | undefined>(undefined);

/** The lasting troubles of all queues, each with the name of its queue. */
export const queueTroubles = computed(() =>
  (answer.value?.queues ?? []).flatMap(({ name, troubles }) => troubles.map((trouble) => ({ name, ...trouble }))),
);

/** The queues that need an operator now, for the Incidents page. */
export function QueueTroubles({ endpoint }: { readonly endpoint: Endpoint }) {
  const isLive = connection.value.type === "live";
  const poller = useMemo(() => new Poller(() => read(endpoint), pace), [endpoint]);
  useEffect(() => {
    if (isLive) poller.start();
    return () => {
      poller.stop();
      answer.value = undefined;
    };
  }, [poller, isLive]);
  if (queueTroubles.value.length === 0) return null;
  return (
    <ul class="queue-troubles" aria-label="Queues in trouble">
      {queueTroubles.value.map(({ name, cause, text, remedy }) => (
        <li key={`${cause} ${name}`} data-cause={cause}>
          <strong>
            The queue “{printableText(name)}” {printableText(text)}
          </strong>{" "}
          <span class="still">ongoing</span>
          <p>Do: {printableText(remedy)}</p>
        </li>
      ))}
    </ul>
  );
}

async function read(endpoint: Endpoint): Promise<void> {
  if (document.visibilityState === "visible") answer.value = await endpoint.readExact<QueuesAnswer>("queues");
}
