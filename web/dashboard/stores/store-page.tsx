import { useRef } from "preact/hooks";
import type { StoreStatusAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { formatBytes, formatNumber } from "../format.ts";
import { storeLink } from "../place.ts";
import { Troubles } from "../queues/queue-troubles.tsx";
import { QueueWarnings } from "../queues/queue-warnings.tsx";
import { Replicas } from "../queues/replicas.tsx";
import { KeyList } from "./key-list.tsx";
import { LockList } from "./lock-list.tsx";
import { stores } from "./store-state.ts";

type Figure = readonly [label: string, valueOf: (status: StoreStatusAnswer) => string];

const figures: readonly Figure[] = [
  ["Keys", ({ keys }) => formatNumber(keys)],
  ["Held locks", ({ locks }) => formatNumber(locks)],
  ["Size", ({ bytes }) => formatBytes(bytes)],
  ["Budget", ({ maxBytes }) => formatBytes(maxBytes)],
];
const full: Figure = ["Full", ({ usage }) => `${Math.floor(100 * usage)}%`];
/** A cache is always nearly full, so this tells more. */
const evictions: Figure = ["Evicted keys", ({ evicted }) => formatNumber(evicted!)];

/** One store: its figures, its replicas, its locks and its keys. */
export function StorePage({ store: name, endpoint }: { readonly store: string; readonly endpoint: Endpoint }) {
  const store = stores.all.value.find((one) => one.name === name);
  const status = store?.status ?? undefined;
  // The keys stay on their page during a failover.
  const wasListed = useRef(false);
  wasListed.current ||= store !== undefined;
  return (
    <article class="queue-page" aria-label={printableText(name)}>
      <header>
        <a href={storeLink({})}>Stores</a>
        <h2 tabIndex={-1}>{printableText(name)}</h2>
        {store === undefined ? null : <QueueWarnings queue={store} />}
      </header>
      {store === undefined ? <p class="empty">{stores.whyUnlisted(name)}</p> : null}
      <Troubles among={stores.troubles.value} of={name} />
      {wasListed.current ? (
        <>
          <dl class="figures">
            {[...figures, status?.evicted === undefined ? full : evictions].map(([label, read]) => (
              <div key={label}>
                <dt>{label}</dt>
                <dd>{status === undefined ? "–" : read(status)}</dd>
              </div>
            ))}
          </dl>
          <Replicas status={stores.isCurrent.value ? status : undefined} />
          <LockList store={name} endpoint={endpoint} />
          <KeyList store={name} endpoint={endpoint} />
        </>
      ) : null}
    </article>
  );
}
