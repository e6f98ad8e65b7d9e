import type { StoreLockAnswer, StoreLocksAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { counted, formatDuration, formatNumber } from "../format.ts";
import { ListNotice } from "../queues/list-parts.tsx";
import { PeerLink } from "../queues/peer-link.tsx";
import { usePages } from "./use-pages.tsx";

/** The held locks of a store, with their holders and waiters. It shows nothing while there are none. */
export function LockList({ store, endpoint }: { readonly store: string; readonly endpoint: Endpoint }) {
  const { answer, failure, pager, isFirst } = usePages<StoreLocksAnswer>(endpoint, "stores/locks", { store }, "name");
  if (isFirst && !answer?.locks.length) return null;
  return (
    <section class="job-list" aria-label="Locks">
      <h3>Locks</h3>
      {pager}
      <ListNotice what={isFirst ? "locks" : "further locks"} count={answer?.locks.length} failure={failure} />
      <ol>
        {answer?.locks.map((lock) => (
          <Row key={lock.name} lock={lock} />
        ))}
      </ol>
    </section>
  );
}

function Row({ lock: { name, holder, ageMs, token, leftMs, waiting, waiters } }: { readonly lock: StoreLockAnswer }) {
  const unlisted = waiters.reduce((rest, { callers }) => rest - callers, waiting);
  return (
    <li>
      <div class="job">
        <p class="job-title">
          <strong>{printableText(name)}</strong>
          <span>
            held by <PeerLink peer={holder} /> for {formatDuration(ageMs)}
          </span>
          <span class="why">
            token {token} · ends in {formatDuration(leftMs)} unless it is renewed
          </span>
        </p>
        {waiting === 0 ? null : (
          <p class="job-title">
            <span>{counted(waiting, "call")} waiting:</span>
            {waiters.map(({ peer, callers, waitedMs }, place) => (
              <span key={place}>
                <PeerLink peer={peer} /> for {formatDuration(waitedMs)}
                {callers > 1 ? ` (${counted(callers, "call")})` : ""}
              </span>
            ))}
            {unlisted > 0 ? <span class="why">and {formatNumber(unlisted)} more</span> : null}
          </p>
        )}
      </div>
    </li>
  );
}
