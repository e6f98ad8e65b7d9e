/** Between which lines a call or the start of a job has taken effect. */

import { detectionMs } from "../../common/checks/conditions.ts";
import type { CallRecord, HandlerRun, History, LineOf } from "../../common/history.ts";
import { isKind } from "../../common/plan.ts";
import { farMs } from "../client.ts";
import { earlinessMs } from "../clocks.ts";
import { lagBeforeMs } from "../conditions.ts";
import { needsMajority } from "../volumes.ts";
import { contains, mayBeAnsweredAlone, type Period } from "./periods.ts";

/** Whether a call changes nothing. */
export function isRead({ plan }: CallRecord): boolean {
  return isKind(plan, "get", "count", "settings", "schedules");
}

/** Whether a call may take effect in a period. A call that has failed with `busy` never takes effect. */
export function mayActIn({ fromMs, toMs }: Period, { called, settled }: CallRecord): boolean {
  return called.at < toMs && settled?.code !== "busy" && (settled?.code !== "resolved" || settled.at >= fromMs);
}

/** The result of a call, if the single-server guarantee applies to it. Otherwise its outcome counts as unknown. */
export function resultIn(history: History, period: Period, call: CallRecord): LineOf<"settled"> | undefined {
  const { called, settled } = call;
  if (settled?.code !== "resolved" || !contains(period, called, settled)) return undefined;
  if (!isRead(call)) return settled;
  const isExcused =
    period.excusesRead?.(called, settled) ?? (!needsMajority(history) && mayBeAnsweredAlone(history, called, settled));
  return isExcused ? undefined : settled;
}

/**
 * The earliest time at which a leader may have sent a job to its worker. The history shows only when the handler began,
 * and an outage can hold the message back from its beginning until the sender's next retransmission.
 */
export function sentFromMs(history: History, { began, process, call }: HandlerRun): number {
  const lagMs = lagBeforeMs(history, began);
  let fromMs = began.at - lagMs;
  for (const { at, outage } of history.outages.toReversed()) {
    const slots = [outage.slot, ...("others" in outage ? outage.others : [])];
    const isOnPath = slots.some((slot) => slot === process.spawned.slot || history.plan.slots[slot]!.store);
    const recoveryMs = outage.do === "freeze" ? 0 : outage.forMs + detectionMs;
    if (isOnPath && at <= began.at && fromMs <= at + outage.forMs + recoveryMs) fromMs = Math.min(fromMs, at - lagMs);
  }
  // Only a job with a key, or one that would outlast the run, is ever given another delay.
  const { key, delayMs = 0 } = call.plan;
  const waitMs = key === undefined && delayMs < farMs ? delayMs - earlinessMs(history, call.called.at, began.at) : 0;
  return Math.max(fromMs, process.spawned.at, Math.min(began.at, call.called.at + Math.max(0, waitMs)));
}

/** The earliest line at which a run's job may have been sent. See {@link sentFromMs}. */
export function sentFrom(history: History, run: HandlerRun): LineOf {
  const fromMs = sentFromMs(history, run);
  let { index } = run.began;
  while (index > 0 && history.lines[index - 1]!.at >= fromMs) index--;
  return history.lines[index]!;
}
