import { useRef } from "preact/hooks";
import type { StoreStatusAnswer } from "../../../src/operate/http/schemas.js";
import type { Endpoint } from "../endpoint.js";
import { printableText } from "../escapes.js";
import { formatBytes, formatNumber } from "../format.js";
import { storeLink } from "../place.js";
import { Troubles } from "../queues/queue-troubles.js";
import { QueueWarnings } from "../queues/queue-warnings.js";
import { Replicas } from "../queues/replicas.js";
import { KeyList } from "./key-list.js";
import { stores } from "./store-state.js";

const figures: readonly (readonly [label: string, valueOf: (status: StoreStatusAnswer) => string])[] = [
  ["Keys", ({ keys }) => formatNumber(keys)],
  ["Held locks", ({ locks }) => formatNumber(locks)],
  ["Size", ({ bytes }) => formatBytes(bytes)],
  ["Budget", ({ maxBytes }) => formatBytes(maxBytes)],
  ["Full", ({ usage }) => `${Math.floor(100 * usage)}%`],
];

/** One store: its figures, its replicas and its keys. */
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
            {figures.map(([label, read]) => (
              <div key={label}>
                <dt>{label}</dt>
                <dd>{status === undefined ? "–" : read(status)}</dd>
              </div>
            ))}
          </dl>
          <Replicas status={stores.isCurrent.value ? status : undefined} />
          <KeyList store={name} endpoint={endpoint} />
        </>
      ) : null}
    </article>
  );
}
