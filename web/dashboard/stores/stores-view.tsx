import { useEffect, useRef } from "preact/hooks";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { useSurvey } from "../queues/surveyed.ts";
import { inStores } from "../state.ts";
import { StorePage } from "./store-page.tsx";
import { stores } from "./store-state.ts";
import { StoreTable } from "./store-table.tsx";

/** The Stores tab: all key-value stores of the network, or one of them. It changes nothing. */
export function StoresView({ endpoint }: { readonly endpoint: Endpoint }) {
  useSurvey(stores, endpoint);
  const { store } = inStores.value;
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    section.current!.scrollTop = 0;
    // The focused link is gone, so keyboard navigation would restart at the top of the page.
    if (store !== undefined) section.current!.querySelector("h2")?.focus({ preventScroll: true });
  }, [store]);
  return (
    <section class="stores" aria-label="Stores" ref={section}>
      {stores.failure.value === undefined ? null : (
        <p class="banner" role="alert">
          The stores can’t be refreshed: {printableText(stores.failure.value)}
        </p>
      )}
      {store === undefined ? <StoreTable /> : <StorePage key={store} store={store} endpoint={endpoint} />}
    </section>
  );
}
