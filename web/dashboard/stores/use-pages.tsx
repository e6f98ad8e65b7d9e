import { useState } from "preact/hooks";
import type { Endpoint, Query } from "../endpoint.ts";
import { pageSize } from "../queues/list-parts.tsx";
import { useAnswer } from "../queues/use-answer.ts";

const restMs = 5_000;

/** Reads one page of a route that has the parameter `after`. `pager` turns the pages, if there are several. */
export function usePages<Answer extends { readonly next: string | null }>(
  endpoint: Endpoint,
  path: string,
  query: Query,
  sortedBy: string,
) {
  /** Where each earlier page has ended. */
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1);
  const { answer, failure } = useAnswer<Answer>(endpoint, path, { ...query, after, limit: pageSize }, restMs);
  // Until the next page has come, the answer is still that of the previous one.
  const next = answer?.next === after ? undefined : (answer?.next ?? undefined);
  const pager =
    cursors.length === 0 && next === undefined ? null : (
      <header>
        <span class="why">
          Page {cursors.length + 1}, sorted by {sortedBy}
        </span>
        <div class="queue-buttons">
          <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous
          </button>
          <button type="button" disabled={next === undefined} onClick={() => setCursors([...cursors, next!])}>
            Next
          </button>
        </div>
      </header>
    );
  return { answer, failure, pager, isFirst: cursors.length === 0 };
}
