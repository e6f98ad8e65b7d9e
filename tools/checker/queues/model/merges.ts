/** Checks what a queue still guarantees when both sides of a partition can confirm calls. */
import { gossipMs } from "../../common/checks/conditions.ts";
import { type Violation, violation } from "../../common/checks/violation.ts";
import { type CallRecord, type History, isBefore, type LineOf } from "../../common/history.ts";
import { isKind } from "../../common/plan.ts";
import { farMs } from "../client.ts";
import { replicasOf, steadyReplicas, wasDisturbed } from "../conditions.ts";
import { callsOf, mayActBetween } from "../jobs.ts";
import { isDamaged, sharersOf, volumeOf } from "../volumes.ts";
import { isSingleServer } from "./periods.ts";
import { registersOf } from "./registers.ts";

/**
 * Each side of a partition keeps the pause, the settings and the schedules: no read shows a value whose replacement all
 * replicas have known.
 */
export function* sidesRemember(history: History): Iterable<Violation> {
  for (const { name, writes, reads } of registersOf(history)) {
    const spread = writes.filter(
      ({ call: { called, settled } }) =>
        settled?.code === "resolved" &&
        isSingleServer(history, called, settled) &&
        !wasDisturbed(history, called.at, settled.at + gossipMs),
    );
    for (const read of reads) {
      const forgotten = spread.find(
        ({ call }) =>
          call.settled!.at + gossipMs < read.from.at &&
          !writes.some((one) => one.value === read.value && mayActBetween(one.call, call.called, read.to)) &&
          isKnownToAll(history, call, read.to),
      );
      if (forgotten !== undefined)
        yield violation(
          "each side remembers",
          `${read.name} has found ${name} ${read.value}`,
          forgotten.call.settled!,
          read.to,
        );
    }
  }
}

/** Whether each replica up to this line was running when the call spread, or has the intact file of one that was. */
function isKnownToAll(history: History, { called, settled }: CallRecord, line: LineOf): boolean {
  const witnesses = steadyReplicas(history, called.at - gossipMs, settled!.at + gossipMs);
  return replicasOf(history)
    .filter(({ started, exited }) => isBefore(started, line) && isBefore(called, exited))
    .every(
      (one) =>
        witnesses.includes(one) ||
        (one.slot.store === "directory" &&
          witnesses.some((witness) => volumeOf(witness) === volumeOf(one)) &&
          !sharersOf(history, one).some(isDamaged)),
    );
}

/** What `add` sets, and what `update` may set. */
const fields = ["bytes", "priority", "delayMs"] as const;
type Field = (typeof fields)[number];

/** If two calls have each set two fields, no read shows one field of each. The settings count as fields too. */
export function* noMixedCalls(history: History): Iterable<Violation> {
  const sets = ({ plan }: CallRecord, field: Field): boolean => plan.kind === "add" || plan[field] !== undefined;
  for (const get of callsOf(history, "get")) {
    const writers = writersSeenBy(history, get);
    for (const [field, one] of writers) {
      const rival = writers.find(([its, other]) => other !== one && sets(one, its) && sets(other, field))?.[1];
      if (rival === undefined) continue;
      yield violation(
        "no mixed calls",
        `${get.name} has found parts of ${one.name} and ${rival.name}`,
        one.called,
        get.settled!,
      );
      break;
    }
  }
  for (const { name, initial, writes, reads } of registersOf(history)) {
    for (const { value, from, to } of reads)
      if (value !== initial && !writes.some((write) => write.value === value))
        yield violation("no mixed calls", `no call has made ${name} ${value}`, from, to);
  }
}

/** The call that has set each field of a job, where only one can have. */
function writersSeenBy(history: History, { plan: { key }, settled }: CallRecord): (readonly [Field, CallRecord])[] {
  if (settled?.sighting === undefined) return [];
  const { writer, priority, dueInMs = 0 } = settled.sighting;
  const matches: Record<Field, (call: CallRecord) => boolean> = {
    bytes: ({ called }) => called.call === writer,
    priority: ({ plan }) => (plan.priority ?? (plan.kind === "add" ? 0 : undefined)) === priority,
    delayMs: ({ plan: { delayMs = 0 } }) => delayMs >= farMs && Math.abs(delayMs - dueInMs) < farMs / 2,
  };
  const calls = [...history.calls.values()].filter(({ plan }) => plan.key === key && isKind(plan, "add", "update"));
  return fields.flatMap((field) => {
    const found = calls.filter(matches[field]);
    return found.length === 1 ? [[field, found[0]!] as const] : [];
  });
}
