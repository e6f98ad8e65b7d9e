/** The counts of topics, in a form for Prometheus: totals never fall, and the label `topic` has few values. */
import { noCounts, type TopicState } from "../../peer/api/topics/topic-counts.ts";

const totals = ["requested", "handled", "failed", "completedJobs", "failedJobs"] as const;
type CallTotal = (typeof totals)[number];

/** Limit of topics with a label of their own. There may be a topic for each user, and each label is a time series. */
const labelsMax = 50;
/** The label of all further topics. It undercounts if a peer uses more topics between two scrapes than it counts. */
const otherLabel = "(other)";

/** Explains the label in the help of each metric that has it. */
export const topicLabelHelp = `By topic, which is ${otherLabel} after the first ${labelsMax}.`;

type Row = Record<CallTotal | "running" | "waitingJobs", number>;

/** Follows the topics of some peers from scrape to scrape. */
export class TopicMetrics {
  readonly #read: () => ReadonlyMap<string, readonly TopicState[]>;
  readonly #rows = new Map<string, Row>();
  #last = new Map<string, TopicState>();
  #buffered = 0;
  #dropped = 0;
  #isFresh = false;

  /** @param read - returns the topics of each peer, by its id */
  constructor(read: () => ReadonlyMap<string, readonly TopicState[]>) {
    this.#read = read;
  }

  /** Messages that wait in subscriptions. */
  get buffered(): number {
    this.#renew();
    return this.#buffered;
  }

  /** Total of messages that full subscriptions have lost. */
  get dropped(): number {
    this.#renew();
    return this.#dropped;
  }

  /** One value for each topic with calls. */
  byLabel(name: keyof Row): [label: string, value: number][] {
    this.#renew();
    return Array.from(this.#rows, ([label, row]) => [label, row[name]]);
  }

  /** Reads the topics once for all metrics of a scrape. */
  #renew(): void {
    if (this.#isFresh) return;
    this.#isFresh = true;
    queueMicrotask(() => {
      this.#isFresh = false;
    });
    const last = this.#last;
    this.#last = new Map();
    this.#buffered = 0;
    for (const row of this.#rows.values()) [row.running, row.waitingJobs] = [0, 0];
    for (const [peer, topics] of this.#read()) {
      for (const state of topics) {
        const key = `${peer} ${state.topic}`;
        this.#last.set(key, state);
        this.#add(state, last.get(key));
      }
    }
  }

  #add(state: TopicState, before: TopicState | undefined): void {
    // A total drops when the peer forgets an idle topic or a subscription ends. Counters must not, so only growth is
    // added.
    const growth = (name: CallTotal | "dropped") => Math.max(0, state[name] - (before?.[name] ?? 0));
    this.#buffered += state.buffered;
    this.#dropped += growth("dropped");
    const { topic, answers, works, requested, handled, running, waitingJobs } = state;
    if (!answers && !works && requested + handled + running + waitingJobs === 0) return;
    const label = this.#rows.has(topic) || this.#rows.size < labelsMax ? topic : otherLabel;
    const row = this.#rows.getOrInsertComputed(label, () => noCounts(label));
    for (const name of totals) row[name] += growth(name);
    row.running += running;
    row.waitingJobs += waitingJobs;
  }
}
