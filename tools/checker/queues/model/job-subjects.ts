/** Sorts the calls and runs of a history by the key or job that they are about. */
import { type CallRecord, type History, isBefore } from "../../common/history.ts";
import { isKind } from "../../common/plan.ts";
import { farMs } from "../client.ts";
import { earlinessMs } from "../clocks.ts";
import { transitMs, wasDisturbed } from "../conditions.ts";
import { callsOf } from "../jobs.ts";
import { isRead, mayActIn, resultIn, sentFrom } from "./intervals.ts";
import { JobModel, type JobRules, type KeyState } from "./job-model.ts";
import type { Operation } from "./linearize.ts";
import type { Period } from "./periods.ts";
import { type Subject, subjectOf } from "./subject.ts";

/** No plan has enough faults to use up this many attempts and crashes. */
export const ampleAttempts = 50;

/**
 * The keys that are first used in a period, and the jobs without a key that calls name by their id. What a key holds
 * after a merge is unknown, so a later period does not check it again.
 */
export function jobSubjects(history: History, period: Period, rules: Partial<JobRules> = {}): Subject[] {
  const adds = addsById(history);
  const model = new JobModel({ ...rulesOf(history, adds), ...rules });
  const purges = callsOf(history, "purge");
  return [...groupsOf(history, adds)]
    .filter(([, [first]]) => period.fromMs <= first!.called.at && first!.called.at < period.toMs)
    .map(([name, own]) => {
      const calls = [...own, ...purges].filter((call) => mayActIn(period, call));
      const runs = own.flatMap((call) => call.runs).filter(({ began }) => began.at < period.toMs);
      const ofCall = (call: CallRecord): Operation<KeyState> => {
        const result = resultIn(history, period, call);
        const apply = (job: KeyState, latestMs: number): KeyState[] => model.call(job, call, result, latestMs);
        return { name: call.name, from: call.called, to: result, isRead: isRead(call), apply };
      };
      return subjectOf<KeyState>(name, calls, model, () => [
        ...calls.map(ofCall),
        ...runs.map((run) => ({
          name: `the start of job ${run.began.job}`,
          from: sentFrom(history, run),
          to: run.began,
          apply: (job: KeyState, latestMs: number) => model.start(job, run, latestMs),
        })),
      ]);
    });
}

/**
 * A `purge` with a limit may spare any one key, so only a count shows that it has deleted too many jobs. That count is
 * known in a plan whose jobs all stay delayed.
 */
export function backlogSubjects(history: History, period: Period): Subject[] {
  const last = callsOf(history, "count").at(-1);
  const calls = [...history.calls.values()].filter(({ called }) => last && called.index <= last.called.index);
  const isCounted = ({ plan }: CallRecord): boolean =>
    plan.kind === "add" ? plan.key === undefined && (plan.delayMs ?? 0) >= farMs : plan.state === "delayed";
  const counted = calls.filter(isCounted);
  const changesJobs = ({ plan }: CallRecord): boolean => isKind(plan, "add", "remove", "update", "schedule");
  if (last === undefined || counted[0]!.called.at < period.fromMs) return [];
  if (calls.some((call) => changesJobs(call) && !isCounted(call))) return [];
  const acting = counted.filter((call) => mayActIn(period, call));
  const ofCall = (call: CallRecord): Operation<number> => {
    const { name, plan, called } = call;
    const result = resultIn(history, period, call);
    if (plan.kind === "add") return { name, from: called, to: result, kind: "add", apply: (count) => [count + 1] };
    const apply = (count: number): number[] => {
      const found = Math.min(count, plan.limit ?? count);
      return (result?.count ?? found) === found ? [isRead(call) ? count : count - found] : [];
    };
    return { name, from: called, to: result, isRead: isRead(call), apply };
  };
  return [subjectOf("the delayed jobs", acting, { initial: [0] }, () => acting.map(ofCall))];
}

/** For each job id, the `add` that has created the job, as far as payloads and results show it. */
function addsById(history: History): Map<string, CallRecord> {
  const adds = new Map<string, CallRecord>();
  for (const call of history.calls.values()) {
    const { plan, settled, runs } = call;
    if (plan.kind === "add") {
      const mustBeOwn = plan.dedupeKey === undefined && (plan.key === undefined || plan.replace);
      if (settled?.job !== undefined && mustBeOwn) adds.set(settled.job, call);
      for (const { began } of runs) adds.set(began.job!, call);
    }
    for (const seen of [...(settled?.failed ?? []), ...(settled?.sighting ? [settled.sighting] : [])])
      if (history.calls.has(seen.call)) adds.set(seen.job, history.calls.get(seen.call)!);
  }
  return adds;
}

/** The calls about each key or job, in the order in which they were made. */
function groupsOf(history: History, adds: ReadonlyMap<string, CallRecord>): Map<string, CallRecord[]> {
  const calls = [...history.calls.values()].filter(({ plan }) =>
    isKind(plan, "add", "get", "update", "remove", "retry"),
  );
  const named = new Set(calls.map(({ called }) => adds.get(called.job ?? "")));
  const nameOf = (call: CallRecord | undefined): string | undefined => {
    if (call === undefined) return undefined;
    const { plan, called } = call;
    if (called.job !== undefined)
      return nameOf(adds.get(called.job) ?? calls.find(({ settled }) => settled?.job === called.job));
    if (plan.kind === "schedule" || plan.dedupeKey !== undefined) return undefined;
    if (plan.key !== undefined) return `the key ${plan.key}`;
    return named.has(call) ? `the job of ${call.name}` : undefined;
  };
  const groups = new Map<string, CallRecord[]>();
  for (const call of calls) {
    const name = nameOf(call);
    if (name !== undefined) groups.set(name, [...(groups.get(name) ?? []), call]);
  }
  return groups;
}

function rulesOf(history: History, adds: ReadonlyMap<string, CallRecord>): JobRules {
  const { slots, features } = history.plan;
  const { keepCompleted, keepFailed } = features?.settings ?? {};
  const clocks = slots.map(({ clockAheadMs = 0 }) => clockAheadMs);
  const steps = history.outages.reduce((sum, { outage }) => sum + ("byMs" in outage ? Math.abs(outage.byMs) : 0), 0);
  const ids = new Map([...adds].map(([id, { called }]) => [called.call, id]));
  const hadFaults = wasDisturbed(history, 0, (history.phases.shutdown ?? history.last).at - 1);
  const allAdds = callsOf(history, "add");
  return {
    earlyMs: earlinessMs(history, 0, history.last.at),
    skewMs: Math.max(...clocks) - Math.min(...clocks) + steps + transitMs(history),
    keepsCompleted: keepCompleted !== undefined,
    keepsFailedMs: keepFailed?.count === undefined ? (keepFailed?.ageMs ?? Number.POSITIVE_INFINITY) : 0,
    mayFailUnseen(add) {
      const { attempts = 0, maxCrashes = 0 } = history.calls.get(add)!.plan;
      return hadFaults && Math.min(attempts, maxCrashes) < ampleAttempts;
    },
    idOf: (add) => ids.get(add),
    mayHaveAdded: (call, id) =>
      (adds.get(id) ?? call) === call &&
      !allAdds.some(({ settled }) => settled?.job === id && isBefore(settled, call.called)),
  };
}
