/** Judges the state of a queue. The logger, `hearsay doctor` and the dashboard all use these rules and words. */
import type { QueueTroubleCause } from "../../../peer/api/events/queue-trouble-event.ts";
import { describeFirstStartWait } from "../group/first-start-wait.ts";
import type { ReplicaMember } from "../group/members.ts";
import { describeShortage, runningReplicasIn, voterShortageOf } from "../group/voter-shortage.ts";
import { shellWord } from "../model/shell-word.ts";
import { commandFor, isStore } from "../model/store-name.ts";
import type { QueueStatus } from "../types.ts";

/** The same threshold as in the alert HearsayQueueAlmostFull. */
const nearlyFull = 0.8;

/**
 * Something that is wrong with a queue. Its text has no figures that change with each job, so it need not be published
 * again.
 */
export interface Trouble<Cause extends string = QueueTroubleCause> {
  readonly cause: Cause;
  /** The rest of a sentence that begins with "the queue" or "the store". */
  readonly text: string;
  readonly remedy: string;
  /** Set if all queues that share a disk or memory with this one have the same trouble. */
  readonly isShared?: boolean;
}

/** The jobs that count toward `maxJobs`, apart from completed ones, which give way to new jobs. */
export function storedJobsOf({ counts, doubtfulJobs }: QueueStatus): number {
  return counts.waiting + counts.delayed + counts.running + counts.failed + doubtfulJobs;
}

/**
 * Finds what is wrong with a queue.
 *
 * @param hasTopicWorker - whether a peer has called `peer.work` with the queue's name
 * @param own - the reader's services: see `ownServicesOf`
 */
export function troublesOf(status: QueueStatus, hasTopicWorker: () => boolean, own?: readonly string[]): Trouble[] {
  const { name, copies, missingCopies, replicas, isPaused, counts, workers } = status;
  const troubles: Trouble[] = [];
  const shortage = voterShortageOf(status.voting);
  if (status.founding !== undefined)
    troubles.push({ cause: "missing-copies", ...describeFirstStartWait(name, status.founding) });
  else if (shortage !== undefined)
    troubles.push({ cause: "missing-copies", ...describeShortage(name, shortage, runningReplicasIn(status), own) });
  else if (missingCopies > 0) troubles.push(shortageOf(name, replicas.length, copies) ?? unsynced(status));
  if (isStore(name)) return status.usage < nearlyFull ? troubles : [...troubles, fullnessOfStore(status)];
  if (isPaused) {
    const remedy = `call queue.resume(), or run: hearsay queue resume ${shellWord(name)}`;
    troubles.push({ cause: "paused", text: "is paused, so no job starts", remedy });
  }
  // A missing worker is reported only if there is no other trouble, because a worker would not help while that holds
  // the jobs back.
  if (troubles.length === 0 && (counts.waiting > 0 || status.oldestWaitingMs > 0) && workers === 0)
    troubles.push(lackOfWorkers(status, hasTopicWorker));
  if (status.usage >= nearlyFull) troubles.push(fullness(status));
  return troubles;
}

/** The trouble of a queue whose replicas have found their files damaged. */
export function damageOf({ replicas }: QueueStatus): Trouble<"damaged-file"> | undefined {
  const places = replicas.flatMap(({ address, damagedFiles = [] }) =>
    damagedFiles.map((path) => `${path} at ${address}`),
  );
  if (places.length === 0) return undefined;
  // All queues and stores of a deployment are in the same files, so they get the same words.
  return {
    cause: "damaged-file",
    text: `has had a damaged file (${places.join(", ")}), so jobs and writes that no other replica had may be lost, and jobs may be repeated, unless the event file-damaged has said that nothing is lost`,
    remedy:
      "check the disk, and restore any missing jobs and keys. Then move or delete what was set aside, which ends this report",
  };
}

/** The trouble of a queue that an upgrade holds back. @param reason - a sentence with the cause, and any with the remedy */
export function upgradeTroubleOf(reason: string): Trouble<"missing-copies"> {
  const [cause, ...steps] = reason.split(". ");
  const remedy = steps.join(". ") || "wait for the import, and read the replicas' logs if it does not end";
  return { cause: "missing-copies", text: `takes no calls, because ${cause}`, remedy };
}

/** The trouble of a queue with too few replicas, which any process can tell without a leader. */
export function shortageOf(queue: string, replicas: number, copies: number): Trouble | undefined {
  if (replicas >= copies) return undefined;
  const has = replicas === 0 ? "no replica" : `only ${replicas} of the ${copies} replicas that it needs`;
  // A directory remembers that it has had others, so removing its seeds and peers does not end the wait.
  const shrinking =
    replicas === 0 ? "" : `, and if there have been others, run ${commandFor(queue, "recover")} --copies 1`;
  const onOneMachine = `On one machine, use a dataDir without seeds or peers${shrinking}`;
  if (isStore(queue)) {
    const remedy = `start more machines with a dataDir. ${onOneMachine}`;
    return { cause: "missing-copies", text: `has ${has}, so its calls wait`, remedy };
  }
  return {
    cause: "missing-copies",
    text: `has ${has}, so no job is added or started`,
    remedy: `start more processes that open it with store: true, or more machines with a dataDir. ${onOneMachine}`,
  };
}

/**
 * The trouble of replicas that disagree about `copies`, which any process can tell without a leader. Only one value
 * applies, and a failover may change which. Draining replicas are ignored, because they are
 * about to leave.
 */
export function disagreementOf(replicas: readonly ReplicaMember[]): Trouble<"differing-copies"> | undefined {
  const wishOf = ({ replica }: ReplicaMember): number => replica.wantedCopies ?? replica.copies;
  const staying = replicas.filter((one) => !one.replica.isDraining);
  const values = [...new Set(staying.map(wishOf))].sort((one, other) => one - other);
  if (values.length < 2) return undefined;
  const examples = values.map((copies) => `${copies} at ${staying.find((one) => wishOf(one) === copies)!.address}`);
  return {
    cause: "differing-copies",
    text: `has replicas that disagree about copies (${examples.join(", ")}), so not all of them get what they ask for`,
    remedy: "open it with the same value of copies in every process that stores it, and restart those that differ",
  };
}

/**
 * A worker that is closing or paused does not count as a worker, but its running jobs show that the queue's name is
 * right. The trouble is still reported, because a job that never ends would otherwise hide the backlog forever.
 */
function lackOfWorkers({ counts }: QueueStatus, hasTopicWorker: () => boolean): Trouble {
  if (counts.running > 0) {
    return {
      cause: "no-worker",
      text: "has due jobs that wait while its last workers finish their running jobs",
      remedy: "that is normal during a shutdown; to avoid the wait, start a new worker before you stop the old one",
    };
  }
  const remedy = hasTopicWorker()
    ? "call queue.work() instead of peer.work(), which uses this name but gets only jobs from peer.dispatch()"
    : "start a process that calls queue.work() or has a Worker of BullMQ, and check that it opens the queue with this name";
  return { cause: "no-worker", text: "has due jobs, but no worker", remedy };
}

function unsynced({ name, copies, missingCopies }: QueueStatus): Trouble {
  return {
    cause: "missing-copies",
    text: `lacks ${missingCopies} of its ${copies} copies although enough replicas run, so ${isStore(name) ? "its calls wait" : "no job is added"}`,
    remedy: "unless a replica is still catching up, look for full disks and unreachable peers in the replicas' logs",
  };
}

/** The step that gives more space to the queues and stores that have no `maxBytes`. */
function moreSpace({ replicas }: QueueStatus): string {
  return replicas.some(({ hasFile }) => hasFile)
    ? "enlarge the disks of the data directories"
    : "raise --max-old-space-size and the memory limit on all replicas";
}

function fullness(status: QueueStatus): Trouble {
  const { name, counts, maxJobs, maxBytes, ownUsage } = status;
  const tenths = Math.floor(10 * status.usage);
  if (ownUsage < nearlyFull) {
    return {
      cause: "nearly-full",
      text: `shares its capacity with other queues, and together they ${tenths >= 10 ? "have filled it, so add rejects with busy" : `take at least ${10 * tenths}% of it`}`,
      remedy: `work off or remove the jobs of the largest (hearsay queue list), or ${moreSpace(status)}`,
      isShared: true,
    };
  }
  const limits = `(maxJobs is ${maxJobs}, and maxBytes is ${maxBytes})`;
  const failed =
    counts.failed === 0 ? "" : `retry or remove its failed jobs (hearsay queue failed ${shellWord(name)}), `;
  return {
    cause: "nearly-full",
    text: tenths >= 10 ? `is full ${limits}, so add rejects with busy` : `is at least ${10 * tenths}% full ${limits}`,
    remedy: `${failed}add workers, or raise the limits. If no option sets them, ${moreSpace(status)}`,
  };
}

function fullnessOfStore(status: QueueStatus): Trouble {
  const { usage, ownUsage, maxBytes } = status;
  const tenths = Math.floor(10 * usage);
  const state = tenths >= 10 ? "full, so writes reject with busy" : `at least ${10 * tenths}% full`;
  if (ownUsage < nearlyFull) {
    const remedy = `delete keys of the largest (hearsay keys list), or ${moreSpace(status)}`;
    return { cause: "nearly-full", text: `shares a budget with other stores that is ${state}`, remedy, isShared: true };
  }
  return {
    cause: "nearly-full",
    text: `is ${state} (maxBytes is ${maxBytes})`,
    remedy: `delete keys, write them with ttlMs, or raise maxBytes. If no option sets it, ${moreSpace(status)}`,
  };
}
