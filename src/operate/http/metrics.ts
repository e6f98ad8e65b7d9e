/**
 * Metrics for Prometheus, by its conventions: base units, and `_total` for counters. Values are read from the subject
 * when Prometheus asks; only round trips are recorded in between. A network in one process shows sums of its living
 * native peers, and the member list of the first one.
 */

import { type Aggregator, Counter, collectDefaultMetrics, Gauge, Histogram, type Metric, Registry } from "prom-client";
import { localStores } from "../../durable/keys/store-status.ts";
import { localQueues } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey, type ShardCounts } from "../../peer/api/extension.ts";
import { type CustomMetric, type CustomMetrics, readMetric } from "../../peer/observe/custom-metrics.ts";
import { version } from "../../peer/observe/version.ts";
import type { PeerCounters } from "../../protocol/core/peer-events.ts";
import { DelaySummary } from "./delay-summary.ts";
import type { EventStream } from "./event-stream.ts";
import type { MetricsRegistry } from "./metrics-registry.ts";
import { countsOf } from "./peer-pages.ts";
import { queueMetrics } from "./queue-metrics.ts";
import { linkSecurities } from "./schemas.ts";
import { storeMetrics } from "./store-metrics.ts";
import type { PeerPages, Subject } from "./subject.ts";
import { TopicMetrics, topicLabelHelp } from "./topic-metrics.ts";

/** What `/metrics` serves. */
export interface EndpointMetrics {
  /** The content type of {@link text}. */
  readonly contentType: string;
  /** All metrics with their current values. */
  text(): Promise<string>;
  close(): void;
}

/** Time between two records of all round trips. */
const sampleMs = 5_000;
const bucketsS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5];

/**
 * How prom-client's cluster mode aggregates the gauges that make no sense as a sum. Gauges that alerts use report the
 * worst process. The member list, history and maps are the same at all peers, so they use the maximum.
 */
const aggregators: Readonly<Record<string, Aggregator>> = {
  hearsay_start_time_seconds: "max",
  hearsay_ready: "min",
  hearsay_certificate_expiry_time_seconds: "min",
  hearsay_neighbors: "min",
  hearsay_directory_peers: "max",
  hearsay_history_messages: "max",
  hearsay_history_bytes: "max",
  hearsay_map_entries: "max",
  hearsay_trees_in_use: "max",
};

/** Gauges of prom-client with names that Prometheus reserves for counters. */
const untyped = ["nodejs_active_handles_total", "nodejs_active_requests_total", "nodejs_active_resources_total"];

/**
 * The metrics that an endpoint serves: the application's registry if one is given, and otherwise a new registry with
 * the metrics of the subject and this process.
 */
export function endpointMetrics(subject: Subject, stream: EventStream, given?: MetricsRegistry): EndpointMetrics {
  if (given !== undefined) return { contentType: given.contentType, text: () => given.metrics(), close() {} };
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  for (const name of untyped) declareType(registry, name, "untyped");
  const metrics = new Metrics(subject, registry);
  metrics.addStream(stream);
  return { contentType: registry.contentType, text: () => registry.metrics(), close: () => metrics.close() };
}

/** The metrics of one subject in a registry. The registry may come from another copy of prom-client. */
export class Metrics {
  readonly #registry: MetricsRegistry;
  readonly #subject: Subject;
  readonly #names = new Set<string>();
  readonly #delay: DelaySummary;
  readonly #timer: NodeJS.Timeout;
  #stopCustom = () => {};

  /** @throws HearsayError `bad-option` if the registry has the metrics of a peer already */
  constructor(subject: Subject, registry: MetricsRegistry) {
    if (registry.getSingleMetric("hearsay_build_info") !== undefined) {
      throw new HearsayError("bad-option", "this registry has the metrics of a peer already: it takes one peer, once");
    }
    this.#subject = subject;
    this.#registry = registry;
    this.#delay = new DelaySummary("hearsay_event_loop_delay_seconds");
    const name = "hearsay_neighbor_round_trip_seconds";
    const help = "The last round trip to each neighbor, recorded every 5 seconds.";
    const roundTrips = new Histogram({ name, help, buckets: bucketsS, registers: [] });
    this.#add(name, roundTrips);
    this.#timer = setInterval(() => {
      for (const peer of subject.peers()) {
        for (const { rttMs } of peer.neighbors()) if (rttMs !== null) roundTrips.observe(rttMs / 1_000);
      }
    }, sampleMs);
    this.#timer.unref();
    this.#addProcess();
    this.#addRefusals();
    if (subject.kind !== "seed") {
      this.#addPeers();
      this.#addTopics();
      this.#addQueues();
      this.#addStores();
      this.#addShards();
    }
    if (subject.kind !== "peer") this.#addSeeds();
    if (subject.customMetrics !== undefined) this.#followCustom(subject.customMetrics);
  }

  /** Adds the metrics of an endpoint's event stream. */
  addStream(stream: EventStream): void {
    this.#gauge("hearsay_stream_listeners", "Listeners of the event stream.", () => stream.size);
    this.#counter("hearsay_stream_events_dropped_total", "Events that slow listeners lost.", () => stream.dropped);
  }

  /** Takes the metrics out of the registry. */
  close(): void {
    clearInterval(this.#timer);
    this.#delay.close();
    this.#stopCustom();
    for (const name of this.#names) this.#remove(name);
  }

  #addProcess(): void {
    const subject = this.#subject;
    const { network, startedAt } = subject.self();
    const info = new Gauge({
      name: "hearsay_build_info",
      help: "Always 1. The labels name the version, the kind and the network.",
      labelNames: ["version", "kind", "network"],
      aggregator: "first",
      registers: [],
      collect() {
        this.set({ version, kind: subject.kind, network }, 1);
      },
    });
    this.#add("hearsay_build_info", info);
    this.#gauge("hearsay_start_time_seconds", "Time of the start, in seconds since 1970.", () => startedAt / 1_000);
    this.#gauge("hearsay_ready", "1 if /readyz answers 200, else 0.", () => (subject.notReady().length === 0 ? 1 : 0));
    if (subject.self().certificateExpiresAt !== null) {
      this.#gauge(
        "hearsay_certificate_expiry_time_seconds",
        "Expiry of this process's certificate, in seconds since 1970. Absent without one.",
        () => (subject.self().certificateExpiresAt ?? 0) / 1_000,
      );
    }
    this.#add("hearsay_event_loop_delay_seconds", this.#delay);
  }

  #addRefusals(): void {
    const read = refusalsOf(this.#subject);
    this.#counterBy(
      "reason",
      "hearsay_connections_refused_total",
      "Refused connections, by the reason of the turned-away event.",
      () => [...authFailures.map((reason): [string, number] => [reason, 0]), ...read()],
    );
  }

  #addPeers(): void {
    const subject = this.#subject;
    const counted = (of: keyof PeerCounters) => monotonicSum(subject, of);
    this.#counter("hearsay_messages_delivered_total", "Messages received from other peers.", counted("delivered"));
    this.#counter("hearsay_messages_published_total", "Messages that this peer has published.", counted("published"));
    this.#counter("hearsay_messages_duplicate_total", "Duplicate payloads received.", counted("duplicates"));
    this.#counter(
      "hearsay_messages_lost_total",
      "Messages that this peer has missed, and could not recover.",
      counted("gaps"),
    );
    this.#counter("hearsay_dials_total", "Outbound connections.", counted("dials"));
    this.#counter("hearsay_checks_total", "Health checks of other peers.", counted("checks"));
    this.#counter("hearsay_repairs_total", "Repair frames received.", counted("repairs"));
    this.#counter(
      "hearsay_cross_zone_sent_bytes_total",
      "Bytes sent to peers of other zones, without the headers of TLS and TCP.",
      counted("crossZoneBytes"),
    );
    const sum = (name: string, help: string, of: (peer: PeerPages) => number) =>
      this.#gauge(name, help, () => subject.peers().reduce((total, peer) => total + of(peer), 0));
    sum("hearsay_neighbors", "Neighbors: peers with a direct link.", (peer) => peer.neighbors().length);
    sum(
      "hearsay_neighbors_congested",
      "Neighbors that read too slowly.",
      (peer) => peer.neighbors().filter(({ isCongested }) => isCongested).length,
    );
    sum("hearsay_link_queued_bytes", "Bytes queued for neighbors.", (peer) =>
      peer.neighbors().reduce((bytes, { queuedBytes }) => bytes + (queuedBytes ?? 0), 0),
    );
    sum("hearsay_connections", "Open connections, with those that are not links.", ({ connections }) => connections);
    sum("hearsay_history_messages", "Retained messages.", (peer) => peer.kept().messages);
    sum("hearsay_history_bytes", "Size of the retained messages.", (peer) => peer.kept().bytes);
    sum("hearsay_map_entries", "Entries of shared maps, including tombstones.", ({ maps }) => maps.entriesHeld);
    sum(
      "hearsay_trees_in_use",
      "Broadcast trees that carried a message in the last minute. Usually 0 with direct fan-out.",
      (peer) => peer.trees().filter(({ isInUse }) => isInUse).length,
    );
    this.#gaugeBy(
      "security",
      "hearsay_links",
      "Links to neighbors, by security: secret, certificate, or the unencrypted plain and classic.",
      () => {
        const links = subject.peers().flatMap((peer) => peer.neighbors());
        return linkSecurities.map((security) => [security, links.filter((link) => link.security === security).length]);
      },
    );
    this.#gaugeBy("status", "hearsay_directory_peers", "Peers in the member list, by status.", () =>
      Object.entries(countsOf(subject.peers()[0]?.directory() ?? [])),
    );
  }

  #addTopics(): void {
    const topics = new TopicMetrics(() => new Map(this.#subject.peers().map((peer) => [peer.who.id!, peer.topics()])));
    for (const [name, help, total] of [
      ["hearsay_requests_sent_total", "Calls of ask, request and dispatch.", "requested"],
      ["hearsay_requests_handled_total", "Requests and jobs that handlers have finished.", "handled"],
      ["hearsay_requests_failed_total", "Requests and jobs whose handler ended in an error.", "failed"],
      ["hearsay_jobs_completed_total", "Dispatched jobs that succeeded.", "completedJobs"],
      ["hearsay_jobs_failed_total", "Dispatched jobs that failed permanently, timed out or expired.", "failedJobs"],
    ] as const) {
      this.#counterBy("topic", name, `${help} ${topicLabelHelp}`, () => topics.byLabel(total));
    }
    for (const [name, help, state] of [
      ["hearsay_requests_running", "Requests and jobs that handlers work on.", "running"],
      ["hearsay_jobs_waiting", "Dispatched jobs that wait for a worker.", "waitingJobs"],
    ] as const) {
      this.#gaugeBy("topic", name, `${help} ${topicLabelHelp}`, () => topics.byLabel(state));
    }
    this.#gauge(
      "hearsay_subscription_buffered_messages",
      "Messages that wait in subscriptions.",
      () => topics.buffered,
    );
    this.#counter("hearsay_subscription_dropped_total", "Messages that full subscriptions lost.", () => topics.dropped);
  }

  #addQueues(): void {
    const read = () => this.#subject.peers().flatMap(({ peer }) => localQueues(peer));
    for (const [name, metric] of queueMetrics(read)) this.#add(name, metric);
  }

  #addStores(): void {
    const read = () => this.#subject.peers().flatMap(({ peer }) => localStores(peer));
    for (const [name, metric] of storeMetrics(read)) this.#add(name, metric);
  }

  /** A set of shards has series from the moment when this process hosts it. */
  #addShards(): void {
    const read = (count: keyof ShardCounts) => (): [string, number][] => {
      const sums = new Map<string, number>();
      for (const { peer } of this.#subject.peers()) {
        const hooks = (peer as { readonly [extensionKey]?: ExtensionHooks })[extensionKey];
        for (const [name, counts] of hooks?.shardCounts ?? []) sums.set(name, (sums.get(name) ?? 0) + counts[count]);
      }
      return [...sums];
    };
    const label = "The label shards has the name of their set.";
    this.#gaugeBy(
      "shards",
      "hearsay_shards_open",
      `Shards that run or are opening in this process. ${label}`,
      read("open"),
    );
    for (const [name, help, count] of [
      ["hearsay_shard_moves_total", "Shards that this process has taken, also at their first start.", "moves"],
      ["hearsay_shard_failed_opens_total", "Calls of a shard's open that have thrown or timed out.", "failedOpens"],
      [
        "hearsay_shard_failed_writes_total",
        "States of serve that the store has refused or not confirmed.",
        "failedWrites",
      ],
    ] as const) {
      this.#counterBy("shards", name, `${help} ${label}`, read(count));
    }
  }

  #addSeeds(): void {
    const subject = this.#subject;
    const registered = () => subject.seeds().reduce((total, seed) => total + seed.registrations().length, 0);
    this.#gauge("hearsay_seed_registered_peers", "Peers that are registered with the seed.", registered);
    if (subject.kind !== "seed") return;
    const counted = (name: "registrations" | "removals") => () => {
      const counters = subject.counters();
      return counters.kind === "seed" ? counters[name] : 0;
    };
    this.#counter("hearsay_seed_registrations_total", "New registrations at the seed.", counted("registrations"));
    this.#counter("hearsay_seed_removals_total", "Registrations that the seed has removed.", counted("removals"));
  }

  /** Keeps the registry equal to the custom metrics, which may come and go at any time. */
  #followCustom({ byName, listeners }: CustomMetrics): void {
    const added: string[] = [];
    const renew = () => {
      for (const name of added.splice(0)) this.#remove(name);
      for (const metric of byName.values()) {
        const name = `hearsay_${metric.name}`;
        // On a name clash, the built-in metric wins.
        if (this.#registry.getSingleMetric(name) !== undefined) continue;
        this.#addCustom(name, metric);
        added.push(name);
      }
    };
    renew();
    listeners.add(renew);
    this.#stopCustom = () => listeners.delete(renew);
  }

  #addCustom(name: string, metric: CustomMetric): void {
    const read = () => readMetric(metric);
    if (metric.type === "counter") this.#counter(name, metric.help, read);
    else this.#gauge(name, metric.help, read, metric.aggregator);
  }

  #gauge(name: string, help: string, read: () => number | undefined, aggregator = aggregators[name]): void {
    const gauge = new Gauge({
      name,
      help,
      aggregator: aggregator ?? "sum",
      registers: [],
      collect() {
        const value = read();
        if (value === undefined) this.remove();
        else this.set(value);
      },
    });
    this.#add(name, gauge);
  }

  /** A gauge with one series for each value of a label. */
  #gaugeBy(label: string, name: string, help: string, read: () => [text: string, value: number][]): void {
    const gauge = new Gauge({
      name,
      help,
      labelNames: [label],
      aggregator: aggregators[name] ?? "sum",
      registers: [],
      collect() {
        for (const [text, value] of read()) this.set({ [label]: text }, value);
      },
    });
    this.#add(name, gauge);
  }

  /** A counter whose value is kept elsewhere. */
  #counter(name: string, help: string, read: () => number | undefined): void {
    const counter = new Counter({
      name,
      help,
      registers: [],
      collect() {
        const value = read();
        this.remove();
        if (value !== undefined) this.inc(value);
      },
    });
    this.#add(name, counter);
  }

  /** A counter with one series for each value of a label. Counts for the same value are added. */
  #counterBy(label: string, name: string, help: string, read: () => [text: string, value: number][]): void {
    const counter = new Counter({
      name,
      help,
      labelNames: [label],
      registers: [],
      collect() {
        this.reset();
        for (const [text, value] of read()) this.inc({ [label]: text }, value);
      },
    });
    this.#add(name, counter);
  }

  #add(name: string, metric: Metric): void {
    this.#registry.registerMetric(metric);
    this.#names.add(name);
  }

  #remove(name: string): void {
    this.#registry.removeSingleMetric(name);
    this.#names.delete(name);
  }
}

/** Changes a metric's type but keeps its name, which users' queries depend on. */
function declareType(registry: MetricsRegistry, name: string, type: string): void {
  Object.assign(registry.getSingleMetric(name) ?? {}, { type });
}

/**
 * These reasons are exported as 0 from the start. A rate needs an earlier sample, or it would miss the first refusal.
 */
const authFailures = [
  "wrong-secret",
  "no-certificate",
  "bad-certificate",
  "handshake-failed",
  "not-encrypted",
  "encrypted",
  "impostor",
];

/** Refusals of all peers and seeds, by reason. The totals still include peers and seeds that have ended. */
function refusalsOf(subject: Subject): () => [reason: string, count: number][] {
  const known = new Map<string, ReadonlyMap<string, number>>();
  return () => {
    for (const { who, refusals } of [...subject.peers(), ...subject.seeds()]) {
      known.set(`${who.address} ${who.id}`, refusals());
    }
    return [...known.values()].flatMap((counts) => [...counts]);
  };
}

/** A sum over all peers. It keeps the counts of peers that have ended, because a counter must not decrease. */
function monotonicSum(subject: Subject, of: keyof PeerCounters): () => number {
  const latest = new Map<PeerPages["who"]["address"], number>();
  return () => {
    for (const peer of subject.peers()) latest.set(`${peer.who.address} ${peer.who.id}`, peer.counters()[of] ?? 0);
    return [...latest.values()].reduce((total, count) => total + count, 0);
  };
}
