import { useEffect, useMemo, useRef } from "preact/hooks";
import { ActionClient } from "../action-client.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { inQueues } from "../state.ts";
import { JobView } from "./job-view.tsx";
import { QueuePage } from "./queue-page.tsx";
import { changeCount, queues, useQueues } from "./queue-state.ts";
import { QueueTable } from "./queue-table.tsx";

/** The Queues tab: all durable queues of the network, one of them, or one job. */
export function QueuesView({ endpoint }: { readonly endpoint: Endpoint }) {
  useQueues(endpoint);
  const actionClient = useMemo(() => new ActionClient(endpoint, () => changeCount.value++), [endpoint]);
  const { queue, job } = inQueues.value;
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    section.current!.scrollTop = 0;
    // The focused link is gone, so keyboard navigation would restart at the top of the page.
    if (queue !== undefined) section.current!.querySelector("h2")?.focus({ preventScroll: true });
  }, [queue, job]);
  const props = { endpoint, actionClient };
  return (
    <section class="queues" aria-label="Queues" ref={section}>
      {queues.failure.value === undefined ? null : (
        <p class="banner" role="alert">
          The queues can’t be refreshed: {printableText(queues.failure.value)}
        </p>
      )}
      {queue === undefined ? (
        <QueueTable endpoint={endpoint} />
      ) : job === undefined ? (
        <QueuePage key={queue} queue={queue} {...props} />
      ) : (
        <JobView key={JSON.stringify([queue, job])} queue={queue} job={job} {...props} />
      )}
    </section>
  );
}
