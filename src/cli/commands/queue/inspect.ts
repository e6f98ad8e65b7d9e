/** `hearsay queue list`, `status` and `failed`. */

import type { Peer } from "../../../api/peer.js";
import { counted, printable } from "../../../observe/format.js";
import type {
  QueueSettings,
  QueueStatus,
  ReplicaStatus,
  Retention,
  VoterStatus,
  VotingStatus,
} from "../../../queue/index.js";
import { damageOf } from "../../../queue/internal.js";
import { settingsAtLeader } from "../../../queue-admin/pages.js";
import { knownQueues, surveyQueue } from "../../../queue-admin/survey.js";
import { lostMajorityText, missingVoterOf, servicesText, toleranceText } from "../../../queue-admin/voters.js";
import { exitFine, exitTimeout } from "../../exit-codes.js";
import type { ObserverOptions } from "../../observer.js";
import { payloadFields } from "../../terminal/message-print.js";
import { type Output, withProgress } from "../../terminal/output.js";
import { tableLines } from "../../terminal/table.js";
import { doubtText, previewOf } from "./job-print.js";
import { readObserverQueue } from "./observer-queue.js";
import { withQueueObserver } from "./queue-observer.js";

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
  return withQueueObserver(
    options,
    { access: "read", unfinished: "stopped before all queues had responded" },
    async (peer, output) => {
      const survey = knownQueues(peer, options.timeout).then((listings) =>
        Promise.all(listings.map((listing) => surveyQueue(peer, listing, options.timeout))),
      );
      const queues = await withProgress(output, "waiting for the queues", survey);
      const rows = queues.map(({ name, status }) => [
        ...Object.values(columns).map((read) => (status === null ? "?" : String(read(status)))),
        printable(name),
      ]);
      if (rows.length === 0) output.note("No peer stores or processes a queue");
      else for (const line of tableLines([[...Object.keys(columns), "queue"], ...rows])) output.line(line);
      for (const { name, status, error } of queues) {
        output.jsonLine(status ?? { name, error });
        if (status === null) output.warning(`${name}: ${error}`);
        const damage = status && damageOf(status);
        if (damage) output.warning(`the queue ${JSON.stringify(name)} ${damage.text}`);
        if (status !== null) warnOfVoters(status, peer, output);
      }
      return queues.every(({ status }) => status !== null) ? exitFine : exitTimeout;
    },
  );
}

/** Prints the status of one queue. Resolves with the exit code. */
export function runStatus(name: string, options: ObserverOptions): Promise<number> {
  return readObserverQueue(name, options, async (queue, output, peer) => {
    const status = await queue.status({ waitMs: options.timeout });
    const settings = await settingsAtLeader(peer, queue, { waitMs: options.timeout });
    const field = (label: string, value: number | string): void => output.line(`${label.padEnd(10)}${value}`);
    for (const [label, read] of Object.entries(columns)) field(label, read(status));
    for (const replica of status.replicas) field("", replicaText(replica));
    for (const { address, damagedFiles = [] } of status.replicas)
      for (const path of damagedFiles) field("damaged", printable(`${path} at ${address}`));
    if (status.voting !== undefined) field("voters", votingText(status.voting, status));
    for (const voter of status.voting?.voters ?? []) field("", voterText(voter));
    field("completed", status.completedJobs!);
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
      const { id, name: jobName, attempts, error, addedAt, failedAt, headers } = job;
      output.jsonLine({ id, name: jobName, attempts, error, addedAt, failedAt, headers, ...payloadFields(job) });
      output.line(`${printable(id)}  ${new Date(failedAt).toISOString()}  ${counted(attempts, "attempt")}`);
      if (jobName) output.line(`  name:    ${printable(jobName)}`);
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

function replicaText(replica: ReplicaStatus): string {
  const { address, role, hasFile, isSynced, isDraining, isRetiring, awaitsSeat, services } = replica;
  const traits = [role, hasFile ? "file" : "memory"];
  if (!isSynced && role !== "standby") traits.push("not synced");
  if (isDraining) traits.push("draining");
  if (isRetiring) traits.push("retiring");
  if (awaitsSeat) traits.push("awaits a seat");
  return printable(`${address}  ${traits.join(", ")}${servicesSuffix(services)}`);
}

function servicesSuffix(services: readonly string[] | undefined): string {
  const text = servicesText(services);
  return text === undefined ? "" : `, ${text}`;
}

function votingText(voting: VotingStatus, status: QueueStatus): string {
  const { voters } = voting;
  return `${voters.filter(({ isPresent }) => isPresent).length} of ${voters.length} present, ${marginText(voting, status)}`;
}

/** A queue on one disk has no replica to spare, but that is its normal state, and a crash loses nothing. */
function marginText(voting: VotingStatus, { copies, replicas }: QueueStatus): string {
  if (voting.needsMajority && !voting.hasMajority) return "no majority";
  const isOnOneDisk = copies === 1 && voting.voters.length === 1 && replicas.every(({ hasFile }) => hasFile);
  return `survives ${isOnOneDisk ? "crashes, but not the loss of its disk" : toleranceText(voting)}`;
}

function voterText({ address, isPresent, error, services }: VoterStatus): string {
  const failure = error === undefined ? "" : `, but failing: ${error}`;
  return printable(`${address}  ${isPresent ? "present" : "missing"}${servicesSuffix(services)}${failure}`);
}

function warnOfVoters(status: QueueStatus, peer: Peer, output: Output): void {
  const missing = missingVoterOf(status);
  const text = missing ? `the queue ${JSON.stringify(status.name)} ${missing.text}` : lostMajorityText(status, peer);
  if (text !== undefined) output.warning(text);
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
