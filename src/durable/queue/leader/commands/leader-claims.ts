/**
 * The leader's side of workers that ask for each job, and then say where it goes, as BullMQ's do.
 *
 * A claim is an attempt like an assigned one, so failover, drains and crashes treat both alike. It also has a token,
 * which fences a late result, and a lease, which frees a job that a running process has abandoned.
 */

import { lruSet } from "../../../../protocol/core/collections/lru.ts";
import { noFootprint } from "../../model/footprint.ts";
import { priorityOf, type StoredJob } from "../../model/job-index.ts";
import { stateOf } from "../../model/job-life-cycle.ts";
import {
  type AttributeRecord,
  errorCharactersMax,
  idOf,
  keyOf,
  type StateExtension,
  type StateRecord,
  scheduleOf,
} from "../../model/records.ts";
import {
  adopted,
  completed,
  done,
  extensionOf,
  isClaimed,
  keptDelayed,
  next,
  started,
  versionOf,
  workerOf,
} from "../../model/transitions.ts";
import { truncate } from "../../model/truncate.ts";
import { viewRecordsOf, whyViewTooLarge } from "../../model/views.ts";
import { itemBytes } from "../../protocol/batch.ts";
import type { ArgsOf, CommandContext, Destination, Handlers, Refusal, ResultOf } from "../../protocol/commands.ts";
import type { Capacity } from "../capacity.ts";
import type { JobWriter } from "../job-writer.ts";
import { failureDeletions } from "../last-failure.ts";
import type { Limits } from "../limits.ts";
import type { Retainer } from "../retention.ts";
import type { Scheduler } from "../scheduler.ts";
import { countInHistory } from "./finish-counts.ts";
import { nameBytes } from "./selections.ts";

const refusedTokensMax = 10_000;

/** Answers `claim`, `finish`, `renew` and `reclaim`. */
export class LeaderClaims {
  readonly handlers: Handlers<"claim" | "finish" | "renew" | "reclaim"> = {
    claim: (args, context) => this.#claim(args, context),
    finish: (args, context) => {
      const result = this.#finish(args, context);
      if (result.refusal === undefined) return result;
      // The voters that know of this claim may be absent. A worker drops a refused result, so the job would run again
      // when they return. The command is deferred instead.
      if (this.#lacksMajority() && this.#hasMissed(args)) return { refusal: "deferred" };
      lruSet(this.#refusedTokens, args.token, true, refusedTokensMax);
      return result;
    },
    renew: (args, context) => this.#renew(args, context),
    reclaim: () => this.#reclaim(),
  };
  /**
   * The tokens of refused results. A worker whose result is refused tries to fail the job next, with the same token. So
   * a claim that was sent together with the refused result is given no job. Otherwise it could get the same job again,
   * which would make the token valid for failing it.
   */
  readonly #refusedTokens = new Map<string | undefined, true>();
  readonly #writer: JobWriter;
  readonly #scheduler: Scheduler;
  readonly #limits: Limits;
  readonly #retainer: Retainer;
  readonly #capacity: Capacity;
  readonly #lacksMajority: () => boolean;

  /** @param lacksMajority - whether the leader waits for voters that may know more than it does */
  constructor(
    writer: JobWriter,
    scheduler: Scheduler,
    limits: Limits,
    retainer: Retainer,
    capacity: Capacity,
    lacksMajority: () => boolean,
  ) {
    this.#lacksMajority = lacksMajority;
    this.#capacity = capacity;
    this.#writer = writer;
    this.#scheduler = scheduler;
    this.#limits = limits;
    this.#retainer = retainer;
  }

  /** Whether a job runs, and its worker has not abandoned it. The scheduler judges workers that are not attached. */
  isLeased(job: StoredJob): boolean {
    const worker = workerOf(job);
    if (worker === undefined) return false;
    const link = this.#scheduler.links.get(worker);
    const id = idOf(job.record);
    if (!isClaimed(job) || !link?.attempts.has(id)) return true;
    const { now } = this.#writer.term.copy;
    // Renewals are not replicated, so a lease begins anew with each session.
    if (link.leaseEndOf(id) === undefined) link.renew(id, now + extensionOf(job).leaseMs);
    return link.leaseEndOf(id)! > now;
  }

  #claim({ session, terms, only, added }: ArgsOf<"claim">, { member, freeBytes }: CommandContext): ResultOf<"claim"> {
    const { copy, group } = this.#writer.term;
    const { now } = copy;
    const link = this.#scheduler.links.get(member);
    if (!link?.isReconciled || link.session !== session) return { refusal: "unattached" };
    if (only === undefined && (!link.claims || link.member.worker !== "active")) return { refusal: "unattached" };
    const { token, claimer, leaseMs, at, rateLimit, maxCrashes } = terms;
    if (this.#refusedTokens.delete(token) && terms.followsFinish) return { value: {} };
    this.#writer.ask(now);
    const limitedMs = this.#limits.waitMs(now, rateLimit);
    if (limitedMs > 0) return { value: { limitedMs } };
    const awaited = only && (only.length === 0 && link.awaited !== undefined ? link.awaited : { names: only, added });
    const job = this.#scheduler.nextFor(link, now, awaited);
    if (job === undefined) {
      link.awaitJob();
      return {};
    }
    if (freeBytes < Number.POSITIVE_INFINITY && itemBytes(undefined, viewRecordsOf(job, group.jobMaxBytes)) > freeBytes)
      return { refusal: "deferred" };
    const { claims, isStalled } = extensionOf(job);
    const isOverCrashLimit = isStalled && job.state!.crashes > maxCrashes && !this.#isScheduled(job);
    if (!isOverCrashLimit) this.#limits.countStart(now, rateLimit);
    // A file of release 0.6 may have a delay in the state. It is reset, so that the job does not count as
    // delayed if it is handed back.
    const claim = { token, claimer, leaseMs, claimedAt: at, claims: claims + 1, delayMs: 0 };
    this.#writer.start(job, started(job, member, claim));
    link.grant(job, now + leaseMs);
    return {
      value: isOverCrashLimit ? { isOverCrashLimit } : undefined,
      records: viewRecordsOf(job, group.jobMaxBytes),
    };
  }

  /** Whether a job is the run of a schedule that still exists. BullMQ never fails such a run for having stalled. */
  #isScheduled({ record }: StoredJob): boolean {
    const name = scheduleOf(record);
    return name !== undefined && Boolean(this.#writer.term.copy.store.entries.record("schedule", name)?.value);
  }

  #finish(
    { job: name, token, claim, destination }: ArgsOf<"finish">,
    { member, records, isResent }: CommandContext,
  ): ResultOf<"finish"> {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    const job = claim === undefined ? store.find(name) : store.get(keyOf(name));
    let attributes = records as readonly AttributeRecord[];
    const reason = job && attributes.length > 0 ? whyViewTooLarge(job, attributes, term.group.jobMaxBytes) : undefined;
    if (reason !== undefined && destination.to === "completed") return { refusal: "too-large", reason };
    if (claim !== undefined) this.#scheduler.links.get(member)?.release(name, claim.version);
    if (job === undefined) {
      // The job may be stored at a replica that this leader has not merged yet, and must not run again when that
      // replica returns. A completion record prevents that, but also deletes the job, so it is written only if the job
      // is not to be retained.
      const isDeleted = claim !== undefined && destination.to === "completed" && destination.keep.count === 0;
      const isNews = isDeleted && !store.knows(keyOf(name)) && term.write(done(keyOf(name), now));
      return isNews ? {} : { refusal: "missing" };
    }
    const { endedVersion, isStalled } = extensionOf(job);
    // When a leader is superseded, a merge can keep an attempt's outcome but drop the stored result of its `finish`. So
    // a resend succeeds if its attempt is the last one that has ended. If a later attempt has ended, this one was
    // fenced.
    if (isResent && claim?.version === endedVersion && !isStalled) return {};
    // A worker that was declared dead gets its job back if the job is still waiting. If it resends a success, it even
    // takes the job from the next worker: an earlier leader may have applied that success, and a merge would keep it
    // unless a later attempt has ended.
    const rival = isResent && destination.to === "completed" ? workerOf(job) : undefined;
    const isOpen = stateOf(job) === "waiting" || (rival !== undefined && whyFenced(job, token, member) !== undefined);
    if (claim !== undefined && claim.version > endedVersion && isOpen) {
      this.#scheduler.links.get(rival ?? "")?.revoke(job.record);
      this.#writer.change(adopted(job, member, claim));
    }
    const refusal = whyFenced(job, token, member);
    if (refusal !== undefined) return { refusal };
    this.#scheduler.links.get(workerOf(job)!)?.revoke(job.record);
    const data = attributes.find(({ name }) => name === "result" || name === "error")?.value ?? "";
    // A failure must always be recorded, even if its error and stack trace don't fit together with the payload, or into
    // a queue whose jobs are all failing. A failed job's state still has the beginning of its error. The error of an
    // earlier attempt is deleted, because it would pass for this one's.
    const isFailure = destination.to !== "completed" && attributes.length > 0;
    if (isFailure && (reason !== undefined || !this.#capacity.hasReserve(noFootprint())))
      attributes = failureDeletions(job);
    if (destination.to === "waiting" || destination.keep.count !== 0)
      for (const attribute of attributes) this.#writer.annotate(job, attribute.name, attribute.value);
    this.#move(job, destination, data, now);
    return {};
  }

  /** Whether this leader's copy is too old to know of the claim that a `finish` ends. */
  #hasMissed({ job: id, claim }: ArgsOf<"finish">): boolean {
    if (claim === undefined) return false;
    const { store } = this.#writer.term.copy;
    const job = store.get(keyOf(id));
    return job === undefined ? !store.knows(keyOf(id)) : versionOf(job) < claim.version;
  }

  #move(job: StoredJob, destination: Destination, data: string, now: number): void {
    const writer = this.#writer;
    const { attempts } = job.state!;
    const endedVersion = versionOf(job);
    if (destination.to === "waiting") {
      const { delayMs, isFirst, usesAttempt, staysDelayed } = destination;
      const change = { at: now + delayMs, attempts: usesAttempt ? attempts : attempts - 1 };
      // A retry asks to go first because of BullMQ's `lifo`, which applies only to jobs without a priority.
      const placement = isFirst && !(usesAttempt && priorityOf(job) > 0) ? "first" : "last";
      // As on Redis, a job that is retried at once goes behind the jobs that have become due while it ran.
      if (usesAttempt && delayMs === 0 && !staysDelayed) writer.ask(now);
      const extended = { token: "", isStalled: false, endedVersion, delayMs, placement } as const;
      const state = next(job, usesAttempt ? "backOff" : "handBack", change, extended);
      writer.requeue(job, staysDelayed ? keptDelayed(state) : state, now);
      if (usesAttempt) writer.term.totals.retried++;
      return;
    }
    const { to: type, at, keep, historyMinutes } = destination;
    const ended: Partial<StateExtension> = {
      token: "",
      isStalled: false,
      endedVersion,
      finishedAt: at,
      dedupeRole: "none",
    };
    const { outcomes } = this.#scheduler;
    const retained = (): StateRecord =>
      type === "completed"
        ? completed(job, now, ended)
        : next(job, "fail", { at: now, detail: outcomes.storable(truncate(data, errorCharactersMax)) }, ended);
    const isExhausted = attempts >= (destination.attempts ?? Number.POSITIVE_INFINITY);
    writer.finish(
      job,
      { type, state: keep.count === 0 ? undefined : retained(), data, attempts: isExhausted ? attempts : undefined },
      now,
    );
    if (keep.count !== 0) this.#retainer.trim(type, keep, at, finishedAtOf, keep.expiredMax);
    this.#capacity.evictForFinished(job);
    if (historyMinutes !== undefined) countInHistory(writer, type, at, historyMinutes);
  }

  #renew({ job: name, token, leaseMs }: ArgsOf<"renew">, { member }: CommandContext): ResultOf<"renew"> {
    const { store, now } = this.#writer.term.copy;
    const job = store.find(name);
    if (job === undefined) return { refusal: "missing" };
    const refusal = whyFenced(job, token, member);
    if (refusal !== undefined) return { refusal };
    this.#scheduler.links.get(workerOf(job)!)?.renew(idOf(job.record), now + leaseMs);
    return {};
  }

  #reclaim(): ResultOf<"reclaim"> {
    const { copy, group } = this.#writer.term;
    // Each stalled job goes to the front of the queue, so the oldest must be handled last.
    for (const job of [...copy.store.index.running].reverse()) {
      if (this.isLeased(job)) continue;
      this.#scheduler.links.get(workerOf(job)!)!.revoke(job.record);
      this.#scheduler.outcomes.stall(job, { endedVersion: versionOf(job) });
    }
    let bytes = 0;
    return {
      value: this.#scheduler.outcomes.takeStalled().filter((name) => {
        bytes += nameBytes(name);
        return bytes <= group.pageBytes;
      }),
    };
  }
}

/** When a job finished by its worker's clock, which is the one that BullMQ's applications see. */
function finishedAtOf(job: StoredJob): number {
  const { finishedAt } = extensionOf(job);
  return finishedAt < 0 ? job.state!.at : finishedAt;
}

/** Why a `finish` or a renewal with this token is refused. Undefined if the sender holds the job's claim. */
function whyFenced(job: StoredJob, token: string | undefined, member: string): Refusal | undefined {
  const worker = workerOf(job);
  if (worker === undefined) return token === undefined ? "wrong-state" : "unclaimed";
  const stored = extensionOf(job).token;
  // A leader that has adopted an attempt knows its worker, but not its token.
  return token === undefined || (stored === "" ? worker === member : stored === token) ? undefined : "claimed";
}
