/** What one peer does with each topic, for dashboards and metrics. */
import { isInternal } from "./topic.ts";

/** What the counts need of a subscription or listener. */
interface Reader {
  readonly filter: { readonly names: readonly string[] };
  readonly buffered: number;
  readonly dropped: number;
}

/** How a peer's own calls of `dispatch` have ended. */
interface JobOutcomes {
  /** Total of the peer's jobs that have succeeded, on whichever attempt. */
  readonly completedJobs: number;
  /** Total of the peer's jobs that have failed permanently, timed out or expired. Aborted jobs do not count. */
  readonly failedJobs: number;
}

/**
 * What a peer does with one topic, or with one pattern. Totals count from the start of the peer. Beyond 1,000 topics,
 * those of the less used ones reset to 0.
 */
export interface TopicState extends JobOutcomes {
  /** The topic or pattern. */
  readonly topic: string;
  /** Total of messages that the peer has published. Each part of a multipart message counts as one. */
  readonly published: number;
  /** Total of the payload bytes of these messages. */
  readonly publishedBytes: number;
  /** Total of the peer's calls of `ask`, `request` and `dispatch`. */
  readonly requested: number;
  /** Total of requests and jobs that the peer's handlers have finished. */
  readonly handled: number;
  /** How many of the handled requests and jobs ended in an error. */
  readonly failed: number;
  /** Requests and jobs that the peer's handlers are running now. */
  readonly running: number;
  /** The peer's own jobs that wait for a worker. */
  readonly waitingJobs: number;
  /** Whether the peer has a responder. */
  readonly answers: boolean;
  /** Whether the peer has a worker. */
  readonly works: boolean;
  /** The number of the peer's subscriptions and listeners. */
  readonly subscriptions: number;
  /** Messages that wait in these subscriptions. */
  readonly buffered: number;
  /** Messages that these subscriptions have lost because they were full. */
  readonly dropped: number;
}

type Counts = { -readonly [Name in keyof TopicState]-?: TopicState[Name] };

/** Maximum number of topics that are counted or listed. An application may use a topic per user. */
const topicsMax = 1_000;

/** The totals of one peer, by topic. */
export class TopicCounts {
  readonly #counts = new Map<string, Counts>();

  /** Returns a topic's mutable counters. At {@link topicsMax} topics, the less used half is evicted. */
  of(topic: string): Counts {
    const known = this.#counts.get(topic);
    if (known !== undefined) return known;
    if (this.#counts.size >= topicsMax) {
      const quiet = [...this.#counts.values()].sort(byUse).slice(topicsMax / 2);
      for (const counts of quiet) this.#counts.delete(counts.topic);
    }
    const counts = noCounts(topic);
    this.#counts.set(topic, counts);
    return counts;
  }

  published(topic: string, count: number, bytes: number): void {
    const counts = this.of(topic);
    counts.published += count;
    counts.publishedBytes += bytes;
  }

  /**
   * Combines the totals with the current state of handlers and subscriptions. Topics with a backlog come first, then
   * the most used. The topics of Hearsay's own protocols are left out.
   */
  list(readers: Iterable<Reader>, present: Iterable<Pick<TopicState, "topic"> & Partial<TopicState>>): TopicState[] {
    const all = new Map(Array.from(this.#counts, ([topic, counts]) => [topic, { ...counts }]));
    const rowOf = (topic: string): Counts => all.get(topic) ?? all.set(topic, noCounts(topic)).get(topic)!;
    for (const { running = 0, ...state } of present) Object.assign(rowOf(state.topic), state).running += running;
    for (const { filter, buffered, dropped } of readers) {
      for (const name of filter.names) {
        const row = rowOf(name);
        row.subscriptions++;
        row.buffered += buffered;
        row.dropped += dropped;
      }
    }
    const listed = [...all.values()].filter(({ topic }) => !isInternal(topic));
    return listed.sort((a, b) => backlogOf(b) - backlogOf(a) || byUse(a, b)).slice(0, topicsMax);
  }
}

/** The state of a topic that is not used. */
export function noCounts(topic: string): Counts {
  const totals = {
    published: 0,
    publishedBytes: 0,
    requested: 0,
    handled: 0,
    failed: 0,
    completedJobs: 0,
    failedJobs: 0,
  };
  const calls = { running: 0, waitingJobs: 0, answers: false, works: false };
  return { topic, ...totals, ...calls, subscriptions: 0, buffered: 0, dropped: 0 };
}

function backlogOf({ buffered, dropped, waitingJobs }: TopicState): number {
  return buffered + dropped + waitingJobs;
}

function byUse(one: TopicState, other: TopicState): number {
  return useOf(other) - useOf(one);
}

function useOf(state: TopicState): number {
  const { published, requested, handled, waitingJobs, buffered, dropped, answers, works } = state;
  return published + requested + handled + waitingJobs + buffered + dropped + Number(answers || works);
}
