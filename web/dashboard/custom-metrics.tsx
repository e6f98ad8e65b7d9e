import { formatNumber } from "./format.ts";
import { counters } from "./state.ts";

/** The numbers that other code in the peer's process has added with `addMetrics`. */
export function CustomMetrics() {
  const custom = counters.value?.kind === "peer" ? (counters.value.custom ?? []) : [];
  if (custom.length === 0) return null;
  return (
    <section class="card custom" aria-label="This process">
      <h2>This process</h2>
      <dl class="facts">
        {custom.map(({ name, help, value }) => (
          <div key={name}>
            <dt title={`hearsay_${name}`}>{help}</dt>
            <dd>{value === null ? "–" : formatNumber(value)}</dd>
          </div>
        ))}
      </dl>
    </section>
  );
}
