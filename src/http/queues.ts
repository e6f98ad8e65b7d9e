/** The status of all queues of the network. Their leaders are asked only while somebody reads this. */
import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../api/errors.js";
import type { Peer } from "../api/peer.js";
import { lruSet } from "../core/collections/lru.js";
import { now } from "../net/platform/clock.js";
import type { QueueStatus, QueueTotals } from "../queue/index.js";
import { type ActivitySample, LastingTroubles, processOf } from "../queue/internal.js";
import { activityAtLeader } from "../queue-admin/pages.js";
import {
  confirmationMs,
  knownDurationMs,
  knownQueues,
  type SurveyedTrouble,
  surveyedTroubles,
  surveyQueue,
  unopenedQueues,
  withQueue,
} from "../queue-admin/survey.js";
import { freshMs, PollCache, rateMaxMs, roundMaxMs } from "./poll-cache.js";
import { QueueHistory } from "./queue-history.js";
import { peerRefsOf } from "./queue-jobs.js";
import { RequestFailure } from "./request-failure.js";
import type { QueueAnswer, QueueHistoryAnswer, QueueStatusAnswer, QueuesAnswer } from "./schemas.js";
import type { PeerPages } from "./subject.js";

const queuesMax = 500;
/** The most histories to keep. It exceeds `queuesMax`, because clients can also request unlisted queues by name. */
const historiesMax = queuesMax + 100;

/** The status of a queue at one time. */
export interface QueueSample {
  readonly at: number;
  readonly status: QueueStatus;
}

/** The result of asking all leaders once. */
interface Round {
  readonly answer: QueuesAnswer;
  /** Whether it has found a trouble that is neither confirmed nor known to be new. */
  readonly isInDoubt: boolean;
}

/** Asks the leaders of all queues, for all clients of one endpoint. */
export class Queues {
  #rounds: PollCache<QueuesAnswer> | undefined;
  #samples: ReadonlyMap<string, QueueSample> = new Map();
  #troubles: ReadonlyMap<string, LastingTroubles<SurveyedTrouble["cause"]>> = new Map();
  /** The history of each queue, least recently used first. */
  readonly #histories = new Map<string, QueueHistory>();
  #observer: Peer | undefined;
  #askedAt = Number.NEGATIVE_INFINITY;

  /** The latest statuses, a few seconds old at most. A status whose leader has gone since is left out. */
  async read(observer: PeerPages): Promise<QueuesAnswer> {
    // In `hearsay up`, the peer that made the cached request may have been killed since, so a new observer asks again.
    if (observer.peer !== this.#observer) this.invalidate();
    this.#observer = observer.peer;
    this.#rounds ??= new PollCache(({ queues }) => queues.length);
    const answer = await this.#rounds.read(() => this.#survey(observer));
    const gone = observer.peer.peers().filter(({ status }) => status === "dead" || status === "left");
    const goneIds = new Set<string | null | undefined>(gone.map(({ id }) => id));
    const queues = answer.queues.map((queue) => {
      if (!queue.status?.replicas.some(({ role, peer }) => role === "leader" && goneIds.has(peer.id))) return queue;
      this.invalidate();
      return { ...queue, status: null, error: "its leader has just stopped" };
    });
    return { ...answer, queues };
  }

  /**
   * The recent history of a queue. If its leader does not respond, this returns the samples collected so far.
   *
   * @throws HearsayError as a rejection: `no-responder` if neither the queue nor its history is known
   */
  async history({ peer }: PeerPages, name: string, range: "5m" | "1h"): Promise<QueueHistoryAnswer> {
    try {
      const asking = withQueue(peer, name, roundMaxMs, (queue) =>
        activityAtLeader(peer, queue, { waitMs: roundMaxMs }),
      );
      const activity = await Promise.race([asking, overdue()]);
      const { id, epoch } = processOf(activity.leader);
      const skewMs = activity.now - Math.floor(now());
      const samples = activity.samples.map(([at, ...values]): ActivitySample => [at - skewMs, ...values]);
      this.#historyOf(name).add({ peer: peerRefsOf(peer)(id), epoch }, samples, activity.hasPredecessor);
    } catch (error) {
      if (!(error instanceof HearsayError) || (error.code === "no-responder" && !this.#histories.has(name)))
        throw error;
    }
    return (this.#histories.get(name) ?? new QueueHistory()).read(range, Math.floor(now()));
  }

  /** Makes the next read ask again, so that it shows the effect of an action. */
  invalidate(): void {
    this.#rounds = undefined;
  }

  /**
   * A script or a monitor asks only once, and must not be told that a stuck queue is fine. Most troubles are dated by
   * their leader. If another one may have begun long before this round, the answer waits for a second round, which
   * confirms it or finds it gone.
   */
  async #survey(observer: PeerPages): Promise<QueuesAnswer> {
    const ask = (at: number): Promise<Round> => Promise.race([this.#ask(observer, at), overdue()]);
    const startedAt = now();
    const wasUnwatched = startedAt - this.#askedAt > confirmationMs;
    const { answer, isInDoubt } = await ask(startedAt);
    if (!isInDoubt || !wasUnwatched) return answer;
    // One millisecond more, so that neither an early timer nor rounding leaves the grace period unfinished.
    const confirmedAt = startedAt + confirmationMs + 1;
    await sleep(Math.max(0, confirmedAt - now()), undefined, { ref: false });
    return (await ask(Math.max(confirmedAt, now()))).answer;
  }

  /** @param at - the time at which the round's troubles count as seen */
  async #ask({ who, peer }: PeerPages, at: number): Promise<Round> {
    const listings = await knownQueues(peer, roundMaxMs);
    const unopened = unopenedQueues(peer);
    for (const name of unopened.keys())
      if (!listings.some((known) => known.name === name)) listings.push({ name, replicas: 0, workers: 0 });
    listings.sort((one, other) => (one.name < other.name ? -1 : 1));
    const samples = new Map<string, QueueSample>();
    const processes = new Map(peer.peers().map((state) => [String(state.id), state]));
    // Nothing is polled while there are no readers, so after such a gap it is unknown whether a trouble has persisted.
    const earlier = now() - this.#askedAt > freshMs ? undefined : this.#troubles;
    const histories = new Map<string, LastingTroubles<SurveyedTrouble["cause"]>>();
    let isInDoubt = false;
    const queues = await Promise.all(
      listings.slice(0, queuesMax).map(async (listing): Promise<QueueAnswer> => {
        const surveyed = await surveyQueue(peer, listing, roundMaxMs);
        const { name, status, error } = surveyed;
        const fileTrouble = listing.replicas === 0 ? unopened.get(name) : undefined;
        const current = fileTrouble === undefined ? surveyedTroubles(peer, surveyed) : [fileTrouble];
        const history = earlier?.get(name) ?? new LastingTroubles(confirmationMs);
        histories.set(name, history);
        history.update(current, at);
        for (const trouble of current.filter(({ cause }) => !history.isLasting(cause))) {
          const durationMs = knownDurationMs(peer, surveyed, trouble);
          if (durationMs === undefined) isInDoubt = true;
          else if (durationMs >= confirmationMs) history.confirm(trouble.cause);
        }
        const troubles = current.filter(({ cause }) => history.isLasting(cause));
        if (status === null) return { name, status, error, troubles };
        const sample = { at: now(), status };
        samples.set(name, sample);
        const { counts, totals, leader: id } = status;
        const { address, epoch } = processes.get(id) ?? {};
        if (address !== undefined && epoch !== undefined)
          this.#historyOf(name).add({ peer: { id, name: null, address }, epoch }, [
            [Math.floor(sample.at), counts.waiting, counts.delayed, totals.completed, totals.failed],
          ]);
        return { name, status: statusAnswerOf(sample, this.#samples.get(name)), error, troubles };
      }),
    );
    this.#samples = samples;
    this.#troubles = histories;
    this.#askedAt = now();
    return { answer: { at: now(), observer: who, total: listings.length, queues }, isInDoubt };
  }

  #historyOf(name: string): QueueHistory {
    const history = this.#histories.get(name) ?? new QueueHistory();
    lruSet(this.#histories, name, history, historiesMax);
    return history;
  }
}

/**
 * Rejects when a round takes too long. The timeouts of a frozen peer in `hearsay up` never fire, so its round would
 * otherwise block all later ones.
 */
async function overdue(): Promise<never> {
  await sleep(3 * roundMaxMs, undefined, { ref: false });
  throw new RequestFailure(503, "timeout", "the peer that asks for the queues is not responding");
}

/**
 * A status with the rates since the previous sample. Each leader has its own totals, so both samples must come from the
 * same leader.
 */
export function statusAnswerOf({ at, status }: QueueSample, previous: QueueSample | undefined): QueueStatusAnswer {
  const perS = (total: keyof QueueTotals): number | null => {
    if (previous?.status.leader !== status.leader) return null;
    const elapsedMs = at - previous.at;
    const growth = status.totals[total] - previous.status.totals[total];
    return elapsedMs > 0 && elapsedMs <= rateMaxMs && growth >= 0 ? (1_000 * growth) / elapsedMs : null;
  };
  const { isPaused, counts, oldestWaitingMs, bytes, copies, missingCopies, workers } = status;
  return {
    format: status.format,
    isPaused,
    counts,
    completedJobs: status.completedJobs ?? null,
    doubtfulJobs: status.doubtfulJobs ?? null,
    oldestWaitingMs,
    addedPerS: perS("added"),
    completedPerS: perS("completed"),
    retriedPerS: perS("retried"),
    failedPerS: perS("failed"),
    hasRetried: status.totals.retried > 0,
    bytes,
    usage: status.usage,
    copies,
    missingCopies,
    voting: status.voting,
    workers,
    replicas: status.replicas.map(({ id, address, ...replica }) => ({ peer: { id, name: null, address }, ...replica })),
  };
}
