/** Jobs as the command line prints them. */

import type { JobInfo } from "../../../../durable/queue/index.ts";
import { jobSummaryOf } from "../../../../durable/queue-admin/job-summary.ts";
import type { WithPayload } from "../../../../peer/api/messages/payload.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted, printable, textOf } from "../../../../peer/observe/format.ts";
import { payloadFields } from "../../terminal/message-print.ts";

/** Longest part of a value that is printed without `--json`, in characters. */
const previewMax = 200;

/**
 * The text shown in place of a doubtful job's `error`. That string can't be changed, and names only one of two possible
 * causes. The job does not record which one applies, so this text names both.
 */
export const doubtText =
  "another job has its key, or it came from an outdated replica and may already have run: retry or remove it";

/** The start of a payload, safe for a terminal. */
export function previewOf(job: WithPayload): string {
  const text = textOf(job);
  return text === undefined ? `(binary, ${counted(job.payload.length, "byte")})` : shortened(text, job.payload.length);
}

/** Formats milliseconds since 1970 as an ISO date. */
export function timeText(at: number): string {
  // BullMQ lets a schedule name a time that no date can hold.
  return new Date(at).toJSON() ?? String(at);
}

/** A job for `--json`, with its whole payload, result and stack. */
export function jobFields(job: JobInfo): object {
  const { stack, progress, result, headers } = job;
  return { ...jobSummaryOf(job), stack, progress, result, headers, ...payloadFields(job) };
}

/** A job for people: a heading, and a line for each value that it has. */
export function jobText(job: JobInfo, peer: Peer): string[] {
  const { id, key, state, priority, attempts, dueAt, finishedAt, error, progress, result } = job;
  const json = (value: unknown): string | undefined =>
    value === undefined ? undefined : shortened(JSON.stringify(value));
  const values = {
    key: key && printable(key),
    name: job.name && shortened(job.name),
    group: job.group && printable(job.group),
    priority: priority || undefined,
    worker: job.worker && printable(workerText(job.worker, peer)),
    started: job.startedAt && timeText(job.startedAt),
    duration: job.durationMs === undefined ? undefined : `${job.durationMs / 1_000}s`,
    error: state === "doubtful" ? doubtText : error && printable(error),
    payload: previewOf(job),
    progress: json(progress),
    result: json(result),
  };
  const time = finishedAt === undefined ? `due ${timeText(dueAt!)}` : timeText(finishedAt);
  return [
    `${printable(id)}  ${state}  ${time}  ${counted(attempts, "attempt")}`,
    ...Object.entries(values).flatMap(([label, value]) => (value === undefined ? [] : valueLine(label, value))),
  ];
}

/** One line below a job's heading. Without a label, it continues the previous one. */
export function valueLine(label: string, value: number | string): string {
  return `  ${(label && `${label}:`).padEnd(10)}${value}`;
}

function workerText(id: string, peer: Peer): string {
  const worker = peer.peers().find((one) => one.id === id);
  return worker === undefined ? id : [worker.tags.name, worker.address, `(${id})`].filter(Boolean).join(" ");
}

function shortened(text: string, bytes: number = Buffer.byteLength(text)): string {
  const start = [...text.slice(0, 2 * previewMax)].slice(0, previewMax).join("");
  return printable(start === text ? text : `${start}… (${counted(bytes, "byte")})`);
}
