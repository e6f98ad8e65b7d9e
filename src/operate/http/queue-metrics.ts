/** The metrics of the queues that a process has open. */
import { Counter, Gauge, type Metric } from "prom-client";
import type { LocalQueue, QueueStatus, QueueTotals } from "../../durable/queue/index.ts";
import { type LeaderGauge, ofLeader, oncePerScrape, replicaGauges } from "./replica-gauges.ts";

const totals: Readonly<Record<keyof QueueTotals, string>> = {
  added: "Jobs accepted while this process led the queue.",
  completed: "Jobs that succeeded while this process led the queue.",
  retried: "Failed attempts of jobs with attempts left, while this process led the queue.",
  failed: "Jobs whose last attempt failed while this process led the queue.",
};

const leaderGauges: readonly LeaderGauge<QueueStatus>[] = [
  [
    "oldest_waiting_seconds",
    "How long the oldest waiting job has been due.",
    (status) => status.oldestWaitingMs / 1_000,
  ],
  [
    "usage_ratio",
    "The share of the capacity that no eviction can free, including what other queues take.",
    (status) => status.usage,
  ],
  ["own_usage_ratio", "The share of the capacity that this queue alone takes.", (status) => status.ownUsage],
  // Completed jobs have their own metric. As a state of `jobs`, they would count as backlog in existing sums.
  ["completed_jobs", "Completed jobs that are retained.", ({ completedJobs }) => completedJobs],
  ["groups", "Groups that have an unfinished job.", ({ groups = 0 }) => groups],
  ["blocked_jobs", "Waiting jobs that wait for another job of their group.", ({ blockedJobs = 0 }) => blockedJobs],
  ["paused", "1 if the queue is paused, else 0.", ({ isPaused }) => Number(isPaused)],
  ["workers", "Processes that can be given jobs.", ({ workers }) => workers],
];

/** The metrics by name, in no registry yet. `read` is called at each scrape. */
export function queueMetrics(read: () => readonly LocalQueue[]): Map<string, Metric> {
  const queues = oncePerScrape(read);
  const jobsName = "hearsay_queue_jobs";
  const jobs = new Gauge({
    name: jobsName,
    help: ofLeader("Stored jobs, by state: waiting, delayed, running or failed."),
    aggregator: "max",
    labelNames: ["queue", "state"],
    registers: [],
    collect() {
      this.reset();
      for (const { name: queue, status } of queues())
        if (status !== undefined)
          for (const [state, count] of Object.entries(status.counts)) this.set({ queue, state }, count);
    },
  });
  const metrics = new Map<string, Metric>([[jobsName, jobs], ...replicaGauges("queue", queues, leaderGauges)]);
  for (const total of Object.keys(totals) as (keyof QueueTotals)[]) {
    const name = `hearsay_queue_jobs_${total}_total`;
    const metric = new Counter({
      name,
      help: totals[total],
      labelNames: ["queue"],
      registers: [],
      collect() {
        this.reset();
        for (const local of queues()) if (local.role !== "client") this.inc({ queue: local.name }, local.totals[total]);
      },
    });
    metrics.set(name, metric);
  }
  const evictedName = "hearsay_queue_jobs_evicted_total";
  const evicted = new Counter({
    name: evictedName,
    help: "Completed and failed jobs that were deleted because the queue was full, while this process led it.",
    labelNames: ["queue", "state"],
    registers: [],
    collect() {
      this.reset();
      for (const { name: queue, role, evicted: counts = {} } of queues())
        if (role !== "client")
          for (const [state, count] of Object.entries(counts)) this.inc({ queue, state }, count as number);
    },
  });
  return metrics.set(evictedName, evicted);
}
