/** The metrics of the key-value stores that a process has open. They name no key. */
import type { Metric } from "prom-client";
import type { LocalStore, StoreStatus } from "../../durable/keys/store-status.ts";
import { type LeaderGauge, oncePerScrape, replicaGauges } from "./replica-gauges.ts";

const leaderGauges: readonly LeaderGauge<StoreStatus>[] = [
  ["keys", "Stored keys.", ({ keys }) => keys],
  ["locks", "Held locks.", ({ locks }) => locks],
  ["bytes", "What the keys take of the budget.", ({ bytes }) => bytes],
  ["max_bytes", "The budget: maxBytes, or less if the disks have less room for the store.", ({ maxBytes }) => maxBytes],
  [
    "usage_ratio",
    "The used share of the budget, or of the space that it shares with other stores and queues if that is more.",
    ({ usage }) => usage,
  ],
];

/** The metrics by name, in no registry yet. `read` is called at each scrape. */
export function storeMetrics(read: () => readonly LocalStore[]): Map<string, Metric> {
  return replicaGauges("store", oncePerScrape(read), leaderGauges);
}
