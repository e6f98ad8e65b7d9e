/** The status and the history of all queues of the network. */

import type { QueueStatus, QueueTotals } from "../../durable/queue/index.ts";
import { type ActivitySample, processOf } from "../../durable/queue/internal.ts";
import { activityAtLeader } from "../../durable/queue-admin/pages.ts";
import { withQueue } from "../../durable/queue-admin/survey.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { lruSet } from "../../protocol/core/collections/lru.ts";
import { LeaderSurvey, overdue, replicationOf, surveyedMax } from "./leader-survey.ts";
import { rateMaxMs, roundMaxMs } from "./poll-cache.ts";
import { QueueHistory } from "./queue-history.ts";
import { peerRefsOf } from "./queue-jobs.ts";
import type { QueueHistoryAnswer, QueueStatusAnswer, QueuesAnswer } from "./schemas.ts";
import type { PeerPages } from "./subject.ts";

/** The most histories to keep. It exceeds `surveyedMax`, because clients can also request unlisted queues by name. */
const historiesMax = surveyedMax + 100;

/** The status of a queue at one time. */
export interface QueueSample {
  readonly at: number;
  readonly status: QueueStatus;
}

/** The queues, for all clients of one endpoint. */
export class Queues {
  readonly #survey = new LeaderSurvey("queues", (peer) => this.#beginRound(peer));
  #samples: ReadonlyMap<string, QueueSample> = new Map();
  /** The history of each queue, least recently used first. */
  readonly #histories = new Map<string, QueueHistory>();

  /** The latest statuses, a few seconds old at most. */
  async read(observer: PeerPages): Promise<QueuesAnswer> {
    const { all: queues, ...survey } = await this.#survey.read(observer);
    return { ...survey, queues };
  }

  /**
   * The recent history of a queue. If its leader does not respond, this returns the samples collected so far.
   *
   * @throws HearsayError as a rejection: `no-responder` if neither the queue nor its history is known;
   *   `bad-topic`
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
      if (!(error instanceof HearsayError) || error.code === "bad-topic") throw error;
      if (error.code === "no-responder" && !this.#histories.has(name)) throw error;
    }
    return (this.#histories.get(name) ?? new QueueHistory()).read(range, Math.floor(now()));
  }

  /** Makes the next read ask again, so that it shows the effect of an action. */
  invalidate(): void {
    this.#survey.invalidate();
  }

  /** Returns the function that adds each status of a round to its history, and derives its rates from the last round. */
  #beginRound(peer: Peer): (status: QueueStatus) => QueueStatusAnswer {
    const processes = new Map(peer.peers().map((state) => [String(state.id), state]));
    const [previous, samples] = [this.#samples, new Map<string, QueueSample>()];
    this.#samples = samples;
    return (status) => {
      const { name, counts, totals, leader: id } = status;
      const sample = { at: now(), status };
      samples.set(name, sample);
      const { address, epoch } = processes.get(id) ?? {};
      if (address !== undefined && epoch !== undefined)
        this.#historyOf(name).add({ peer: { id, name: null, address }, epoch }, [
          [Math.floor(sample.at), counts.waiting, counts.delayed, totals.completed, totals.failed],
        ]);
      return statusAnswerOf(sample, previous.get(name));
    };
  }

  #historyOf(name: string): QueueHistory {
    const history = this.#histories.get(name) ?? new QueueHistory();
    lruSet(this.#histories, name, history, historiesMax);
    return history;
  }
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
  const { isPaused, counts, oldestWaitingMs, bytes, workers } = status;
  return {
    format: status.format,
    isPaused,
    counts,
    completedJobs: status.completedJobs,
    groups: status.groups,
    blockedJobs: status.blockedJobs,
    doubtfulJobs: status.doubtfulJobs,
    oldestWaitingMs,
    addedPerS: perS("added"),
    completedPerS: perS("completed"),
    retriedPerS: perS("retried"),
    failedPerS: perS("failed"),
    hasRetried: status.totals.retried > 0,
    bytes,
    usage: status.usage,
    workers,
    ...replicationOf(status),
  };
}
