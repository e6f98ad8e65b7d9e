/** What the histories of a fleet say: latencies, losses, deaths and work. */
import type { Call, Counts, History, Span } from "./history.ts";

/** What has become of a call. */
export interface Outcome extends Call {
  /** The latency of each delivery, or of a request's response. */
  readonly latenciesMs: readonly number[];
  /** The number of expected deliveries that did not happen. None are expected of a failed call. */
  readonly missing: number;
  /** For each missing delivery: how long its reader still ran after the call. Infinity if it ran to the end. */
  readonly readerLeftAfterMs: readonly number[];
}

/** A calm second has no loss, and this share of its latencies is within `calmLatencyMs`. */
const calmShare = 0.9;
/** Ten times the median of a broker with 128 processes on two cores. */
const calmLatencyMs = 100;
/** A fleet is calm from the start of this many consecutive calm seconds. A single one may be a lull in a collapse. */
const calmSeconds = 5;

const isIn = ({ from, to }: Span, at: number): boolean => at >= from && at < to;

/** The outcomes of all calls. */
export function outcomesOf(histories: readonly History[]): Outcome[] {
  return histories.flatMap((sender) => sender.calls.map((call) => outcomeOf(call, sender, histories)));
}

function outcomeOf(call: Call, sender: History, histories: readonly History[]): Outcome {
  const { id, kind, at, error } = call;
  if (kind === "request") {
    return {
      ...call,
      latenciesMs: error === undefined ? [call.settledAt - at] : [],
      missing: 0,
      readerLeftAfterMs: [],
    };
  }
  // The last messages of a killed process may have reached only some readers.
  const isDue = error === undefined && (sender.ending !== "signal" || at < sender.reading.to);
  const latenciesMs: number[] = [];
  const readerLeftAfterMs: number[] = [];
  for (const reader of histories) {
    const isReader = kind === "live" ? reader.index === call.to : reader.index !== sender.index;
    if (!isReader || !isIn(reader.reading, at)) continue;
    const arrivedAt = reader.arrivals.get(id);
    if (arrivedAt !== undefined) latenciesMs.push(arrivedAt - at);
    else if (isDue) readerLeftAfterMs.push(reader.endedAt - at);
  }
  return { ...call, latenciesMs, missing: readerLeftAfterMs.length, readerLeftAfterMs };
}

/** The calls that were made in this time. */
export function madeIn(outcomes: readonly Outcome[], span: Span): Outcome[] {
  return outcomes.filter(({ at }) => isIn(span, at));
}

/** The time from the start of the span until the fleet is calm. Infinity if it does not become calm within the span. */
export function calmAfterMs(outcomes: readonly Outcome[], { from, to }: Span): number {
  const seconds = Math.floor((to - from) / 1_000);
  const needed = Math.min(calmSeconds, seconds);
  let inRow = 0;
  for (let second = 0; second < seconds; second++) {
    const start = from + 1_000 * second;
    inRow = isCalm(madeIn(outcomes, { from: start, to: start + 1_000 })) ? inRow + 1 : 0;
    if (inRow === needed) return 1_000 * (second + 1 - needed);
  }
  return Infinity;
}

function isCalm(outcomes: readonly Outcome[]): boolean {
  if (outcomes.some(({ error, missing }) => error !== undefined || missing > 0)) return false;
  const latenciesMs = outcomes.flatMap((outcome) => outcome.latenciesMs);
  return latenciesMs.filter((ms) => ms <= calmLatencyMs).length >= calmShare * latenciesMs.length;
}

/** The `dead` events about processes that were running, and about those that had begun to drain. */
export function wrongDeaths(histories: readonly History[]): { living: number; drained: number } {
  const byId = new Map(histories.map((history) => [history.id, history]));
  const wrong = { living: 0, drained: 0 };
  for (const { id, at } of histories.flatMap(({ deaths }) => deaths)) {
    // A process that never finished its join has not reported its ID.
    const subject = byId.get(id);
    if (subject === undefined || at < subject.endedAt) wrong.living++;
    else if (subject.ending === "drain") wrong.drained++;
  }
  return wrong;
}

/** The time from the victim's end until no running process lists it as present. Infinity while one still does. */
export function knownDeadAfterMs(histories: readonly History[], victim: History): number {
  const { id, endedAt } = victim;
  const times = histories
    .filter((other) => other !== victim && other.present.includes(id!))
    .map((other) => other.deaths.find((death) => death.id === id && death.at >= endedAt)?.at ?? other.endedAt);
  return Math.max(endedAt, ...times) - endedAt;
}

/** How much a count of all processes grew between two samples. NaN if the system lacks that count. */
export function growthOf(histories: readonly History[], name: keyof Counts, { from, to }: Span): number {
  if (!histories.some(({ samples }) => samples.some(({ counts }) => counts[name] !== undefined))) return Number.NaN;
  const totalAt = (time: number) =>
    histories.reduce((sum, { samples }) => sum + (samples.findLast(({ at }) => at <= time)?.counts[name] ?? 0), 0);
  return totalAt(to) - totalAt(from);
}
