/** Computes the figures of one turn from what its members report. */

import { quantile } from "../../tools/lab/experiments/rows.ts";
import { sum } from "../statistics.ts";
import type { AssignedRole } from "./loads.ts";
import type { Usage } from "./usage.ts";

type Times = readonly (readonly [id: number, atMs: number])[];

interface SenderReport {
  readonly sent: number;
  readonly rejected: number;
  /** The message of the first error. */
  readonly rejection?: string;
  readonly sentAt: Times;
  readonly roundTripsMs: readonly number[];
  /** When the last response arrived. */
  readonly respondedAt?: number;
}

interface ReceiverReport {
  readonly delivered: number;
  readonly repeated: number;
  readonly arrivedAt: Times;
}

/** What one member did in a turn. */
export interface Report extends SenderReport, ReceiverReport {
  readonly unsettled: number;
  /** Copies that the system received and dropped. Null if it does not count them. */
  readonly duplicates: number | null;
}

/** All that is known about a turn. */
export interface Observed {
  readonly roles: readonly AssignedRole[];
  readonly reports: readonly Report[];
  readonly elapsedMs: number;
  /** The number of workers, which come before the broker in `before` and `after`. */
  readonly workers: number;
  readonly before: readonly Usage[];
  readonly after: readonly Usage[];
}

/** The column title of each figure. A request counts as one message, and its response as one delivery. */
export const titles = {
  messagesPerS: "messages/s",
  deliveriesPerS: "deliveries/s",
  p50Ms: "p50, ms",
  p99Ms: "p99, ms",
  lastP50Ms: "p50 to last, ms",
  lastP99Ms: "p99 to last, ms",
  cpuPerMessageUs: "CPU/message, µs",
  cpuPerDeliveryUs: "CPU/delivery, µs",
  cpuPercent: "CPU, % of a core",
  writesPerS: "writes/s",
  writesPerDelivery: "writes/delivery",
  duplicatesPerDelivery: "duplicates/delivery",
  peerMiB: "MiB/peer",
  allMiB: "MiB in all",
} as const;

/** The name of a figure. */
export type FigureName = keyof typeof titles;

/** Deliveries that never happened or happened twice, and calls that failed or never settled. */
export const faultNames = ["missing", "repeated", "rejected"] as const;

/** The number of faults of each kind. */
export type Faults = Readonly<Record<(typeof faultNames)[number], number>>;

/** The latency of each delivery, and that of each message to its last subscriber. */
export interface Latencies {
  readonly eachMs: readonly number[];
  readonly lastMs: readonly number[];
}

/** The result of a turn. A figure that does not apply is not finite. */
export type Measured = Readonly<Record<FigureName, number>> & Faults & Latencies;

/** How many messages each member must receive, given how many each has sent. */
export function expectedDeliveries(roles: readonly AssignedRole[], sent: readonly number[]): number[] {
  const expected = roles.map(() => 0);
  for (const [place, { readers }] of roles.entries()) for (const reader of readers) expected[reader]! += sent[place]!;
  return expected;
}

/** When the last timed message or response arrived, or −Infinity. */
export function lastDeliveryAt(reports: readonly Pick<Report, "arrivedAt" | "respondedAt">[]): number {
  const times = reports.flatMap(({ arrivedAt, respondedAt }) => [arrivedAt.at(-1)?.[1], respondedAt]);
  return Math.max(...times.map((at) => at ?? -Infinity));
}

/** The figures of a turn. */
export function measuredOf({ roles, reports, elapsedMs, workers, before, after }: Observed): Measured {
  const total = (count: (report: Report, place: number) => number): number => sum(reports.map(count));
  const used = (name: keyof Usage): number => sum(after.map((usage, index) => usage[name] - before[index]![name]));
  const sent = reports.map((report) => report.sent);
  const expected = expectedDeliveries(roles, sent);
  const deliveries = total(({ delivered, roundTripsMs }) => delivered + roundTripsMs.length);
  const unanswered = total(({ sent, roundTripsMs }, place) => (roles[place]!.calls ? sent - roundTripsMs.length : 0));
  const { eachMs, lastMs } = latenciesOf(reports);
  const residentMiB = after.map(({ residentBytes }) => residentBytes / 2 ** 20);
  return {
    eachMs,
    lastMs,
    messagesPerS: (1_000 * sum(sent)) / elapsedMs,
    deliveriesPerS: (1_000 * deliveries) / elapsedMs,
    p50Ms: quantile(eachMs, 0.5),
    p99Ms: quantile(eachMs, 0.99),
    lastP50Ms: quantile(lastMs, 0.5),
    lastP99Ms: quantile(lastMs, 0.99),
    cpuPerMessageUs: (1_000 * used("cpuMs")) / sum(sent),
    cpuPerDeliveryUs: (1_000 * used("cpuMs")) / deliveries,
    cpuPercent: (100 * used("cpuMs")) / elapsedMs,
    writesPerS: (1_000 * used("writes")) / elapsedMs,
    writesPerDelivery: used("writes") / deliveries,
    duplicatesPerDelivery: total(({ duplicates }) => duplicates ?? Number.NaN) / deliveries,
    peerMiB: sum(residentMiB.slice(0, workers)) / roles.length,
    allMiB: sum(residentMiB),
    missing: unanswered + total(({ delivered }, place) => Math.max(0, expected[place]! - delivered)),
    repeated: total(({ repeated }) => repeated),
    rejected: total(({ rejected, unsettled }) => rejected + unsettled),
  };
}

function latenciesOf(reports: readonly Report[]): Latencies {
  const sentAt = new Map(reports.flatMap((report) => report.sentAt));
  const eachMs = reports.flatMap(({ roundTripsMs }) => roundTripsMs);
  const lastMs = new Map<number, number>();
  for (const [id, at] of reports.flatMap(({ arrivedAt }) => arrivedAt)) {
    const latencyMs = at - sentAt.get(id)!;
    eachMs.push(latencyMs);
    lastMs.set(id, Math.max(latencyMs, lastMs.get(id) ?? 0));
  }
  return { eachMs, lastMs: [...lastMs.values()] };
}
