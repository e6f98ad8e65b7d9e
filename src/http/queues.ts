/** The status of all queues of the network. Their leaders are asked only while somebody reads this. */
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../net/platform/clock.js";
import {
  confirmationMs,
  knownQueues,
  type SurveyedTrouble,
  surveyedTroubles,
  surveyQueue,
  usageOf,
} from "../observe/queue-survey.js";
import { LastingTroubles } from "../queue/health/lasting-troubles.js";
import type { QueueStatus, QueueTotals } from "../queue/index.js";
import { freshMs, PollCache, rateMaxMs, roundMaxMs } from "./poll-cache.js";
import { RequestFailure } from "./request-failure.js";
import type { QueueAnswer, QueueStatusAnswer, QueuesAnswer } from "./schemas.js";
import type { PeerPages } from "./subject.js";

const queuesMax = 500;

/** The status of a queue at one time. */
export interface QueueSample {
  readonly at: number;
  readonly status: QueueStatus;
}

/** Asks the leaders of all queues, for all clients of one endpoint. */
export class Queues {
  #rounds: PollCache<QueuesAnswer> | undefined;
  #samples: ReadonlyMap<string, QueueSample> = new Map();
  #troubles: ReadonlyMap<string, LastingTroubles<SurveyedTrouble["cause"]>> = new Map();
  #askedAt = 0;

  /** The latest statuses, a few seconds old at most. */
  read(observer: PeerPages): Promise<QueuesAnswer> {
    this.#rounds ??= new PollCache(({ queues }) => queues.length);
    return this.#rounds.read(() => Promise.race([this.#ask(observer), overdue()]));
  }

  /** Makes the next read ask again, so that it shows the effect of an action. */
  invalidate(): void {
    this.#rounds = undefined;
  }

  async #ask({ who, peer }: PeerPages): Promise<QueuesAnswer> {
    const listings = await knownQueues(peer, roundMaxMs);
    const samples = new Map<string, QueueSample>();
    // After a pause without readers, nothing says that a trouble has lasted.
    const earlier = now() - this.#askedAt > freshMs ? undefined : this.#troubles;
    const histories = new Map<string, LastingTroubles<SurveyedTrouble["cause"]>>();
    const queues = await Promise.all(
      listings.slice(0, queuesMax).map(async (listing): Promise<QueueAnswer> => {
        const surveyed = await surveyQueue(peer, listing, roundMaxMs);
        const { name, status, error } = surveyed;
        const current = surveyedTroubles(peer, surveyed);
        const history = earlier?.get(name) ?? new LastingTroubles(confirmationMs);
        histories.set(name, history);
        history.update(current, now());
        const troubles = current.filter(({ cause }) => history.isLasting(cause));
        if (status === null) return { name, status, error, troubles };
        const sample = { at: now(), status };
        samples.set(name, sample);
        return { name, status: statusAnswerOf(sample, this.#samples.get(name)), error, troubles };
      }),
    );
    this.#samples = samples;
    this.#troubles = histories;
    this.#askedAt = now();
    return { at: now(), observer: who, total: listings.length, queues };
  }
}

/** The timeouts of a frozen peer in `hearsay up` never fire, and its round would block all later ones. */
async function overdue(): Promise<never> {
  await sleep(3 * roundMaxMs, undefined, { ref: false });
  throw new RequestFailure(503, "timeout", "the peer that asks for the queues is not responding");
}

/** A status with the rates since the previous sample. Each leader has its own totals, so both must come from one. */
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
    bytes,
    usage: usageOf(status),
    copies,
    missingCopies,
    workers,
    replicas: status.replicas.map(({ id, address, ...replica }) => ({ peer: { id, name: null, address }, ...replica })),
  };
}
