/** The commands that change and delete stored jobs. */
import { hash } from "node:crypto";
import { type AttributeName, cutLogLine, logMaxBytes, logPrefix } from "../model/attributes.ts";
import { decodeChild } from "../model/flows.ts";
import type { AttributeRecord, QueueRecord } from "../model/records.ts";
import type { ArgsOf, CommandContext, CommandResult, ResultOf } from "../protocol/commands.ts";
import { failureDeletions, forgetFailure } from "./attempts.ts";
import { fits, makeSpace, runningReserve, textOf, whyFull } from "./capacity.ts";
import { childBytes } from "./children.ts";
import { isLeased } from "./claims.ts";
import { purgeWithParents, removeDescendants } from "./flow-removal.ts";
import { childRevived, putChild } from "./flows.ts";
import { bytesOfPart, type Job, lists, type ValueName } from "./job.ts";
import { attributeOf, lineBytes, valueNames, whyViewTooLarge } from "./parts.ts";
import { scheduleOfNextRun, whyNeeded } from "./schedules.ts";
import { jobsOf, nameBytes, visit } from "./selections.ts";
import type { Step } from "./step.ts";

/** One job's log may take at most this share of `maxBytes`, which matters in small queues. */
const logShare = 0.25;

type Values = readonly Pick<AttributeRecord, "name" | "value">[];

const isAttribute = (name: string): name is AttributeName =>
  name === "payload" || valueNames.includes(name as ValueName);

/** Makes space for a job to grow. @returns the refusal if there is none */
function refusalToGrow(step: Step, job: Job, growth: number): CommandResult<never> | undefined {
  const more = textOf(growth);
  if (growth > 0 && !makeSpace(step, more) && !(job.isRunning && fits(step, more, runningReserve)))
    return { refusal: "busy", reason: whyFull(step, more) };
  // Making space may have evicted this job.
  return job.list === lists.gone ? { refusal: "missing" } : undefined;
}

/** Answers `annotate`. */
export function annotate(step: Step, job: Job | undefined, records: readonly QueueRecord[]): CommandResult<never> {
  if (job === undefined) return { refusal: "missing" };
  const { jobMaxBytes } = step.limits;
  let values: Values = (records as readonly AttributeRecord[]).filter(({ name }) => isAttribute(name));
  let reason = whyViewTooLarge(job, values, jobMaxBytes);
  // The job's last error and stack are deleted, to make space for the values that the application sets.
  if (reason !== undefined && !job.isOfBullmq) {
    values = [...failureDeletions(job), ...values];
    reason = whyViewTooLarge(job, values, jobMaxBytes);
  }
  if (reason !== undefined) return { refusal: "too-large", reason };
  const sizeOf = (name: string): number =>
    bytesOfPart(name === "payload" ? job.payload : job.values?.[name as ValueName]);
  const refusal = refusalToGrow(
    step,
    job,
    values.reduce((sum, { name, value }) => sum + value.length - sizeOf(name), 0),
  );
  if (refusal === undefined) for (const { name, value } of values) step.annotate(job, name as AttributeName, value);
  return refusal ?? {};
}

/** Answers `restoreChildren`. */
export function restoreChildren(
  step: Step,
  job: Job | undefined,
  records: readonly QueueRecord[],
): CommandResult<never> {
  if (job === undefined) return { refusal: "missing" };
  const children = (records as readonly AttributeRecord[]).map(decodeChild);
  const refusal = refusalToGrow(
    step,
    job,
    children.reduce((sum, child) => sum + childBytes(child), 0),
  );
  if (refusal === undefined) for (const child of children) putChild({ step, job }, child);
  return refusal ?? {};
}

/** Answers `log`. */
export function log(step: Step, { job: name, by, keep }: ArgsOf<"log">, { records }: CommandContext): ResultOf<"log"> {
  const job = step.queue.find(name, by);
  if (job === undefined) return { refusal: "missing" };
  const maxBytes = Math.min(logMaxBytes, logShare * (step.resource.limits.maxBytes ?? Number.POSITIVE_INFINITY));
  const text = (records[0] as AttributeRecord | undefined)?.value;
  const line =
    text === undefined ? undefined : attributeOf(job, logPrefix + (job.lastLine + 1), text, job.lastLine + 1);
  const bytes = line === undefined ? 0 : lineBytes(line);
  const refusal = refusalToGrow(step, job, Math.min(bytes, Math.max(bytes, maxBytes) - job.logBytes));
  if (refusal !== undefined) return refusal;
  step.amend(job, () => {
    if (line !== undefined) step.queue.tables.parts.addLine(job, line);
    trimLog(step, job, keep ?? Number.POSITIVE_INFINITY, maxBytes);
  });
  return { value: job.logLines };
}

/**
 * Drops the oldest lines that exceed `keep` or the limit. The latest line stays whatever its size. The application has
 * not asked for the limit, so a line that says so takes the place of those that it drops.
 */
function trimLog({ queue }: Step, job: Job, keep: number, maxBytes: number): void {
  const { parts } = queue.tables;
  const exceedsLimit = (): boolean => job.logBytes > maxBytes && job.logLines > 1;
  let isCut = false;
  for (let rows = 2; job.logLines > Math.max(0, keep) || exceedsLimit(); rows = Math.min(2 * rows, 256))
    for (const line of parts.lines(job, {}, rows)) {
      if (job.logLines <= keep && !exceedsLimit()) break;
      isCut ||= job.logLines <= keep;
      parts.dropLine(job, line);
    }
  const [first] = isCut ? parts.lines(job, {}, 1) : [];
  if (first !== undefined) parts.addLine(job, { ...first, ...cutLogLine });
}

/** Lets a finished job run again. A doubtful job keeps its due time, so that a reminder, for example, is not sent early. */
function revive(step: Step, job: Job, place: "first" | "last", reset: () => void): void {
  const at = job.list === lists.doubtful ? Math.max(step.now, Number(job.detail) || job.firstDueAt) : step.now;
  const change = (): void => {
    job.claimedAt = job.finishedAt = -1;
    reset();
  };
  childRevived(step, job);
  step.requeue(job, { at, place, change });
}

/** Answers `retry`. */
export function retry(step: Step, job: Job | undefined): ResultOf<"retry"> {
  if (job?.state !== "failed" && job?.state !== "doubtful") return { value: false };
  revive(step, job, "last", () => {
    job.attempts = job.crashes = 0;
  });
  forgetFailure(step, job);
  return { value: true };
}

/** Answers `rerun`. */
export function rerun(step: Step, args: ArgsOf<"rerun">): ResultOf<"rerun"> {
  const job = step.queue.find(args.job);
  if (job === undefined) return { refusal: "missing" };
  if (job.state !== args.from) return { refusal: "wrong-state" };
  rerunJob(step, job, args);
  return {};
}

function rerunJob(step: Step, job: Job, args: Partial<ArgsOf<"rerun">>): void {
  const isFirst = args.isLifo === undefined ? args.isFirst : args.isLifo && job.priority === 0;
  const outcome = job.state === "completed" ? "result" : "error";
  revive(step, job, isFirst ? "first" : "last", () => {
    if (args.resetsAttempts) job.attempts = 0;
    if (args.resetsClaims) job.claims = 0;
    step.queue.tables.parts.set(job, outcome, "");
  });
}

/** Answers `remove`. */
export function remove(step: Step, job: Job | undefined): ResultOf<"remove"> {
  const reason = job && whyNeeded(step.queue, job);
  if (reason !== undefined) return { refusal: "failed", reason };
  if (job !== undefined) step.remove(job);
  return { value: job !== undefined };
}

/** Answers `removeIdle`. */
export function removeIdle(step: Step, { job: name, withChildren }: ArgsOf<"removeIdle">): ResultOf<"removeIdle"> {
  const job = step.queue.find(name);
  if (job === undefined) return { refusal: "missing" };
  if (scheduleOfNextRun(step.queue, job) !== undefined) return { refusal: "scheduled" };
  if (isLeased(step, job)) return { refusal: "claimed" };
  const unfinished = withChildren ? removeDescendants(step, job) : undefined;
  if (unfinished === undefined) step.remove(job);
  return unfinished ?? {};
}

/** BullMQ parses a job's data outside of the processor, so it would never finish a job whose data is not JSON. */
function isReadable(job: Job, payload: string): boolean {
  try {
    if (job.isOfBullmq && payload !== "") JSON.parse(Buffer.from(payload, "latin1").toString());
    return true;
  } catch {
    return false;
  }
}

/** Answers `update`. */
export function update(step: Step, args: ArgsOf<"update">, { records }: CommandContext): ResultOf<"update"> {
  const { from, ifSha256, delayMs, staysDelayed, priority, place } = args;
  const job = step.queue.find(args.job, args.by);
  if (job === undefined) return { refusal: "missing" };
  const hasStarted = job.isRunning || job.hasEnded;
  if ((from ?? job.state) !== job.state || (delayMs !== undefined && (hasStarted || job.awaitsChildren)))
    return { refusal: "wrong-state" };
  const payload = (): Buffer => Buffer.from(step.queue.tables.parts.value(job, "payload"), "latin1");
  if (ifSha256 !== undefined && ifSha256 !== hash("sha256", payload())) return { refusal: "changed" };
  if (records.length > 0 && !isReadable(job, (records[0] as AttributeRecord).value))
    return { refusal: "bad-option", reason: "the payload of a BullMQ job must be JSON" };
  const result = records.length === 0 ? {} : annotate(step, job, records);
  if (result.refusal !== undefined) return result;
  const change = (): void => {
    job.priority = priority ?? job.priority;
    // A worker that was taken for dead may still run the job, and the outcome of that attempt must not undo this update.
    if (!hasStarted && (delayMs !== undefined || records.length > 0)) job.endedVersion = job.version;
  };
  if (delayMs !== undefined) step.move(job, Math.max(0, Math.ceil(delayMs)), { staysDelayed, change });
  else if (place !== undefined && job.state === "waiting") step.move(job, 0, { place, change, isSilent: true });
  else step.amend(job, change);
  return {};
}

/** When a job was finished, claimed or added, in milliseconds since 1970. */
function lastActivityOf(job: Job, skewMs: number, isPrioritized: boolean): number {
  // Only BullMQ's jobs use the stored `finishedAt`. The deployment's clock stays correct when the machine's is set.
  if (job.hasEnded) return job.finishedAt >= 0 && job.isClaimed ? job.finishedAt : job.at - skewMs;
  // BullMQ judges a prioritized job by its timestamp alone, even if it has run before.
  return job.claimedAt >= 0 && !isPrioritized ? job.claimedAt : (job.options.createdAt ?? job.addedAt - skewMs);
}

/** Answers `sweep`. */
export function sweep(
  step: Step,
  { selection, action, before, limit, cursor: from }: ArgsOf<"sweep">,
): ResultOf<"sweep"> {
  const isPrioritized = (selection.priorities?.[0] ?? 0) > 0;
  const names: string[] = [];
  let bytes = 0;
  function act(job: Job): boolean {
    if (action === "rerun") rerunJob(step, job, {});
    else if (action === "promote" && job.awaitsChildren) return false;
    else if (action === "promote") step.move(job, 0);
    else if (!job.hasEnded && scheduleOfNextRun(step.queue, job) !== undefined) return false;
    else if (action === "removeIdle" && isLeased(step, job)) return false;
    else purgeWithParents(step, job);
    return true;
  }
  const cursor = visit(jobsOf(step, selection), from, (job) => {
    if (names.length >= (limit ?? Number.POSITIVE_INFINITY) || bytes > step.limits.pageBytes) return false;
    if (step.rowsLeft < 0 && names.length > 0) return false;
    if (
      job.list === lists.gone ||
      lastActivityOf(job, step.state.skewMs, isPrioritized) > (before ?? Number.POSITIVE_INFINITY)
    )
      return true;
    if (act(job)) bytes += nameBytes(names[names.push(job.name) - 1]!);
    return true;
  });
  return { value: { names, cursor } };
}
