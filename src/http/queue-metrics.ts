/**
 * The metrics of the queues that a process has open. A scrape sends nothing over the network. Only a queue's leader
 * reports its state, so that a sum over all processes counts each job once.
 */
import { type Aggregator, Counter, Gauge, type Metric } from "prom-client";
import type { LocalQueue, QueueStatus, QueueTotals, VotingStatus } from "../queue/index.js";
import { missingVoters } from "../queue-admin/voters.js";

const totals: Readonly<Record<keyof QueueTotals, string>> = {
  added: "Jobs accepted while this process led the queue.",
  completed: "Jobs that succeeded while this process led the queue.",
  retried: "Failed attempts of jobs with attempts left, while this process led the queue.",
  failed: "Jobs whose last attempt failed while this process led the queue.",
};

const leaderGauges: readonly (readonly [name: string, help: string, read: (status: QueueStatus) => number])[] = [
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
  ["paused", "1 if the queue is paused, else 0.", ({ isPaused }) => Number(isPaused)],
  ["workers", "Processes that can be given jobs.", ({ workers }) => workers],
  ["replicas", "Running replicas, including standbys.", ({ replicas }) => replicas.length],
  ["missing_copies", "Further replicas that the queue needs to accept jobs.", ({ missingCopies }) => missingCopies],
];

const votingGauges: readonly (readonly [name: string, help: string, read: (voting: VotingStatus) => number])[] = [
  ["voters", "Copies whose votes count, including missing ones.", ({ voters }) => voters.length],
  ["missing_voters", "Voters that are absent, or cannot store the queue.", (voting) => missingVoters(voting).length],
  ["needs_majority", "1 if the queue waits without a majority, else 0.", (voting) => Number(voting.needsMajority)],
  [
    "failures_tolerated",
    "Further replicas that can fail at once without stopping the queue.",
    ({ failuresTolerated }) => failuresTolerated,
  ],
];

const ofLeader = (help: string): string => `${help} Only the leader reports it.`;

/** The metrics by name, in no registry yet. `read` is called at each scrape. */
export function queueMetrics(read: () => readonly LocalQueue[]): Map<string, Metric> {
  const metrics = new Map<string, Metric>();
  let snapshot: readonly LocalQueue[] | undefined;
  /** Reads the queues once for all metrics of a scrape. */
  const queues = (): readonly LocalQueue[] => {
    if (snapshot === undefined) {
      snapshot = read();
      queueMicrotask(() => {
        snapshot = undefined;
      });
    }
    return snapshot;
  };
  const gauge = (
    suffix: string,
    help: string,
    aggregator: Aggregator,
    fill: (gauge: Gauge, queue: LocalQueue) => void,
  ): void => {
    const name = `hearsay_queue_${suffix}`;
    const metric = new Gauge({
      name,
      help,
      aggregator,
      labelNames: ["queue", "state"],
      registers: [],
      collect() {
        // A former leader must not keep reporting its last values.
        this.reset();
        for (const queue of queues()) fill(this, queue);
      },
    });
    metrics.set(name, metric);
  };

  gauge(
    "jobs",
    ofLeader("Stored jobs, by state: waiting, delayed, running or failed."),
    "max",
    (metric, { name: queue, status }) => {
      if (status === undefined) return;
      for (const [state, count] of Object.entries(status.counts)) metric.set({ queue, state }, count);
    },
  );
  for (const [suffix, help, valueFor] of leaderGauges) {
    gauge(suffix, ofLeader(help), "max", (metric, { name: queue, status }) => {
      if (status !== undefined) metric.set({ queue }, valueFor(status));
    });
  }
  for (const [suffix, help, valueFor] of votingGauges) {
    gauge(suffix, ofLeader(help), "max", (metric, { name: queue, status }) => {
      if (status?.voting !== undefined) metric.set({ queue }, valueFor(status.voting));
    });
  }
  gauge(
    "has_leader",
    "1 if this process knows a leader, else 0. Processes without a replica report it too.",
    "min",
    (metric, { name: queue, leader }) => {
      metric.set({ queue }, Number(leader !== undefined));
    },
  );
  gauge("file_failing", "1 if this replica cannot write its file, else 0.", "max", (metric, local) => {
    if (local.role !== "client") metric.set({ queue: local.name }, Number(local.fileError !== undefined));
  });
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
