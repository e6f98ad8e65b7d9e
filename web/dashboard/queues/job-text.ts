/** Formats a job's times and attempts. */
import type { JobAnswer } from "../../../src/operate/http/schemas.ts";
import { counted, formatDuration, formatLatency, formatNumber } from "../format.ts";
import { now } from "../now.ts";

/** BullMQ's applications say "forever" with a huge number. */
const shownAttemptsMax = 1_000_000;

/** `in 3 min`, `12 s ago`. */
export function relativeTime(at: number): string {
  return at > now.value + 1_000 ? `in ${formatDuration(at - now.value)}` : `${formatDuration(now.value - at)} ago`;
}

/** The time that matters in a job's state: `failed 3 min ago`, `next attempt in 12 s`. */
export function timeText(job: JobAnswer): string {
  const { state, finishedAt, startedAt, dueAt, error } = job;
  if (finishedAt !== null) return `${state === "doubtful" ? "set aside" : state} ${relativeTime(finishedAt)}`;
  if (state === "running") return startedAt ? `started ${relativeTime(startedAt)}` : "running";
  if (state === "waiting" || error === null) return `due ${relativeTime(dueAt!)}`;
  return `next attempt ${dueAt! > now.value + 1_000 ? relativeTime(dueAt!) : "now"}`;
}

/** `12 of 20 attempts`. */
export function attemptsText(job: JobAnswer): string {
  const most = job.maxAttempts;
  if (most === undefined || most === job.attempts || most < job.attempts || most > shownAttemptsMax)
    return counted(job.attempts, "attempt");
  return `${formatNumber(job.attempts)} of ${counted(most, "attempt")}`;
}

/** How long a finished job's last attempt took, if that is known: `120 ms`, `1.2 s`, `3 min`. */
export function durationText({ durationMs }: JobAnswer): string | undefined {
  if (typeof durationMs !== "number") return undefined;
  if (durationMs < 1_000) return `${durationMs} ms`;
  return durationMs < 100_000 ? formatLatency(durationMs) : formatDuration(durationMs);
}
