/** The checks of locks. Their tokens are versions, so `versions.ts` checks those too. */
import { lockPollMs } from "../../../src/durable/queue/protocol/commands.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import { freezesOf, longestCalmMs, overlaps, type Span } from "../directories/conditions.ts";
import { callsOf, disturbancesOf, type KeyCallRecord, type StoreRun } from "./conditions.ts";
import { defaultLockTtlMsOf, lockTtlsMs } from "./load.ts";

/** A waiter that has died keeps its place for three polls, and the next one notices that with its own. */
export const lineMs: number = 4 * lockPollMs;

const ttlMsOf = ({ plan, caller }: KeyCallRecord): number => lockTtlsMs[plan.key!] ?? defaultLockTtlMsOf(caller);

/** The time in which one caller has had a lock. */
interface Holding {
  readonly call: KeyCallRecord;
  readonly first: LineOf;
  /** The last time that it found its signal unaborted. */
  last: LineOf;
  aborted?: LineOf<"lock">;
}

/** By the name of the lock, in the order of their starts. */
function holdingsOf({ lines, calls }: History): Map<string, Holding[]> {
  const byCall = new Map<string, Holding>();
  for (const line of lines) {
    if (line.event !== "lock") continue;
    const holding = byCall.getOrInsert(line.call, { call: calls.get(line.call)!, first: line, last: line });
    if (line.step === "held") holding.last = line;
    else holding.aborted = line;
  }
  return Map.groupBy(byCall.values(), ({ call }) => call.plan.key!);
}

/**
 * When a lock is granted, the signals of its earlier holders have aborted, and their tokens are lower. A frozen process
 * can't abort its signal, but must find it aborted when it next looks.
 */
export function* oneHolderAtATime({ history, splits }: StoreRun): Iterable<Violation> {
  for (const holdings of holdingsOf(history).values())
    for (const [index, { call, first }] of holdings.entries())
      for (const earlier of holdings.slice(0, index)) {
        const { caller, name, called, settled } = earlier.call;
        if (overlaps(splits, [called.at, first.at])) continue;
        const hasEnded = isBefore(earlier.aborted, first) || isBefore(caller.killed, first);
        const isFrozen = (): boolean => overlaps(freezesOf(history, caller), [first.at, first.at]);
        if (isBefore(first, earlier.last) || !(hasEnded || isFrozen()))
          yield violation("one holder at a time", `${call.name} is granted while ${name} holds`, earlier.last, first);
        if (settled!.version! >= call.settled!.version!)
          yield violation("versions rise", `${call.name} has no higher token than ${name}`, settled!, call.settled!);
      }
}

/**
 * A waiter gets a lock that no running process holds, or another waiter does. That counts from the first write that the
 * store confirms to the waiter's process after a disturbance, because a new leader gives each lock a whole lease.
 */
export function* locksBecomeFree({ history }: StoreRun): Iterable<Violation> {
  const holdings = holdingsOf(history);
  const disturbances = disturbancesOf(history);
  const writes = callsOf(history, "set", "increment", "delete").filter(({ settled }) => settled?.code === "resolved");
  const calls = callsOf(history, "lock");
  for (const { name, plan, caller, called, settled = caller.ending ?? history.last } of calls) {
    // A caller may have been granted the lock without learning of it.
    const rivals = calls.filter((one) => one.plan.key === plan.key && isBefore(one.called, settled));
    const boundMs = Math.max(...rivals.map(ttlMsOf)) + lineMs;
    if (settled.at - called.at <= boundMs) continue;
    const held = (holdings.get(plan.key!) ?? []).map(({ first, last }): Span => [first.at, last.at]);
    const own = writes.filter((write) => write.caller === caller);
    const untilAnswered = disturbances.map(([fromMs, toMs]): Span => {
      return [fromMs, own.find((write) => write.called.at > toMs)?.settled?.at ?? Number.POSITIVE_INFINITY];
    });
    const freeMs = longestCalmMs([...held, ...untilAnswered], [called.at, settled.at]);
    if (freeMs > boundMs)
      yield violation("a lock becomes free", `${name} waits ${freeMs} ms for a lock without a holder`, called, settled);
  }
}

/** A holder loses its lock only if something has happened within a lease before. */
export function* leasesHold({ history, splits }: StoreRun): Iterable<Violation> {
  const disturbances = [...disturbancesOf(history), ...splits];
  for (const holdings of holdingsOf(history).values())
    for (const { call, first, aborted } of holdings)
      if (aborted?.code === "expired" && !overlaps(disturbances, [aborted.at - 2 * ttlMsOf(call), aborted.at]))
        yield violation("leases hold", `${call.name} is lost without a cause`, first, aborted);
}
