/**
 * Moves jobs in batches. Two backends share no transaction, so a job is removed only after the target has confirmed its
 * copy.
 */
import type { JobJson } from "bullmq";
import { copyOf, placeOf, withDeduplication } from "./copies.ts";
import type { Deduplication, Verdict } from "./deduplication.ts";
import type { MoveLock } from "./lock.ts";
import { copyNotes, hasNotes } from "./notes.ts";
import { saveBatch } from "./open-batch.ts";
import type { Receipts } from "./receipts.ts";
import { allEnded, isFull, isRefusal, type Side } from "./side.ts";
import type { Copy, Follower } from "./storage/storage.ts";
import type { Skip } from "./types.ts";

/**
 * What has become of a job or scheduler. It is `gone` if it has left the source without a copy, or is no longer in the
 * state in which it was listed.
 */
export type Outcome = "moved" | "gone" | Locked | Full | Skip;

/** A worker has the job, or the scheduler's run. That needs no attention, so it does not count as skipped. */
interface Locked {
  /** When the lock expires, unless its worker renews it. */
  readonly lockedMs: number;
}

/** The target has no space for it now. */
export interface Full {
  readonly whyFull: string;
}

/** What the steps of a move share while it has the lock. */
export interface Route {
  readonly source: Side;
  readonly target: Side;
  readonly lock: MoveLock;
  readonly receipts: Receipts;
  readonly deduplication: Deduplication;
  readonly maxStalledCount: number;
}

/** A job that can leave the source. */
interface Transfer {
  readonly job: JobJson;
  readonly copy: Copy;
  /** Whether an interrupted move has stored the copy. */
  readonly isStored: boolean;
  /** Whether it has a progress or a log. */
  readonly hasNotes: boolean;
  readonly verdict: Verdict | undefined;
  /** The copy of the job that waits for this one. */
  readonly follower: Copy | undefined;
  /** The ID of the target's job whose duplicate this one is. */
  lostTo: string | undefined;
  outcome?: Outcome;
}

const started: Skip = { code: "started", message: "a worker has started it during the move, so it is in both queues" };

/** Why an active job stays. Undefined if it has stalled. */
export async function whyActive({ backend, storage }: Side, job: JobJson): Promise<Locked | "gone" | undefined> {
  const lockedMs = await storage.lockLeftMs(job);
  if (lockedMs > 0) return { lockedMs };
  // A job that has just ended has no lock either. The source is paused, so it can't have started again.
  return (await backend.getState(job.id)) === "active" ? undefined : "gone";
}

/**
 * Moves jobs of one state in their order.
 *
 * @param endsSchedulers - whether a scheduler's next run moves too, which removes that scheduler from the source
 * @returns the outcome of each
 */
export async function moveJobs(
  route: Route,
  jobs: readonly JobJson[],
  state: string,
  endsSchedulers = false,
): Promise<Outcome[]> {
  const prepared = await Promise.all(jobs.map((job) => prepare(route, job, state, endsSchedulers)));
  const transfers = prepared.filter(isTransfer);
  if (transfers.length > 0) await route.lock.check();
  await allEnded(
    transfers.map(async (one) => {
      const dueAt = one.verdict?.dueAt;
      // The duplicate that has set this time is about to be removed, so a repeated move must find it in the source.
      if (dueAt !== undefined && state === "delayed") await route.source.postpone(one.job, dueAt);
      if (one.verdict) one.lostTo ??= await route.deduplication.evict(one.verdict);
    }),
  );
  // A copy gets its deferred failure, progress and log in a second step, before which it must not start.
  const mustPause = transfers.some(({ copy, hasNotes }) => copy.deferredFailure || hasNotes);
  await (mustPause ? route.target.whilePaused(() => transfer(route, transfers, false)) : transfer(route, transfers));
  return prepared.map((one) => (isTransfer(one) ? one.outcome! : one));
}

function isTransfer(prepared: Transfer | Outcome): prepared is Transfer {
  return typeof prepared === "object" && "job" in prepared;
}

/** Reads what a job's move needs, and changes nothing. */
async function prepare(route: Route, job: JobJson, state: string, endsScheduler: boolean): Promise<Transfer | Outcome> {
  const { source, target, deduplication } = route;
  const whyStays = state === "active" ? await whyActive(source, job) : undefined;
  if (whyStays !== undefined) return whyStays;
  if (await isInFlow(source, job)) return { code: "flow", message: "it is part of a flow" };
  if (!endsScheduler && (await source.isNextRun(job)))
    return { code: "scheduler", message: "its job scheduler has not been moved" };
  const place = await placeOf(job, source, target);
  if ("code" in place) return place;
  const dueAt = state === "delayed" ? await source.storage.dueTimeOf(job) : undefined;
  // A removed job has no due time either, and its copy would start at once.
  if (state === "delayed" && dueAt === undefined && !(await source.read(job.id))) return "gone";
  const { id, isStored } = place;
  const verdict = isStored ? undefined : await deduplication.judge(job, state, id);
  const follower = verdict ? verdict.follower : await deduplication.followerOf(job);
  const plain = await withStalls(route, copyOf(job, id, verdict?.dueAt ?? dueAt), job, state);
  const placed = target.storage.storesMovedFields ? withoutLifo(plain) : plain;
  // An interrupted move may have given its copy the ID, and not yet the job's own options.
  const held = isStored && job.opts.deduplication ? (await target.read(id))?.opts.deduplication : undefined;
  const copy = withDeduplication(placed, job, verdict?.takes ?? held);
  return {
    job,
    copy,
    isStored,
    hasNotes: await hasNotes(source, job),
    verdict,
    follower: follower && followerCopyOf(follower, job, id),
    lostTo: verdict?.lostTo,
  };
}

/**
 * Whether a job has a parent or children. Finished children count too: their parent looks like any waiting job, but its
 * processor needs their results.
 */
async function isInFlow({ backend }: Side, { id, parentKey }: JobJson): Promise<boolean> {
  if (parentKey) return true;
  return (await backend.getDependencyCounts(id, ["processed", "unprocessed", "ignored", "failed"])).some(
    (count) => count > 0,
  );
}

/** Counts the stall of a job, so that the target fails it if one queue would have. BullMQ spares a scheduler's runs. */
async function withStalls(route: Route, copy: Copy, job: JobJson, state: string): Promise<Copy> {
  const { source, target, maxStalledCount } = route;
  if (state !== "active" && !(await source.storage.hasJustStalled(job))) return copy;
  const stalls = (job.stalledCounter ?? 0) + Number(state === "active");
  const isOverLimit = Boolean(job.deferredFailure) || (stalls > maxStalledCount && !job.repeatJobKey);
  const fails = isOverLimit && !target.storage.judgesStalls;
  return { ...copy, moved: { stalls }, ...(fails && { deferredFailure: "job stalled more than allowable limit" }) };
}

/** A job with `lifo` can wait behind others, as after a delay or a later such job. It must keep that place. */
function withoutLifo(copy: Copy): Copy {
  const { lifo, ...opts } = copy.opts;
  return lifo ? { ...copy, opts, moved: { ...copy.moved, lifo } } : copy;
}

/** No backend holds a job back for one that is not active, so a follower becomes an ordinary job behind its holder. */
function followerCopyOf(follower: Follower, { timestamp }: JobJson, holderId: string): Copy {
  const { delay } = follower.opts;
  const id = /^\d+$/.test(follower.id) ? `after-${holderId}` : follower.id;
  return copyOf({ ...follower, timestamp } as JobJson, id, delay ? Date.now() + delay : undefined);
}

/** Adds the copies, removes the originals, and sets each outcome. A refused batch is halved to find the cause. */
async function transfer(route: Route, transfers: readonly Transfer[], hasReceipt = true): Promise<void> {
  const { source, target, receipts, deduplication } = route;
  const added = transfers.filter(({ isStored, lostTo }) => !isStored && lostTo === undefined);
  const followers = transfers.flatMap(({ follower }) => follower ?? []);
  const copies = [...added.map(({ copy }) => copy), ...followers];
  const receipt = hasReceipt && copies.length > 0 ? receipts.of(transfers) : undefined;
  try {
    if (copies.length > 0) await saveBatch(source, transfers);
    const entries = [...copies, ...(receipt ? [receipt] : [])].map((job) => ({ job, jobId: job.id }));
    const ids = entries.length === 0 ? [] : await target.backend.addJobs(entries);
    // The target answers with the holder's ID both for a duplicate and for a job that waits for that holder.
    for (const [index, one] of added.entries())
      if (ids[index] !== one.copy.id && !one.verdict?.takes?.keepLastIfActive) one.lostTo = String(ids[index]);
  } catch (error) {
    // The receipt counts towards Hearsay's capacity, and must not keep out the jobs that fit.
    if (receipt && isFull(error)) return transfer(route, transfers, false);
    // Redis goes on after it has refused one job of a bulk, so the receipt may list a job that it lacks.
    if (receipt && (isRefusal(error) || isRedisReply(error))) await receipts.remove();
    if (!isRefusal(error) && !isFull(error)) throw error;
    const half = transfers.length >> 1;
    const [first, second] = [transfers.slice(0, half), transfers.slice(half)];
    if (half > 0) await transfer(route, first, hasReceipt);
    // A full target gets only the first half, so that no job overtakes another.
    if (half > 0 && !isFull(error)) await transfer(route, second, hasReceipt);
    else for (const one of second) await refuse(route, one, error);
    return;
  }
  await allEnded(
    transfers.map(async (one) => {
      const { job, copy, verdict, lostTo } = one;
      if (lostTo === undefined && copy.moved) await target.storage.completeCopy(copy);
      if (lostTo === undefined && one.hasNotes && !(await addNotes(route, one))) return;
      one.outcome = !(await source.remove(job)) ? started : lostTo === undefined ? "moved" : "gone";
      if (verdict === undefined) return;
      deduplication.confirm(verdict, lostTo ?? copy.id);
      if (lostTo !== undefined) deduplication.record(verdict.id, "source", job.id, lostTo);
    }),
  );
  if (receipt) await receipts.remove();
}

/** @returns false if the target has refused the job's progress or log. The job then stays in the source, without a copy */
async function addNotes(route: Route, one: Transfer): Promise<boolean> {
  const { source, target } = route;
  try {
    await copyNotes(source, one.job, target, one.copy.id);
    return true;
  } catch (error) {
    if (!isRefusal(error) && !isFull(error)) throw error;
    for (const copy of [one.follower, one.copy]) if (copy !== undefined) await target.backend.remove(copy.id, false);
    await refuse(route, one, error);
    return false;
  }
}

/** Why something stays for which the target has thrown this error. */
export function refusalOf(error: Error): Full | Skip {
  const { message } = error;
  return isFull(error) ? { whyFull: message } : { code: "refused", message };
}

async function refuse({ deduplication }: Route, one: Transfer, error: Error): Promise<void> {
  one.outcome = refusalOf(error);
  if (one.verdict) await deduplication.restore(one.verdict);
}

/** Redis begins its errors with a word in capitals, such as `OOM`. Clients pass that on as the message. */
function isRedisReply(error: unknown): boolean {
  return /^[A-Z]{3,} /.test(String(Object(error).message));
}
