/** The commands that add and change jobs. */

import { attributeBytes, cutLogLine, logFloor, logMaxBytes, logPrefix } from "../../model/attributes.ts";
import { footprintOfText } from "../../model/footprint.ts";
import { priorityOf, type StoredJob } from "../../model/job-index.ts";
import {
  type AttributeRecord,
  failureOf,
  isFinished,
  isOfBullmq,
  nameOf,
  type QueueRecord,
  settingsOf,
} from "../../model/records.ts";
import { amended, done, extensionOf, isClaimed, keptDelayed, requeued, retried } from "../../model/transitions.ts";
import { whyViewTooLarge } from "../../model/views.ts";
import type { ArgsOf, CommandResult, Handlers } from "../../protocol/commands.ts";
import { failureDeletions, forgetFailure } from "../last-failure.ts";
import type { LeaderParts } from "../leader-parts.ts";
import { nameBytes, visit } from "./selections.ts";

/** One job's log may take at most this share of `maxBytes`, which matters in small queues. */
const logShare = 0.25;

/** When a job was finished, claimed or added, in milliseconds since 1970. */
function lastActivityOf(job: StoredJob, skewMs: number, isPrioritized: boolean): number {
  const { record, state } = job;
  const { finishedAt, claimedAt } = extensionOf(job);
  // Only BullMQ's jobs use the stored `finishedAt`. Other jobs use the queue's clock, which stays correct when the
  // machine's clock is changed.
  if (isFinished(state)) return finishedAt >= 0 && isClaimed(job) ? finishedAt : state!.at - skewMs;
  // BullMQ judges a prioritized job by its timestamp alone, even if it has run before.
  return claimedAt >= 0 && !isPrioritized ? claimedAt : (settingsOf(record).createdAt ?? record.addedAt - skewMs);
}

/** BullMQ parses a job's data outside of the processor, so it would never finish a job whose data is not JSON. */
function isReadable({ record }: StoredJob, payload: string): boolean {
  try {
    if (isOfBullmq(record) && payload !== "") JSON.parse(Buffer.from(payload, "latin1").toString());
    return true;
  } catch {
    return false;
  }
}

/** The handlers of the commands that change jobs, bound to one leader's parts. */
export function jobChanges({
  term,
  writer,
  capacity,
  admission,
  schedules,
  claims,
}: LeaderParts): Handlers<
  "add" | "withdraw" | "retry" | "remove" | "update" | "rerun" | "removeIdle" | "sweep" | "annotate" | "log"
> {
  const { copy, group } = term;
  const { store } = copy;
  const logLimit = Math.min(logMaxBytes, logShare * term.settings.maxBytes);

  function annotate(job: StoredJob | undefined, records: readonly QueueRecord[]): CommandResult<never> {
    if (job === undefined) return { refusal: "missing" };
    let attributes = records as readonly AttributeRecord[];
    let reason = whyViewTooLarge(job, attributes, group.jobMaxBytes);
    // The job's last error and stack are deleted, to make space for the attributes that the application sets.
    if (reason !== undefined && !isOfBullmq(job.record)) {
      attributes = [...failureDeletions(job), ...attributes];
      reason = whyViewTooLarge(job, attributes, group.jobMaxBytes);
    }
    if (reason !== undefined) return { refusal: "too-large", reason };
    const growth = attributes.reduce(
      (sum, { name, value }) => sum + value.length - (job.attributes?.get(name)?.value.length ?? 0),
      0,
    );
    return write(job, attributes, growth);
  }

  function write(
    job: StoredJob,
    attributes: readonly Pick<AttributeRecord, "name" | "value">[],
    growth: number,
  ): CommandResult<never> {
    const more = footprintOfText(growth);
    if (growth > 0 && !capacity.makeSpace(more) && !(job.list === store.index.running && capacity.hasReserve(more)))
      return { refusal: "busy", reason: capacity.whyFull };
    // Making space may have evicted this job.
    if (job.list === undefined) return { refusal: "missing" };
    for (const { name, value } of attributes) writer.annotate(job, name, value);
    return {};
  }

  /**
   * Drops the oldest lines that exceed `keep` or the limit. The latest line stays whatever its size. The application has
   * not asked for the limit, so a line that says so takes the place of those that it drops.
   */
  function trimLog({ attributes }: StoredJob, keep = Number.POSITIVE_INFINITY): void {
    const { lines = [], logBytes = 0 } = attributes ?? {};
    const unwanted = Math.max(0, lines.length - keep);
    let dropped = 0;
    for (let bytes = logBytes; dropped < unwanted || (bytes > logLimit && dropped < lines.length - 1);)
      bytes -= attributeBytes(lines[dropped++]!);
    const last = lines[dropped - 1];
    if (last === undefined) return;
    // The floor at the mark's version would drop the line behind it too.
    if (last.name === cutLogLine.name) return;
    term.write({ ...last, name: logFloor, value: "" });
    const [first] = attributes!.lines;
    if (dropped > unwanted && first !== undefined) term.write({ ...first, ...cutLogLine });
  }

  function rerun(job: StoredJob, args: Partial<ArgsOf<"rerun">>): void {
    const { resetsAttempts, resetsClaims } = args;
    const isFirst = args.isLifo === undefined ? args.isFirst : args.isLifo && priorityOf(job) === 0;
    const outcome = job.state!.phase === "completed" ? "result" : "error";
    const extended = {
      placement: isFirst ? "first" : "last",
      claims: resetsClaims ? 0 : extensionOf(job).claims,
    } as const;
    writer.requeue(job, retried(job, copy.now, resetsAttempts ? { attempts: 0 } : {}, extended));
    if (job.attributes?.get(outcome) !== undefined) writer.annotate(job, outcome, "");
  }

  /** Applies the action of a `sweep` to one job. @returns false if the job is spared */
  function act(job: StoredJob, action: ArgsOf<"sweep">["action"]): boolean {
    if (action === "rerun") rerun(job, {});
    else if (action === "promote") writer.requeue(job, requeued(job, copy.now, 0));
    else if (
      (!isFinished(job.state) && schedules.isNextRun(job.record)) ||
      (action === "removeIdle" && claims.isLeased(job))
    )
      return false;
    else writer.purge(job);
    return true;
  }

  return {
    add: (_args, { records, isResent }) => ({ value: admission.add(records, isResent) }),

    withdraw({ seqs }, { member }) {
      for (const seq of seqs) term.write(done({ producer: member, seq }, copy.now));
      return {};
    },

    retry({ job: name, by }) {
      const job = store.find(name, by);
      if (job === undefined || failureOf(job.state) === undefined) return { value: false };
      writer.requeue(job, retried(job, copy.now));
      forgetFailure(writer, job);
      return { value: true };
    },

    remove({ job: name, by }) {
      const job = store.find(name, by);
      const reason = schedules.whyNeeded(job);
      if (reason !== undefined) return { refusal: "failed", reason };
      if (job !== undefined) writer.remove(job);
      return { value: job !== undefined };
    },

    update({ job: name, by, from, delayMs, staysDelayed, priority, place }, { records }) {
      const job = store.find(name, by);
      if (job === undefined) return { refusal: "missing" };
      const state = store.index.listStateOf(job);
      const hasStarted = state !== "waiting" && state !== "delayed";
      if ((from ?? state) !== state || (delayMs !== undefined && hasStarted)) return { refusal: "wrong-state" };
      if (records.length > 0 && !isReadable(job, (records[0] as AttributeRecord).value))
        return { refusal: "bad-option", reason: "the payload of a BullMQ job must be JSON" };
      const result = records.length === 0 ? {} : annotate(job, records);
      if (result.refusal !== undefined) return result;
      const { now } = copy;
      // A worker that was declared dead may still be running the job, and the outcome of that attempt must not undo
      // this update.
      const endsAttempts = !hasStarted && (delayMs !== undefined || records.length > 0);
      const ended = endsAttempts ? { endedVersion: writer.nextVersionOf(job) - 1 } : {};
      const extended = { priority: priority ?? priorityOf(job), ...ended };
      const payload = records.length === 0 ? {} : { payloadVersion: job.attributes!.get("payload")!.version };
      if (delayMs !== undefined) {
        const moved = { ...requeued(job, now, delayMs, extended), ...payload };
        writer.requeue(job, staysDelayed ? keptDelayed(moved) : moved, now);
      } else if (place !== undefined && state === "waiting")
        writer.reorder(job, requeued(job, now, 0, { ...extended, placement: place }));
      else if (priority !== undefined) writer.reorder(job, { ...amended(job, extended), ...payload });
      else if (endsAttempts) writer.amend(job, extended);
      return {};
    },

    rerun(args) {
      const job = store.find(args.job);
      if (job === undefined) return { refusal: "missing" };
      if (store.index.listStateOf(job) !== args.from) return { refusal: "wrong-state" };
      rerun(job, args);
      return {};
    },

    removeIdle({ job: name }) {
      const job = store.find(name);
      if (job === undefined) return { refusal: "missing" };
      if (schedules.isNextRun(job.record)) return { refusal: "scheduled" };
      if (claims.isLeased(job)) return { refusal: "claimed" };
      writer.remove(job);
      return {};
    },

    sweep({ selection, action, before, limit = Number.POSITIVE_INFINITY, cursor: from }) {
      const { skewMs } = writer;
      const isPrioritized = (selection.priorities?.[0] ?? 0) > 0;
      const names: string[] = [];
      let bytes = 0;
      const cursor = visit(term, selection, from, (job) => {
        if (names.length >= limit || bytes > group.pageBytes) return false;
        const isOldEnough = before === undefined || lastActivityOf(job, skewMs, isPrioritized) <= before;
        if (job.list !== undefined && isOldEnough && act(job, action)) {
          names.push(nameOf(job.record));
          bytes += nameBytes(names.at(-1)!);
        }
        return true;
      });
      return { value: { names, cursor } };
    },

    annotate: ({ job, by }, { records }) => annotate(store.find(job, by), records),

    log({ job: jobName, by, keep }, { records, member, number, isResent }) {
      const job = store.find(jobName, by);
      if (job === undefined) return { refusal: "missing" };
      const line = records[0] as AttributeRecord | undefined;
      const name = `${logPrefix}${member}.${number}`;
      // A merge keeps the log lines of a superseded leader, but not its results of commands. So a resent line is
      // recognized by its name.
      if (line !== undefined && !(isResent && job.attributes?.lines.some((one) => one.name === name))) {
        const bytes = attributeBytes({ ...line, name });
        const growth = Math.min(bytes, Math.max(bytes, logLimit) - (job.attributes?.logBytes ?? 0));
        const result = write(job, [{ name, value: line.value }], growth);
        if (result.refusal !== undefined) return result;
      }
      trimLog(job, keep);
      return { value: job.attributes?.lines.length ?? 0 };
    },
  };
}
