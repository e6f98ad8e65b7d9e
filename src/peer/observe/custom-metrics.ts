/** Gauges and counters that other code adds to the metrics and the dashboard of a peer. */
import { HearsayError } from "../api/errors.ts";
import { checkPlainNames, type Known } from "../api/options/option-names.ts";
import type { Peer } from "../api/peer.ts";

/** A metric to show next to the peer's own. */
export interface CustomMetric {
  /**
   * The metric's name, such as `redis_clients`: up to 100 lowercase letters, digits and underscores. Prometheus sees it
   * with the prefix `hearsay_`. A counter's name must end with `_total`. Labels are not supported.
   */
  readonly name: string;
  /** What the metric counts, in a few words. The dashboard shows it as the number's title. */
  readonly help: string;
  /** A counter only grows. A gauge goes up and down. */
  readonly type: "counter" | "gauge";
  /** How prom-client's cluster mode joins the values of a gauge in several processes. Default: `sum`. */
  readonly aggregator?: "sum" | "min" | "max" | "average" | undefined;
  /**
   * Returns the current value. Called at each scrape, and while a dashboard is open. If it throws or returns no finite
   * number, that scrape omits the value.
   */
  readonly read: () => number;
}

/** The custom metrics of one peer. */
export interface CustomMetrics {
  readonly byName: Map<string, CustomMetric>;
  /** Called after each change of `byName`. */
  readonly listeners: Set<() => void>;
}

const metricsMax = 100;
/** Each adapter's bundle has its own copy of this module, so a `WeakMap` would not be shared. A global symbol is. */
const key = Symbol.for("hearsay.custom-metrics");

/**
 * Adds gauges and counters to the metrics and the dashboard of a peer. It costs nothing while nobody reads them.
 *
 * ```ts
 * addMetrics(peer, [{ name: "rooms", type: "gauge", help: "Open rooms", read: () => rooms.size }]);
 * ```
 *
 * @returns a function that removes them
 * @throws HearsayError `bad-option` for an invalid metric, a name that was added before, or more than 100 metrics
 */
export function addMetrics(peer: Pick<Peer, "id">, metrics: readonly CustomMetric[]): () => void {
  if (!Array.isArray(metrics)) throw new HearsayError("bad-option", "addMetrics takes a list of metrics");
  const { byName, listeners } = customMetricsOf(peer);
  const names = new Set(byName.keys());
  for (const metric of metrics) {
    const fault = names.has(metric?.name) ? "was added before" : faultOf(metric ?? {});
    if (fault !== undefined)
      throw new HearsayError("bad-option", `the metric ${JSON.stringify(metric?.name)} ${fault}`);
    checkPlainNames(metric, {
      name: true,
      help: true,
      type: true,
      aggregator: true,
      read: true,
    } satisfies Known<CustomMetric>);
    names.add(metric.name);
  }
  if (names.size > metricsMax)
    throw new HearsayError("bad-option", `a peer takes at most ${metricsMax} custom metrics`);
  const added: CustomMetric[] = metrics.map((metric) => ({ ...metric }));
  for (const metric of added) byName.set(metric.name, metric);
  for (const listener of listeners) listener();
  return () => {
    for (const { name } of added.splice(0)) byName.delete(name);
    for (const listener of listeners) listener();
  };
}

/** The custom metrics of a peer. */
export function customMetricsOf(peer: object): CustomMetrics {
  if (!(key in peer)) Object.defineProperty(peer, key, { value: { byName: new Map(), listeners: new Set() } });
  return (peer as { readonly [key]: CustomMetrics })[key];
}

/** The current value. Undefined if `read` throws or returns an impossible value: that must not fail a whole scrape. */
export function readMetric({ type, read }: CustomMetric): number | undefined {
  try {
    const value = read();
    return Number.isFinite(value) && (type === "gauge" || value >= 0) ? value : undefined;
  } catch {
    return undefined;
  }
}

function faultOf({ name, help, type, aggregator = "sum", read }: Partial<CustomMetric>): string | undefined {
  if (typeof name !== "string" || !/^[a-z][a-z0-9_]{0,99}$/.test(name)) {
    return "needs a name of at most 100 lower-case letters, digits and underscores";
  }
  if (type !== "counter" && type !== "gauge") return 'needs the type "counter" or "gauge"';
  if (name.endsWith("_total") !== (type === "counter")) return "must end with _total if it is a counter, and only then";
  if (!["sum", "min", "max", "average"].includes(aggregator)) return "needs sum, min, max or average as aggregator";
  if (typeof help !== "string" || help === "") return "needs a string as help";
  return typeof read === "function" ? undefined : "needs a function as read";
}
