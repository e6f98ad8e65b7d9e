/** The pause, the settings and each schedule, as registers: a read returns what the last write has stored. */
import type { QueueSettings } from "../../../../src/durable/queue/types.ts";
import type { CallRecord, History, LineOf } from "../../common/history.ts";
import type { Result } from "../../common/lines.ts";
import { callsOf } from "../jobs.ts";
import { mayActIn, resultIn, sentFrom } from "./intervals.ts";
import type { Operation } from "./linearize.ts";
import { contains, type Period } from "./periods.ts";
import { type Subject, subjectOf } from "./subject.ts";

/** A call that sets a register. */
export interface Write {
  readonly call: CallRecord;
  readonly value: string;
}

/** A call or the start of a job that shows a register's value at some moment between two lines. */
export interface Read {
  readonly name: string;
  readonly from: LineOf;
  readonly to: LineOf;
  readonly value: string;
  /** Undefined for the start of a job. */
  readonly call?: CallRecord;
}

/** All uses of one register in a history. */
export interface Register {
  readonly name: string;
  readonly initial: string;
  readonly writes: readonly Write[];
  readonly reads: readonly Read[];
}

const absent = "absent";
/** The names of the settings and their fields. A fixed order makes equal settings give equal JSON. */
const settingNames = ["concurrency", "rateLimit", "max", "perMs", "keepCompleted", "keepFailed", "count", "ageMs"];

function textOf(settings: QueueSettings | undefined): string {
  return JSON.stringify(settings ?? {}, settingNames);
}

/** The registers that a history has written. */
export function registersOf(history: History): Register[] {
  const names = new Set(
    [...callsOf(history, "schedule"), ...callsOf(history, "unschedule")].map(({ plan }) => plan.key!),
  );
  const all = [pauseOf(history), settingsOf(history), ...[...names].map((name) => scheduleOf(history, name))];
  return all.filter(({ writes }) => writes.length > 0);
}

/** `status` may answer from an outdated leader, so only the start of a job shows that the queue is not paused. */
function pauseOf(history: History): Register {
  const pauses = callsOf(history, "pause").map((call) => ({ call, value: "paused" }));
  const resumes = callsOf(history, "resume").map((call) => ({ call, value: "resumed" }));
  const reads = (pauses.length === 0 ? [] : [...history.runs.values()]).map((run) => ({
    name: `the start of job ${run.began.job}`,
    from: sentFrom(history, run),
    to: run.began,
    value: "resumed",
  }));
  return { name: "the pause", initial: "resumed", writes: [...pauses, ...resumes], reads };
}

function settingsOf(history: History): Register {
  const writes = callsOf(history, "configure").map((call) => ({
    call,
    value: textOf({ ...history.plan.features?.settings, ...call.plan.settings }),
  }));
  const reads = readsOf(callsOf(history, "settings"), ({ settings }) => textOf(settings));
  return { name: "the settings", initial: textOf({}), writes, reads };
}

function scheduleOf(history: History, name: string): Register {
  const textFor = (everyMs: number | undefined): string => (everyMs === undefined ? absent : `every ${everyMs} ms`);
  const writes = [...callsOf(history, "schedule"), ...callsOf(history, "unschedule")]
    .filter(({ plan }) => plan.key === name)
    .map((call) => ({ call, value: textFor(call.plan.everyMs) }));
  const reads = readsOf(callsOf(history, "schedules"), ({ intervalsMs }) => textFor(intervalsMs?.[name]));
  return { name: `the schedule ${name}`, initial: absent, writes, reads };
}

function readsOf(calls: readonly CallRecord[], valueIn: (result: Result) => string): Read[] {
  return calls.flatMap((call) => {
    const { name, called, settled } = call;
    return settled?.code === "resolved" ? { name, from: called, to: settled, value: valueIn(settled), call } : [];
  });
}

/** The check of one register in one period. After a merge, the register may begin with any of its earlier values. */
export function registerSubject(history: History, period: Period, register: Register): Subject {
  const earlier = register.writes.filter(({ call }) => call.called.at < period.fromMs).map(({ value }) => value);
  const writes = register.writes.filter(({ call }) => mayActIn(period, call));
  const reads = register.reads.filter(({ call, from, to }) =>
    call === undefined ? contains(period, from, to) : resultIn(history, period, call),
  );
  const ofWrite = ({ call, value }: Write): Operation<string> => {
    const result = resultIn(history, period, call);
    // Of all writes, only `unschedule` reports whether the register had a value.
    const apply = (old: string): string[] => (result?.isFound === (old === absent) ? [] : [value]);
    return { name: call.name, from: call.called, to: result, apply };
  };
  const ofRead = ({ name, from, to, value }: Read): Operation<string> => {
    return { name, from, to, isRead: true, apply: (state) => (state === value ? [state] : []) };
  };
  const calls = [...writes, ...reads].flatMap(({ call }) => call ?? []);
  return subjectOf(register.name, calls, { initial: [register.initial, ...earlier] }, () => [
    ...writes.map(ofWrite),
    ...reads.map(ofRead),
  ]);
}
