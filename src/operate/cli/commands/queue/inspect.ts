/** `hearsay queue list`, `status` and `failed`. */

import type { QueueSettings, QueueStatus, Retention } from "../../../../durable/queue/index.ts";
import { settingsAtLeader } from "../../../../durable/queue-admin/pages.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { payloadFields } from "../../terminal/message-print.ts";
import { doubtText, previewOf } from "./job-print.ts";
import { readObserverQueue } from "./observer-queue.ts";
import { printList, printReplicas, warnOfVoters } from "./status-print.ts";

const columns: Readonly<Record<string, (status: QueueStatus) => number | string>> = {
  state: stateOf,
  waiting: ({ counts }) => counts.waiting,
  delayed: ({ counts }) => counts.delayed,
  running: ({ counts }) => counts.running,
  failed: ({ counts }) => counts.failed,
  oldest: ({ counts, oldestWaitingMs }) => (counts.waiting === 0 ? "–" : ageText(oldestWaitingMs)),
  workers: ({ workers }) => workers,
  replicas: ({ replicas }) => replicas.length,
};

/** Prints one row for each queue. Resolves with the exit code. */
export function runList(options: ObserverOptions): Promise<number> {
  return printList(options, { kind: "queue", columns, fieldsOf: (status) => status });
}

/** Prints the status of one queue. Resolves with the exit code. */
export function runStatus(name: string, options: ObserverOptions): Promise<number> {
  return readObserverQueue(name, options, async (queue, output, peer) => {
    const status = await queue.status({ waitMs: options.timeout });
    const settings = await settingsAtLeader(peer, queue, { waitMs: options.timeout });
    const field = (label: string, value: number | string): void => output.line(`${label.padEnd(10)}${value}`);
    for (const [label, read] of Object.entries(columns)) field(label, read(status));
    printReplicas(status, field);
    field("completed", status.completedJobs!);
    if (status.groups)
      field("groups", `${status.groups}, which hold back ${counted(status.blockedJobs!, "waiting job")}`);
    if (status.doubtfulJobs) field("doubtful", status.doubtfulJobs);
    field("copies", `${status.copies} required, ${status.missingCopies} missing`);
    field("format", status.format!);
    field("usage", `${Math.floor(100 * status.usage)}% of the limit, ${counted(status.bytes, "byte")}`);
    for (const [index, text] of settingsText(settings).entries()) field(index === 0 ? "settings" : "", text);
    output.jsonLine({ ...status, settings });
    warnOfVoters(status, peer, output);
    return exitFine;
  });
}

/** Prints the failed jobs as they are fetched. Resolves with the exit code. */
export function runFailed(
  name: string,
  options: ObserverOptions & { readonly limit?: number; readonly doubtful?: boolean },
): Promise<number> {
  return readObserverQueue(name, options, async (queue, output) => {
    let printed = 0;
    for await (const job of queue.failed({ waitMs: options.timeout, doubtful: options.doubtful })) {
      const { id, name: jobName, group, attempts, error, addedAt, failedAt, headers } = job;
      output.jsonLine({ id, name: jobName, group, attempts, error, addedAt, failedAt, headers, ...payloadFields(job) });
      output.line(`${printable(id)}  ${new Date(failedAt).toISOString()}  ${counted(attempts, "attempt")}`);
      if (jobName) output.line(`  name:    ${printable(jobName)}`);
      if (group) output.line(`  group:   ${printable(group)}`);
      output.line(`  error:   ${options.doubtful ? doubtText : printable(error)}`);
      output.line(`  payload: ${previewOf(job)}`);
      if (++printed === options.limit) break;
      await output.waitForDrain();
    }
    if (printed === 0) output.note(`No ${options.doubtful ? "doubtful" : "failed"} jobs`);
    return exitFine;
  });
}

function stateOf({ missingCopies, isPaused }: QueueStatus): string {
  if (missingCopies > 0) return "unavailable";
  return isPaused ? "paused" : "active";
}

function ageText(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 100) return `${seconds}s`;
  return seconds < 6_000 ? `${Math.round(seconds / 60)}m` : `${Math.round(seconds / 3_600)}h`;
}

function settingsText({ concurrency, rateLimit, keepCompleted, keepFailed }: QueueSettings): string[] {
  const kept = (state: string, { count, ageMs }: Retention): string => {
    const which = count === undefined ? `all ${state} jobs` : `the last ${counted(count, `${state} job`)}`;
    return `keep ${which}${ageMs === undefined ? "" : ` for ${ageMs / 1_000}s`}`;
  };
  return [
    concurrency === undefined ? undefined : `run at most ${counted(concurrency, "job")} at a time`,
    rateLimit && `start at most ${counted(rateLimit.max, "job")} in ${rateLimit.perMs / 1_000}s`,
    keepCompleted && kept("completed", keepCompleted),
    keepFailed && kept("failed", keepFailed),
  ].filter((text) => text !== undefined);
}
