/** Checks of shared maps and presence. */
import type { CallRecord, History } from "../history.ts";
import { isKind } from "../plan.ts";
import { runningDuring } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/**
 * Two writes within this time may take effect in either order. Timestamps have a resolution of 1 ms, and run ahead by
 * that much for each write in a burst.
 */
const concurrentMs = 20;

/**
 * No process of this workload has a disk, so a flush resolves only if another process runs. A write that another one's
 * has replaced needs no confirmation.
 */
export function* flushesAreShared(history: History): Iterable<Violation> {
  const writes = [...history.calls.values()].filter(({ plan }) => isKind(plan, "set", "delete"));
  for (const { name, plan, caller, called, settled } of writes) {
    if (settled?.code !== "resolved") continue;
    if (runningDuring(history, called.at, settled.at).some((one) => one !== caller)) continue;
    if (writes.some((other) => other.caller !== caller && other.plan.key === plan.key)) continue;
    yield violation("result or stated error", `${name} was flushed into the memory of one process`, called, settled);
  }
}

/** Each survivor lists exactly what the survivors track, and its `changes()` add up to that list. */
export function* presenceConverges({ survivors, last }: History): Iterable<Violation> {
  const tracked = survivors.flatMap(({ calls }) => {
    const writes = calls.filter(({ plan }) => isKind(plan, "track", "untrack"));
    const latest = new Map(writes.map((write) => [write.plan.key, write]));
    return [...latest.values()].flatMap(({ plan, called }) => (plan.kind === "track" ? called.call : []));
  });
  const expected = `${tracked.sort()}`;
  for (const { number, spawned, state } of survivors) {
    if ([state?.presence, state?.presenceByChanges].every((list) => `${list?.toSorted()}` === expected)) continue;
    yield violation("maps converge", `the presence of peer ${number} is not [${expected}]`, spawned, state ?? last);
  }
}

/** All survivors have the same value for a key. It is no older than the last write of a survivor. */
export function* latestConverges({ survivors, calls, last }: History): Iterable<Violation> {
  const all = [...calls.values()].filter(({ plan }) => isKind(plan, "set", "delete"));
  const valueAfter = ({ plan, called }: CallRecord): string | undefined =>
    plan.kind === "set" ? called.call : undefined;
  for (const key of new Set(all.map(({ plan }) => plan.key!))) {
    const writes = all.filter(({ plan }) => plan.key === key);
    const safe = writes.findLast(({ caller }) => caller.ending === undefined);
    const allowed = writes.filter(({ called }) => called.at + concurrentMs >= (safe?.called.at ?? 0)).map(valueAfter);
    if (safe === undefined) allowed.push(undefined);
    for (const { number, state } of survivors) {
      const value = state?.latest[key];
      if (allowed.includes(value) && value === survivors[0]!.state?.latest[key]) continue;
      yield violation(
        "maps converge",
        `peer ${number} has ${value} for the key ${key}`,
        writes.at(-1)!.called,
        state ?? last,
      );
    }
  }
}
