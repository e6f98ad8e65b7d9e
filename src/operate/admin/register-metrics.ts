/** The metrics of a peer in the registry of its application. */
import { HearsayError } from "../../peer/api/errors.ts";
import { checkPlainNames } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { Metrics } from "../http/metrics.ts";
import type { MetricsRegistry } from "../http/metrics-registry.ts";
import { peerSubject } from "../http/peer-subject.ts";
import { watchOf } from "./checks.ts";

/**
 * Adds the metrics of a peer to a registry of prom-client, until the peer closes.
 *
 * ```ts
 * import { register } from "prom-client";
 * registerMetrics(peer, register);
 * ```
 *
 * The metrics of the process and of the event stream are not included. A registry holds one peer, so give each peer its
 * own, with distinct default labels.
 *
 * With `node:cluster`, prom-client's `AggregatorRegistry` sums most metrics. It takes the minimum of readiness, neighbors
 * and certificate expiry, and the maximum of start time, event-loop delay and the sizes of the member list, history, maps
 * and trees.
 *
 * @returns a function that removes them earlier
 * @throws HearsayError `bad-option`, also if the registry has the metrics of a peer already; `closed`
 */
export function registerMetrics(peer: Peer, registry: MetricsRegistry): () => void;
export function registerMetrics(peer: Peer, registry: MetricsRegistry, options?: unknown): () => void {
  const watch = watchOf(peer);
  checkPlainNames(options, {});
  if (typeof registry?.registerMetric !== "function") {
    throw new HearsayError("bad-option", "registry must be a Registry of prom-client, such as its export `register`");
  }
  const metrics = new Metrics(peerSubject({ peer, watch }), registry);
  const stopWatching = watch.whenEnded(() => metrics.close());
  return () => {
    stopWatching();
    metrics.close();
  };
}
