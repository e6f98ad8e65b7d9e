/** Merges the topics that many peers have reported. A pure function. */
import { globMatcher } from "../../peer/api/subscribe/glob.ts";
import type { TopicState } from "../../peer/api/topics/topic-counts.ts";
import type { PeerRef, TopicAnswer, TopicPeers, TopicsAnswer } from "./schemas.ts";

/** The topics of one peer at one time. */
export interface TopicReport {
  readonly at: number;
  readonly topics: readonly TopicState[];
}

/** The latest report of one peer, and the one before it. */
export interface TopicReporter {
  readonly peer: PeerRef;
  readonly report: TopicReport;
  readonly before: TopicReport | undefined;
}

type Total = "published" | "publishedBytes" | "requested" | "failed" | "completedJobs" | "failedJobs";

/** What one peer does with one topic. */
interface Use {
  readonly peer: PeerRef;
  readonly state: TopicState;
  perS(total: Total): number;
}

/** Limit of topics in the report of one peer. There may be a topic for each user. */
export const reportedTopicsMax = 100;

const topicsMax = 500;
const namedMax = 10;
/** The backlog from which a subscriber counts as slow. Smaller ones are normal bursts. */
const slowMin = 100;

/** One row for each topic and pattern, sorted by name. With too many, the least used ones are left out. */
export function mergeTopics(reporters: readonly TopicReporter[]): Pick<TopicsAnswer, "topics" | "isCut"> {
  const byTopic = new Map<string, Use[]>();
  for (const use of reporters.flatMap(usesOf)) {
    byTopic.getOrInsertComputed(use.state.topic, () => []).push(use);
  }
  const ranked = [...byTopic].map(([topic, uses]) => ({ topic, uses, weight: weightOf(uses) }));
  const kept = ranked.sort((a, b) => b.weight - a.weight).slice(0, topicsMax);
  // A report does not say whether a name is a pattern, so treat any name with a glob character as one.
  const patterns = ranked
    .filter(({ topic }) => /[*?[]/.test(topic))
    .slice(0, topicsMax)
    .map(({ topic, uses }) => ({ topic, uses, matches: globMatcher(topic) }));
  const hasRates = reporters.some(({ before }) => before !== undefined);
  const topics = kept.map(({ topic, uses }) => {
    const matching = patterns.filter((pattern) => pattern.topic !== topic && pattern.matches(topic));
    return rowOf(topic, uses, [...uses, ...matching.flatMap((pattern) => pattern.uses)], hasRates);
  });
  const isCut = byTopic.size > topicsMax || reporters.some(({ report }) => report.topics.length >= reportedTopicsMax);
  return { topics: topics.sort((a, b) => (a.topic < b.topic ? -1 : 1)), isCut };
}

function usesOf({ peer, report, before }: TopicReporter): Use[] {
  const earlier = new Map(before?.topics.map((state) => [state.topic, state]));
  return report.topics.map((state) => ({
    peer,
    state,
    perS(total) {
      const then = earlier.get(state.topic);
      // A truncated report may have omitted the topic, so its earlier total is unknown and no rate can be computed.
      if (before === undefined || (then === undefined && earlier.size >= reportedTopicsMax)) return 0;
      return (1_000 * Math.max(0, state[total] - (then?.[total] ?? 0))) / (report.at - before.at);
    },
  }));
}

function weightOf(uses: readonly Use[]): number {
  if (uses.some(({ state }) => isSlow(state) || state.waitingJobs > 0)) return Number.MAX_VALUE;
  return sum(uses, ({ state }) => 1 + state.published + state.requested + state.handled);
}

/** @param reached - `uses`, and the uses of all patterns that match the topic */
function rowOf(topic: string, uses: readonly Use[], reached: readonly Use[], hasRates: boolean): TopicAnswer {
  const total = (name: Total | "handled" | "running" | "waitingJobs") =>
    Math.min(
      Number.MAX_SAFE_INTEGER,
      sum(uses, ({ state }) => state[name]),
    );
  const perS = (name: Total) => (hasRates ? sum(uses, (use) => use.perS(name)) : null);
  return {
    topic,
    publishers: peersOf(uses, ({ published }) => published > 0),
    subscribers: peersOf(reached, ({ subscriptions }) => subscriptions > 0),
    callers: peersOf(uses, ({ requested }) => requested > 0),
    responders: peersOf(reached, ({ answers }) => answers),
    workers: peersOf(reached, ({ works }) => works),
    published: total("published"),
    publishedBytes: total("publishedBytes"),
    requested: total("requested"),
    handled: total("handled"),
    failed: total("failed"),
    publishedPerS: perS("published"),
    publishedBytesPerS: perS("publishedBytes"),
    requestedPerS: perS("requested"),
    failedPerS: perS("failed"),
    completedJobs: total("completedJobs"),
    completedJobsPerS: perS("completedJobs"),
    failedJobs: total("failedJobs"),
    running: total("running"),
    waitingJobs: total("waitingJobs"),
    slow: uses
      .filter(({ state }) => isSlow(state))
      .map(({ peer, state: { buffered, dropped } }) => ({ peer, buffered, dropped }))
      .sort((a, b) => b.dropped - a.dropped || b.buffered - a.buffered)
      .slice(0, namedMax),
  };
}

function isSlow({ buffered, dropped }: TopicState): boolean {
  return buffered >= slowMin || dropped > 0;
}

function peersOf(uses: readonly Use[], does: (state: TopicState) => boolean): TopicPeers {
  const peers = [...new Set(uses.filter(({ state }) => does(state)).map(({ peer }) => peer))];
  return { count: peers.length, peers: peers.slice(0, namedMax) };
}

function sum(uses: readonly Use[], of: (use: Use) => number): number {
  return uses.reduce((total, use) => total + of(use), 0);
}
