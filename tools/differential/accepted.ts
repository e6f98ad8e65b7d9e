/**
 * The differences from Redis that we accept, each with its reason. An entry applies only where its difference is
 * certain to appear, so that it excuses nothing else. `--expose` turns one off. The guide to BullMQ names those that an
 * application would notice.
 */

import type { JobSchedulerJson } from "bullmq";
import type { QueueEvent } from "./calls/event-log.ts";
import { isNextRun, type Situation } from "./calls/situation.ts";
import { hourMs } from "./clock.ts";
import { type JobView, type Snapshot, states } from "./side.ts";

/** What an application has seen of one call, normalized. */
export interface Seen {
  readonly queue: Snapshot;
  readonly result: unknown;
  events: QueueEvent[];
}

/** A call that both sides have made. */
export interface Outcome {
  readonly redis: Seen;
  readonly hearsay: Seen;
  /** The situations of the calls since the queue was last obliterated, ending with this one. */
  readonly history: readonly Situation[];
  readonly wasObliterated: boolean;
  /** The normalized form of one of Redis's IDs. */
  knownAs(id: string): string | undefined;
}

/** A difference that changes the queue is avoided with `skips`. One that is only displayed is removed with `masks`. */
export interface Accepted {
  readonly reason: string;
  /** Whether to leave the call out. @param earlier - the calls before it, as in {@link Outcome.history} */
  skips?(situation: Situation, earlier: readonly Situation[]): boolean;
  /**
   * Whether to leave out a call that the target would get before a move. The situation is that of one queue.
   *
   * @param untilMoveMs - how much time will pass before the move, at least
   */
  skipsOnTarget?(situation: Situation, earlier: readonly Situation[], untilMoveMs: number): boolean;
  /** Whether to stop comparing who holds the deduplication ID of an `add` that the target gets before a move. */
  ignoresHolder?(situation: Situation): boolean;
  /** Whether to give a scheduler of the twin the offset of its phase. @param upsert - if the target has just got one */
  correctsOffset?(scheduler: JobSchedulerJson, upsert?: Situation): boolean;
  /** Whether a worker must come on time for a delayed job, given the twin at the end of the last move. */
  needsWorkerOnTime?(job: JobView, queue: Snapshot, now: number): boolean;
  /** Changes what the sides have seen, so that they agree. */
  masks?(outcome: Outcome): void;
}

const hasPriority = ({ priority = 0 }: JobView): boolean => priority > 0;
const isCronRun = ({ opts }: JobView): boolean => opts.repeat?.pattern !== undefined;
const dueJobs = ({ waiting, prioritized }: Snapshot): JobView[] => [...waiting, ...prioritized];
const unfinishedJobs = (queue: Snapshot): JobView[] => [...dueJobs(queue), ...queue.delayed, ...queue.active];
const nextRunOf = (queue: Snapshot, key: string): JobView | undefined =>
  [...dueJobs(queue), ...queue.delayed].find((job) => job.repeatJobKey === key && isNextRun(queue, job));
const changesOfJobs = ["promote", "changeDelay", "changePriority", "updateData"];
const followersIn = (history: readonly Situation[]): string[] =>
  history.flatMap(({ followers }) => followers.map(({ id }) => id));

/** Each job that Redis has shown, with the job at the same place on Hearsay. */
function pairsOf({ redis, hearsay }: Outcome): [JobView, JobView][] {
  const listsOf = ({ queue, result }: Seen) => [...states.map((state) => queue[state]), [result].flat() as JobView[]];
  const others = listsOf(hearsay);
  return listsOf(redis).flatMap((jobs, list) =>
    jobs.flatMap((job, index): [JobView, JobView][] => {
      const other = others[list]![index];
      return job?.opts && other?.id === job.id ? [[job, other]] : [];
    }),
  );
}

/** Hearsay's behavior is intended, and an application may notice it. */
const intended = {
  keptPriority: {
    reason:
      "A job keeps its priority in retryJobs, promoteJobs and a stall. Redis lets it overtake all prioritized jobs.",
    skips: ({ call: [name, args], job, queue }) =>
      (name === "retryJobs" && queue[args.state].some(hasPriority)) ||
      (name === "promoteJobs" && queue.delayed.some(hasPriority)) ||
      (name === "stall" && args.job[0] === "active" && hasPriority(job!)),
  },
  keptRun: {
    reason: "An upsert with an unchanged pattern keeps an overdue run. Redis drops it, so that a restart skips a run.",
    skips: ({ call: [name, args], queue, now }) =>
      name === "upsertScheduler" &&
      [...dueJobs(queue), ...queue.delayed].some((job) => {
        const { pattern, tz } = job.opts.repeat ?? {};
        const isSame = job.repeatJobKey === args.id && pattern === args.repeat.pattern && tz === args.repeat.tz;
        return isSame && isCronRun(job) && isNextRun(queue, job) && job.opts.prevMillis! <= now;
      }),
  },
  promotedRun: {
    reason:
      "An upsert does not plan the time of a pattern again whose run has started early. Redis repeats it, or throws.",
    skips: ({ call: [name, args], queue, now }, earlier) =>
      name === "upsertScheduler" &&
      args.repeat.pattern !== undefined &&
      earlier
        .flatMap((one) => [...dueJobs(one.queue), ...one.queue.delayed])
        .some(
          (job) =>
            job.repeatJobKey === args.id && isCronRun(job) && job.opts.prevMillis! > now && hasStarted(job, queue),
        ),
  },
  changedRateLimit: {
    reason:
      "A new duration of the global rate limit, or its removal, applies to the open window. Redis lets it run out.",
    skips: ({ call: [name, args], queue: { meta, window } }) =>
      name === "globalRateLimit" &&
      window.leftMs > 0 &&
      (args.max === 0 ? meta.duration !== undefined : meta.duration !== args.hours * hourMs),
  },
  limitedClean: {
    reason: "With a limit, clean removes that many unfinished jobs. Redis looks at that many, and may remove fewer.",
    skips({ call: [name, args], queue, now }) {
      if (name !== "clean" || args.limit === 0) return false;
      const { state, limit, hours } = args;
      if (state !== "wait" && state !== "delayed" && state !== "prioritized") return false;
      const isRemovable = (job: JobView): boolean =>
        !isNextRun(queue, job) &&
        ((state === "prioritized" ? undefined : job.processedOn) ?? job.timestamp) <= now - hours * hourMs;
      const jobs = queue[state === "wait" ? "waiting" : state];
      return !jobs.slice(0, limit).every(isRemovable) && jobs.slice(limit).some(isRemovable);
    },
  },
  followerTimestamp: {
    reason:
      "A follower of keepLastIfActive has the timestamp of its add. On Redis it has that of the active job's end.",
    skips: ({ call: [name, args], queue }, earlier) =>
      name === "clean" &&
      args.hours > 0 &&
      (args.state === "wait" || args.state === "delayed" || args.state === "prioritized") &&
      queue[args.state === "wait" ? "waiting" : args.state].some(({ id }) => followersIn(earlier).includes(id)),
    masks(outcome) {
      const ids = followersIn(outcome.history).map(outcome.knownAs);
      for (const [redis, hearsay] of pairsOf(outcome))
        if (ids.includes(redis.id) && hearsay.timestamp < redis.timestamp) hearsay.timestamp = redis.timestamp;
    },
  },
} satisfies Record<string, Accepted>;

/** A run's job may have been deleted, but a scheduler advances only when a run starts. */
function hasStarted(run: JobView, queue: Snapshot): boolean {
  return (
    states.some((state) => queue[state].some(({ id, attemptsStarted }) => id === run.id && attemptsStarted > 0)) ||
    queue.schedulers.some(({ key, next = 0 }) => key === run.repeatJobKey && next > run.opts.prevMillis!)
  );
}

/** Side effects of Redis's scripts that BullMQ does not document, and that change no job's outcome. */
const incidental = {
  extraDrained: {
    reason:
      "BullMQ documents drained also while jobs are delayed. Redis omits it if a worker's fetch finds those, or a limit.",
    masks({ redis, hearsay, history }) {
      const { delayed, window, meta } = redis.queue;
      const isHeldBack = delayed.length > 0 || window.leftMs > 0 || meta.concurrency === 0;
      const isExtra = hearsay.events.length === redis.events.length + 1 && hearsay.events.at(-1)!.type === "drained";
      if (history.at(-1)!.call[0] === "work" && isHeldBack && isExtra) hearsay.events.pop();
    },
  },
  delayOfPromoted: {
    reason: "After promoteJobs, a job's delay is 0, as after promote. Redis keeps showing the old one.",
    masks(outcome) {
      const promoted = outcome.history.flatMap(({ call, queue }) => (call[0] === "promoteJobs" ? queue.delayed : []));
      const ids = promoted.map(({ id }) => outcome.knownAs(id));
      for (const [redis, hearsay] of pairsOf(outcome))
        if (ids.includes(redis.id) && hearsay.delay === 0 && !outcome.redis.queue.delayed.includes(redis))
          redis.delay = 0;
    },
  },
  deferredFailure: {
    reason: "Only the worker that fetches a job sees that it has stalled too often, by its own maxStalledCount.",
    masks({ redis: { queue } }) {
      for (const job of states.flatMap((state) => queue[state])) if (job.stalledCounter > 1) delete job.deferredFailure;
    },
  },
  ignoredFailure: {
    reason:
      "A job that stalled too often runs again if code that fetches by hand requeues it. On Redis it stays doomed.",
    skips({ call: [name, args], job, queue }) {
      if (name === "retryJobs") return queue[args.state].some(({ deferredFailure }) => deferredFailure);
      const isRetried = name === "fail" && !args.isFinal && job!.attemptsMade + 1 < (job!.opts.attempts ?? 0);
      const isRequeued = isRetried || name === "moveToDelayed" || name === "moveToWait" || name === "retry";
      return isRequeued && job!.deferredFailure !== undefined;
    },
  },
  maxLenEvents: {
    reason: "obliterate deletes the field maxLenEvents, which has no effect on Hearsay. Redis's scripts set it again.",
    masks({ redis, wasObliterated }) {
      if (wasObliterated) delete redis.queue.meta.maxLenEvents;
    },
  },
  refusedRetry: {
    reason: "A retry of a job that is not active changes nothing. Redis refuses it too, but first promotes due jobs.",
    skips: ({ call: [name, args], job, queue }) =>
      name === "fail" &&
      args.job[0] !== "active" &&
      !args.isFinal &&
      job!.attemptsMade + 1 < (job!.opts.attempts ?? 0) &&
      queue.overdue > 0,
  },
  followerWithoutId: {
    reason:
      "Once its deduplication ID is removed, a follower also waits for a new holder, and outlives a removed job. Not so on Redis.",
    skips: ({ call: [name, args], queue, followers }) =>
      followers.some(({ dedupeId }) => {
        if (queue.holders[dedupeId] !== null) return false;
        const jobs = name === "add" ? [args] : name === "addBulk" ? args.jobs : [];
        const isRemoval = name === "remove" || name === "clean" || name === "drain";
        const isActive = queue.active.some(({ deduplicationId }) => deduplicationId === dedupeId);
        return jobs.some(({ opts }) => opts.deduplication?.id === dedupeId) || (isRemoval && !isActive);
      }),
  },
  orderOfFirsts: {
    reason:
      "Of the prioritized jobs that were put first, the latest starts first. Redis sorts them by the text of their IDs.",
    skips({ call: [name, args], job, putFirst }) {
      const isPutFirst =
        (name === "changePriority" && args.to.lifo && (args.job[0] === "waiting" || args.job[0] === "prioritized")) ||
        (name === "moveToWait" && args.job[0] === "active");
      const priority = name === "changePriority" ? args.to.priority : job?.priority;
      return isPutFirst && putFirst.some((other) => other.priority === priority && other.id < job!.id);
    },
  },
} satisfies Record<string, Accepted>;

/** Faults of BullMQ 6.9 on Redis, which we don't copy. */
const faults = {
  upsertWhilePaused: {
    reason: "On Redis, an upsert in a paused queue leaves the waiting run, and plans another.",
    skips: ({ call: [name, args], queue }) =>
      name === "upsertScheduler" &&
      queue.meta.paused === true &&
      queue.waiting.some((job) => job.repeatJobKey === args.id && isNextRun(queue, job)),
  },
  earlyFollower: {
    reason:
      "Redis releases a follower when any job with its deduplication ID ends, even while the job that it follows runs.",
    skips({ call: [name, args], queue }) {
      const jobs = name === "add" ? [args] : name === "addBulk" ? args.jobs : [];
      return jobs.some(({ opts: { deduplication } }) => {
        const same = unfinishedJobs(queue).filter(({ deduplicationId }) => deduplicationId === deduplication?.id);
        const isParked = queue.active.some(({ id }) => id === queue.holders[deduplication?.id ?? ""]);
        return deduplication?.keepLastIfActive && isParked && same.length > 1;
      });
    },
  },
  followerWithOwnId: {
    reason:
      "Redis does not reserve a follower's jobId. If another job takes it meanwhile, one job ends up in two states.",
    skips({ call: [name, args], followers }) {
      const jobs = name === "add" ? [args] : name === "addBulk" ? args.jobs : [];
      return jobs.some(({ opts: { jobId, deduplication } }, index) => {
        const isFollower = ({ opts }: (typeof jobs)[number]) =>
          opts.jobId === jobId && opts.deduplication?.keepLastIfActive;
        const isTaken = followers.some(({ id, dedupeId }) => id === jobId && dedupeId !== deduplication?.id);
        return jobId !== undefined && (isTaken || jobs.slice(0, index).some(isFollower));
      });
    },
  },
} satisfies Record<string, Accepted>;

/** What a move does not reconcile, because finished jobs stay in the source, or because only a person can decide. */
const ofMoves = {
  takenJobId: {
    reason: "A job that the target got with the jobId of another stays. The report lists a pending one as id-taken.",
    skipsOnTarget: ({ call: [name, args], queue }) =>
      name === "add" && states.some((state) => queue[state].some(({ id }) => id === args.opts.jobId)),
  },
  staleOffset: {
    reason:
      "A moved interval keeps its phase. One queue keeps the offset of an earlier rule, and shifts to it after a late run.",
    correctsOffset({ key, every, offset }, upsert) {
      if (every === undefined) return false;
      if (upsert?.call[0] !== "upsertScheduler") return !offset;
      const [, { id, repeat }] = upsert.call;
      const isChanged = upsert.queue.schedulers.some((old) => old.key === key && old.every !== every);
      return id === key && repeat.offset === undefined && isChanged;
    },
  },
  endedInterval: {
    reason: "An interval that has ended in the source starts anew on the target. One queue would continue its times.",
    skipsOnTarget: ({ call: [name, args], queue }) =>
      name === "upsertScheduler" &&
      args.repeat.every !== undefined &&
      queue.schedulers.some(({ key, every }) => key === args.id && every === args.repeat.every) &&
      nextRunOf(queue, args.id) === undefined,
  },
  changedRun: {
    reason:
      "Changes to a scheduler's next run survive a move. In one queue, the target's upsert would have undone them.",
    skipsOnTarget({ call: [name, args], queue }, earlier) {
      const run = name === "upsertScheduler" ? nextRunOf(queue, args.id) : undefined;
      const isRun = (job: JobView | undefined): boolean => job?.id === run?.id && job?.timestamp === run?.timestamp;
      const isChange = ({ call: [kind], job, queue: { delayed } }: Situation): boolean =>
        kind === "promoteJobs" ? delayed.some(isRun) : changesOfJobs.includes(kind) && isRun(job);
      return run !== undefined && earlier.some(isChange);
    },
  },
  templateOfOverdue: {
    reason:
      "The overdue run of an interval moves as it is. In one queue, the target's upsert would give it the new template.",
    skipsOnTarget({ call: [name, args], queue, now }, _earlier, untilMoveMs) {
      if (name !== "upsertScheduler" || args.repeat.every === undefined) return false;
      const old = queue.schedulers.find(({ key, every }) => key === args.id && every === args.repeat.every);
      return old !== undefined && old.next! <= now + untilMoveMs && old.template?.data?.n !== args.template?.data.n;
    },
  },
  orderOfRescheduled: {
    reason:
      "A job that a duplicate on the target reschedules keeps its place among the jobs that are overdue at the move.",
    skipsOnTarget({ call: [name, args], queue: { delayed, holders } }, _earlier, untilMoveMs) {
      if (name !== "add" || !args.opts.deduplication?.reschedule) return false;
      const holder = holders[args.opts.deduplication.id];
      return (args.opts.delay ?? 0) <= untilMoveMs && delayed.length > 1 && delayed.some(({ id }) => id === holder);
    },
  },
  followerOfStalled: {
    reason:
      "A job with keepLastIfActive that the target got while its duplicate had stalled in the source keeps the ID. Both run.",
    ignoresHolder({ call: [name, args], queue: { active, holders } }) {
      const { id = "", keepLastIfActive = false } = (name === "add" && args.opts.deduplication) || {};
      return keepLastIfActive && active.some((job) => job.id === holders[id]);
    },
  },
  postponedRun: {
    reason:
      "An interval's run that is postponed past its time moves as a job of its own. If it starts late, it replaces no later run.",
    needsWorkerOnTime: (job, { schedulers }, now) =>
      schedulers.some(({ key, every, next = 0 }) => every && next <= now && job.id === `repeat:${key}:${next}`),
  },
  expiredWindow: {
    reason:
      "Of a window that has expired before the move, only its job's timestamp and ttl are left. They may not give its end.",
    skipsOnTarget({ call: [name, args], queue, now, windows }, _earlier, untilMoveMs) {
      const id = name === "add" ? args.opts.deduplication?.id : undefined;
      return unfinishedJobs(queue).some((job) => {
        if (id === undefined || job.deduplicationId !== id) return false;
        const { ttl = 0, replace, extend } = job.opts.deduplication!;
        const seemsOpen = now < job.timestamp + ttl && (extend || !replace) && !job.attemptsStarted;
        if (queue.holders[id] === job.id) return !seemsOpen && windows[id]! >= 0 && windows[id]! <= untilMoveMs;
        return seemsOpen && job.timestamp + ttl <= now + untilMoveMs;
      });
    },
  },
  windowOfSurvivor: {
    reason:
      "Of two duplicates, the survivor keeps its own window. In one queue, the other can extend it, or pass its own on.",
    ignoresHolder({ call: [name, args], queue }) {
      const { id = "", ttl, extend, replace } = (name === "add" && args.opts.deduplication) || {};
      const isReplaced = replace === true && queue.delayed.some((job) => job.id === queue.holders[id]);
      return Boolean(ttl && queue.holders[id]) && (extend ? !replace : isReplaced);
    },
  },
  windowOfFinished: {
    reason: "The deduplication window of a finished job stays in the source with that job.",
    skipsOnTarget({ call: [name, args], queue }) {
      const id = (name === "add" && args.opts.deduplication?.id) || "";
      const holder = queue.holders[id];
      // Another job may have taken the jobId of a holder that was deleted.
      return Boolean(holder) && !unfinishedJobs(queue).some((job) => job.id === holder && job.deduplicationId === id);
    },
  },
} satisfies Record<string, Accepted>;

/** By name. */
export const accepted: Readonly<Record<string, Accepted>> = { ...intended, ...incidental, ...faults, ...ofMoves };
