/** The delay of the event loop, as a summary for Prometheus. */
import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { Summary } from "prom-client";

/** The interval between measurements. Each histogram value is this interval plus the delay. */
const resolutionMs = 20;
const quantiles = [0.5, 0.9, 0.99, 1] as const;

type Reading = Awaited<ReturnType<Summary["get"]>>;

/**
 * Quantiles since the last scrape, and the sum and count since the start. It runs a timer of its own, because
 * `monitorEventLoopDelay` misses a stall that begins right after `enable` or `reset`.
 */
export class DelaySummary extends Summary {
  readonly #histogram: RecordableHistogram = createHistogram();
  readonly #timer: NodeJS.Timeout = setInterval(() => this.#measure(), resolutionMs).unref();
  #measuredAt = performance.now();
  #sumS = 0;
  #count = 0;

  constructor(name: string) {
    const help = "Delay of the event loop. The quantiles are those since the last scrape.";
    // Quantiles can't be added, so a cluster shows its slowest process.
    super({ name, help, aggregator: "max", registers: [] });
  }

  override async get(): Promise<Reading> {
    const reading = await super.get();
    // After a stall, a scrape may run before the overdue timer.
    if (performance.now() - this.#measuredAt > 2 * resolutionMs) this.#measure();
    const histogram = this.#histogram;
    const { count } = histogram;
    const delayS = (ns: number): number => (count === 0 ? 0 : Math.max(0, ns / 1e9 - resolutionMs / 1_000));
    this.#sumS += count * delayS(histogram.mean);
    this.#count += count;
    const values = [
      ...quantiles.map((quantile) => ({ labels: { quantile }, value: delayS(histogram.percentile(quantile * 100)) })),
      { metricName: `${reading.name}_sum`, labels: {}, value: this.#sumS },
      { metricName: `${reading.name}_count`, labels: {}, value: this.#count },
    ];
    histogram.reset();
    return { ...reading, values };
  }

  /** Ends the measuring. */
  close(): void {
    clearInterval(this.#timer);
  }

  #measure(): void {
    const now = performance.now();
    this.#histogram.record(Math.max(1, Math.round((now - this.#measuredAt) * 1e6)));
    this.#measuredAt = now;
  }
}
