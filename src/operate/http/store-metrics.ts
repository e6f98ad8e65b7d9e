/** The metrics of the key-value stores that a process has open. They name no key. */
import type { Metric } from "prom-client";
import type { LocalStore, StoreStatus } from "../../durable/keys/store-status.ts";
import { type LeaderGauge, oncePerScrape, replicaGauges } from "./replica-gauges.ts";

const leaderGauges: readonly LeaderGauge<StoreStatus>[] = [
  ["keys", "Stored keys.", ({ keys }) => keys],
  ["locks", "Held locks.", ({ locks }) => locks],
  ["bytes", "What the keys take of the budget.", ({ bytes }) => bytes],
  [
    "max_bytes",
    "The budget. If stores share a part of the heap, it is what the others leave.",
    ({ maxBytes }) => maxBytes,
  ],
  [
    "usage_ratio",
    "The used share of the budget, including what other stores take of a shared one.",
    ({ usage }) => usage,
  ],
];

/** The metrics by name, in no registry yet. `read` is called at each scrape. */
export function storeMetrics(read: () => readonly LocalStore[]): Map<string, Metric> {
  return replicaGauges("store", oncePerScrape(read), leaderGauges);
}
