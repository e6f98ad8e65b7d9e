/**
 * The gauges of the queues or the stores that a process has open. A scrape sends nothing over the network. Only a leader
 * reports its state, so that a sum over all processes counts each job or key once.
 */
import { type Aggregator, Gauge, type Metric } from "prom-client";
import type { LocalQueue, QueueStatus, VotingStatus } from "../../durable/queue/index.ts";
import { missingVoters } from "../../durable/queue-admin/voters.ts";

type Replication = Pick<QueueStatus, "replicas" | "missingCopies" | "voting">;

/** A queue or store as this process knows it. */
type Local<Status> = Pick<LocalQueue, "name" | "role" | "leader" | "fileError"> & {
  readonly status: Status | undefined;
};

/** The end of a gauge's name, its help, and its value. Undefined: it has no series now. */
export type LeaderGauge<Status> = readonly [suffix: string, help: string, read: (status: Status) => number | undefined];

/** Wraps `read`, so that all metrics of a scrape share one call. */
export function oncePerScrape<Value>(read: () => Value): () => Value {
  let snapshot: Value | undefined;
  return () => {
    if (snapshot === undefined) {
      snapshot = read();
      queueMicrotask(() => {
        snapshot = undefined;
      });
    }
    return snapshot;
  };
}

/** Completes the help of a metric that only a leader has. */
export function ofLeader(help: string): string {
  return `${help} Only the leader reports it.`;
}

/** The gauges of `own`, and those of the replication, by name and in no registry yet. `kind` is also their label. */
export function replicaGauges<Status extends Replication>(
  kind: "queue" | "store",
  read: () => readonly Local<Status>[],
  own: readonly LeaderGauge<Status>[],
): Map<string, Metric> {
  const metrics = new Map<string, Metric>();
  const gauge = (
    suffix: string,
    help: string,
    aggregator: Aggregator,
    valueFor: (local: Local<Status>) => number | undefined,
  ): void => {
    const name = `hearsay_${kind}_${suffix}`;
    const metric = new Gauge({
      name,
      help,
      aggregator,
      labelNames: [kind],
      registers: [],
      collect() {
        // A former leader must not keep reporting its last values.
        this.reset();
        for (const local of read()) {
          const value = valueFor(local);
          if (value !== undefined) this.set({ [kind]: local.name }, value);
        }
      },
    });
    metrics.set(name, metric);
  };
  for (const [suffix, help, valueFor] of [...own, ...replicationGauges(kind)])
    gauge(suffix, ofLeader(help), "max", ({ status }) => status && valueFor(status));
  gauge(
    "has_leader",
    "1 if this process knows a leader, else 0. Processes without a replica report it too.",
    "min",
    ({ leader }) => Number(leader !== undefined),
  );
  gauge("file_failing", "1 if this replica cannot write its files, else 0.", "max", ({ role, fileError }) =>
    role === "client" ? undefined : Number(fileError !== undefined),
  );
  return metrics;
}

function replicationGauges(kind: "queue" | "store"): LeaderGauge<Replication>[] {
  const ofVoting =
    (read: (voting: VotingStatus) => number) =>
    ({ voting }: Replication) =>
      voting && read(voting);
  return [
    ["replicas", "Running replicas, including standbys.", ({ replicas }) => replicas.length],
    [
      "missing_copies",
      `Further replicas that the ${kind} needs to accept ${kind === "queue" ? "jobs" : "writes"}.`,
      ({ missingCopies }) => missingCopies,
    ],
    ["voters", "Copies whose votes count, including missing ones.", ofVoting(({ voters }) => voters.length)],
    [
      "missing_voters",
      `Voters that are absent, or cannot store the ${kind === "queue" ? "queue" : "keys"}.`,
      ofVoting((voting) => missingVoters(voting).length),
    ],
    [
      "needs_majority",
      `1 if the ${kind} waits without a majority, else 0.`,
      ofVoting(({ needsMajority }) => Number(needsMajority)),
    ],
    [
      "failures_tolerated",
      `Further replicas that can fail at once without stopping the ${kind}.`,
      ofVoting(({ failuresTolerated }) => failuresTolerated),
    ],
  ];
}
