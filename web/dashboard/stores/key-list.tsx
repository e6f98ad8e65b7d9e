import { useState } from "preact/hooks";
import type { StoreKeysAnswer, StoreValueAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { formatBytes, formatDuration } from "../format.ts";
import { ListNotice, pageSize } from "../queues/list-parts.tsx";
import { useAnswer } from "../queues/use-answer.ts";
import { read } from "../reader.tsx";
import { inStores } from "../state.ts";

interface StoreProps {
  readonly store: string;
  readonly endpoint: Endpoint;
}

const restMs = 5_000;

/** The keys of a store that begin with the prefix in the URL. */
export function KeyList(props: StoreProps) {
  const { prefix = "" } = inStores.value;
  return (
    <section class="job-list" aria-label="Keys">
      <div class="find-job">
        <input
          type="search"
          aria-label="Prefix of the keys"
          placeholder="Keys that begin with …"
          autocapitalize="off"
          spellcheck={false}
          value={prefix}
          onInput={({ currentTarget }) => {
            inStores.value = { store: props.store, prefix: currentTarget.value || undefined };
          }}
        />
      </div>
      <Pages key={prefix} prefix={prefix} {...props} />
    </section>
  );
}

function Pages({ prefix, ...props }: StoreProps & { readonly prefix: string }) {
  /** The last key of each earlier page. */
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const query = { store: props.store, prefix, after: cursors.at(-1), limit: pageSize };
  const { answer, failure } = useAnswer<StoreKeysAnswer>(props.endpoint, "stores/keys", query, restMs);
  // Until the next page has come, the answer is still that of the previous one.
  const next = answer?.next === cursors.at(-1) ? undefined : (answer?.next ?? undefined);
  const what = `${cursors.length > 0 ? "further " : ""}keys${prefix === "" ? "" : " with this prefix"}`;
  return (
    <>
      {cursors.length === 0 && next === undefined ? null : (
        <header>
          <span class="why">Page {cursors.length + 1}, sorted by key</span>
          <div class="queue-buttons">
            <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
              Previous
            </button>
            <button type="button" disabled={next === undefined} onClick={() => setCursors([...cursors, next!])}>
              Next
            </button>
          </div>
        </header>
      )}
      <ListNotice what={what} count={answer?.keys.length} failure={failure} />
      <ol>
        {answer?.keys.map((entry) => (
          <Row key={entry.key} entry={entry} {...props} />
        ))}
      </ol>
    </>
  );
}

function Row({
  entry: { key, text, bytes, version, ttlMs },
  store,
  endpoint,
}: StoreProps & { readonly entry: StoreValueAnswer }) {
  const onClick = () => void read(key, endpoint.readExact<StoreValueAnswer>("stores/value", { store, key }));
  return (
    <li>
      <div class="job">
        <p class="job-title">
          <button type="button" class="link" title="Read the whole value" onClick={onClick}>
            {printableText(key)}
          </button>
          <span class="why">
            {formatBytes(bytes)} · version {version}
            {ttlMs === null ? "" : ` · expires in ${formatDuration(ttlMs)}`}
          </span>
        </p>
        <pre>{printableText(text)}</pre>
      </div>
    </li>
  );
}
