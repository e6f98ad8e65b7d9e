import type { StoreAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted, formatBytes, formatNumber } from "../format.ts";
import { storeLink } from "../place.ts";
import { Deployments } from "../queues/deployments.tsx";
import { Troubles } from "../queues/queue-troubles.tsx";
import { QueueWarnings } from "../queues/queue-warnings.tsx";
import { stores } from "./store-state.ts";

/** More troubles would push the table off the screen. */
const troublesMax = 2;

/** All stores by name, after their troubles and deployments. */
export function StoreTable() {
  const all = stores.all.value;
  const total = stores.answer.value?.total;
  return (
    <div class="queue-page">
      <header>
        <h2 tabIndex={-1}>Stores</h2>
        {total === undefined ? null : (
          <span class="why">
            {all.length < total ? `the first ${formatNumber(all.length)} of ` : ""}
            {counted(total, "store")}
          </span>
        )}
      </header>
      <Troubles among={stores.troubles.value} shownMax={troublesMax} />
      <Deployments among={stores.isCurrent.value ? all : []} kind="store" />
      {all.length === 0 ? (
        <p class="empty">
          {total === undefined ? "Looking for stores …" : "No peer keeps a store. Open one with hearsay/keys."}
        </p>
      ) : (
        <table class="queue-table">
          <thead>
            <tr>
              <th scope="col">Store</th>
              <th scope="col">Keys</th>
              <th scope="col">Size</th>
              <th scope="col" class="wide">
                Budget
              </th>
            </tr>
          </thead>
          <tbody>
            {all.map((store) => (
              <Row key={store.name} store={store} />
            ))}
          </tbody>
        </table>
      )}
    </div>
  );
}

function Row({ store }: { readonly store: StoreAnswer }) {
  const { name, status } = store;
  return (
    <tr>
      <th scope="row">
        <a href={storeLink({ store: name })}>{printableText(name)}</a> <QueueWarnings queue={store} isInTable />
      </th>
      <td>{status && formatNumber(status.keys)}</td>
      <td>{status && formatBytes(status.bytes)}</td>
      <td class="wide">{status && formatBytes(status.maxBytes)}</td>
    </tr>
  );
}
