/**
 * Which paths an outage affects, including those that its process may relay. It excuses errors, delays, gaps and false
 * deaths only on those paths, and until the end of its recovery. A bandwidth limit never excuses a false death. A freeze
 * within a declared pause is no outage: it explains only a delay of its own length.
 */
import type { History, LineOf, ProcessRecord } from "../history.ts";
import type { Outage, Plan } from "../plan.ts";
import { detectionMs, gossipMs, hadEnding, hadOutage } from "./conditions.ts";
import { pauseMsOf } from "./pauses.ts";

/** Whether an outage stops the processes of its slot. */
export function isStop(outage: Outage): boolean {
  return outage.do === "freeze" || outage.do === "suspend";
}

/** Whether the path between two processes needs a relay, either to ask for a reverse dial or to carry the connection. */
export function needsRelay(one: ProcessRecord, other: ProcessRecord): boolean {
  return one !== other && (one.slot.isBehindNat === true || other.slot.isBehindNat === true);
}

/** Whether an outage affects the path between two processes. Any process that is not behind a NAT may be their relay. */
export function affects({ slots }: Plan, outage: Outage, one: ProcessRecord, other: ProcessRecord): boolean {
  const ends = [one.spawned.slot, other.spawned.slot] as const;
  if (one === other) return isStop(outage) && outage.slot === ends[0];
  const hits = (from: number, to: number): boolean =>
    outage.slot === from && (!("others" in outage) || outage.others.includes(to));
  const hitsLink = (from: number, to: number): boolean => hits(from, to) || hits(to, from);
  if (hitsLink(...ends)) return true;
  return (
    needsRelay(one, other) &&
    slots.some(({ isBehindNat }, relay) => !isBehindNat && ends.some((end) => end !== relay && hitsLink(end, relay)))
  );
}

/**
 * Whether an outage is a freeze within the pause of each process that it stops. Several stops count as one long one
 * if the process had no time to refute its accusations in between.
 */
export function isDeclaredPause(history: History, line: LineOf<"outage">): boolean {
  if (line.outage.do !== "freeze") return false;
  const { outages } = history;
  let [first, endMs] = [line, Number.NEGATIVE_INFINITY];
  for (const stop of outages) {
    const { at, outage, index } = stop;
    if (outage.slot !== line.outage.slot || !isStop(outage)) continue;
    if (at > endMs + gossipMs) {
      if (index > line.index) break;
      first = stop;
    }
    endMs = Math.max(endMs, at + outage.forMs);
  }
  const startMs = first.at;
  const stopped = runningDuring(history, startMs, endMs).filter(({ spawned }) => spawned.slot === line.outage.slot);
  if (stopped.some((one) => pauseMsOf(history, one, first) < endMs - startMs)) return false;
  // A pause applies only while the port accepts connections. Peers that can't reach it report a lost machine.
  const hidesPort = ({ at, outage }: LineOf<"outage">): boolean =>
    at <= endMs && at + outage.forMs >= startMs && dropsPackets(outage, line.outage.slot);
  return !outages.some(hidesPort);
}

function dropsPackets(outage: Outage, slot: number): boolean {
  if ("others" in outage) return outage.slot === slot || outage.others.includes(slot);
  return outage.slot === slot && (outage.do === "suspend" || outage.do === "loss");
}

/**
 * Whether two processes may have been unable to reach each other between two times, because of an outage or its
 * recovery, or for lack of a relay. A process is disconnected from itself while it is stopped.
 *
 * @param counts - which outages to consider. Declared pauses never count
 */
export function wasDisconnected(
  history: History,
  one: ProcessRecord,
  other: ProcessRecord,
  fromMs: number,
  toMs: number,
  counts: (line: LineOf<"outage">) => boolean = () => true,
): boolean {
  const outages = history.outages.filter(
    (line) => affects(history.plan, line.outage, one, other) && counts(line) && !isDeclaredPause(history, line),
  );
  return hadOutage({ outages }, fromMs, toMs) || (needsRelay(one, other) && lackedRelay(history, fromMs, toMs));
}

/** Whether a relay may have been missing: no dialable process ran the whole time, or one has ended. */
function lackedRelay(history: History, fromMs: number, toMs: number): boolean {
  const isSteadyRelay = ({ slot, spawned, ending }: ProcessRecord): boolean =>
    !slot.isBehindNat && spawned.at + detectionMs <= fromMs && (ending?.at ?? Number.POSITIVE_INFINITY) > toMs;
  return !history.processes.some(isSteadyRelay) || hadEnding(history, fromMs, toMs, ({ slot }) => !slot.isBehindNat);
}

/** The processes that have been running at some time between two times. */
export function runningDuring({ processes }: History, fromMs: number, toMs: number): ProcessRecord[] {
  return processes.filter(({ spawned, exited }) => spawned.at <= toMs && (exited?.at ?? fromMs) >= fromMs);
}
