import type { StoreKeysAnswer, StoreValueAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { formatBytes, formatDuration } from "../format.ts";
import { ListNotice } from "../queues/list-parts.tsx";
import { read } from "../reader.tsx";
import { inStores } from "../state.ts";
import { usePages } from "./use-pages.tsx";

interface StoreProps {
  readonly store: string;
  readonly endpoint: Endpoint;
}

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
  const query = { store: props.store, prefix };
  const { answer, failure, pager, isFirst } = usePages<StoreKeysAnswer>(props.endpoint, "stores/keys", query, "key");
  const what = `${isFirst ? "" : "further "}keys${prefix === "" ? "" : " with this prefix"}`;
  return (
    <>
      {pager}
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
