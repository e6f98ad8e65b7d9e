/** Users see this type, so it needs neither the types of Node.js nor those of prom-client. */

/** What Hearsay needs of a `Registry` of prom-client. */
export interface MetricsRegistry {
  /** The content type of the text of {@link metrics}. */
  readonly contentType: string;
  /** All metrics as text. Rejects if one of them can't be collected. */
  metrics(): Promise<string>;
  /** The metric of this name, or undefined. */
  getSingleMetric(name: string): unknown;
  /** Adds a metric. */
  registerMetric(metric: object): void;
  /** Removes the metric of this name. */
  removeSingleMetric(name: string): void;
}
