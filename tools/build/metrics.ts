/** Lists the Prometheus metrics for the site, without starting a peer. */
import { Registry } from "prom-client";
import type { EventStream } from "../../src/operate/http/event-stream.ts";
import { Metrics } from "../../src/operate/http/metrics.ts";
import type { Subject } from "../../src/operate/http/subject.ts";

/** One metric, and the kinds of endpoints that serve it. */
export interface MetricEntry {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly kinds: Subject["kind"][];
}

/** All of Hearsay's own metrics, sorted by name. */
export function allMetrics(): MetricEntry[] {
  const entries = new Map<string, MetricEntry>();
  for (const kind of ["peer", "seed", "network"] as const) {
    // Values are read only at a scrape. Until then, the metrics ask for the kind, and whether there is a certificate.
    const subject = { kind, self: () => ({ certificateExpiresAt: 0 }) } as Subject;
    const registry = new Registry();
    const metrics = new Metrics(subject, registry);
    metrics.addStream({} as EventStream);
    for (const { name, help, type } of registry.getMetricsAsArray()) {
      if (!entries.has(name)) entries.set(name, { name, help, type: String(type), kinds: [] });
      entries.get(name)!.kinds.push(kind);
    }
    metrics.close();
  }
  return [...entries.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}
