/** The topics of the whole network: one peer asks all others for theirs, but only while somebody reads this. */
import { setTimeout as pause } from "node:timers/promises";
import { isInternal } from "../../peer/api/topics/topic.ts";
import type { TopicState } from "../../peer/api/topics/topic-counts.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { mergeTopics, reportedTopicsMax, type TopicReporter } from "./merge-topics.ts";
import { freshMs, PollCache, rateMaxMs, roundMaxMs } from "./poll-cache.ts";
import type { TopicsAnswer } from "./schemas.ts";
import type { PeerPages } from "./subject.ts";

/** Asks all peers for their topics, for all pages of one endpoint. */
export class Topics {
  readonly #rounds = new PollCache<TopicsAnswer>(({ asked }) => asked);
  readonly #reporters = new Map<string | null, TopicReporter>();

  /** The latest answers, a few seconds old at most. The peers in the member list of `observer` are asked. */
  read(observer: PeerPages): Promise<TopicsAnswer> {
    return this.#rounds.read(() => this.#ask(observer));
  }

  async #ask({ who, directory, askTopics }: PeerPages): Promise<TopicsAnswer> {
    const there = directory().filter(({ id, status }) => id !== null && (status === "alive" || status === "suspect"));
    // Take the time before asking. Healthy peers answer at once, so waiting for a frozen one would distort their rates.
    const at = now();
    const asking = askTopics({ limit: reportedTopicsMax, timeoutMs: roundMaxMs });
    // Add our own timeout, because the timers of a frozen peer in `hearsay up` do not run.
    const answers = await Promise.race([asking, pause(2 * roundMaxMs, [], { ref: false })]);
    const topicsByPeer = new Map<string | null, readonly TopicState[]>(
      answers.map(({ peer, topics }) => [peer.id, topics]),
    );
    const earlier = new Map(this.#reporters);
    this.#reporters.clear();
    for (const { id, name, address } of there) {
      const [topics, last] = [topicsByPeer.get(id), earlier.get(id)];
      const ageMs = at - (last?.report.at ?? 0);
      if (topics !== undefined) {
        const report = { at, topics: topics.slice(0, reportedTopicsMax).filter(isShown) };
        const before = ageMs > 0 && ageMs <= rateMaxMs ? last?.report : undefined;
        this.#reporters.set(id, { peer: { id, name, address }, report, before });
      } else if (last !== undefined && ageMs < freshMs) {
        // Keep the last report of a peer that misses a round. It may be blocked, and its backlog is what operators look
        // for.
        this.#reporters.set(id, { ...last, before: undefined });
      }
    }
    const counts = { asked: there.length, answering: answers.length };
    return { at, observer: who, ...counts, ...mergeTopics([...this.#reporters.values()]) };
  }
}

/** Other peers may be malicious, or run another version, which also reports the topics of Hearsay's own protocols. */
function isShown(state: TopicState): boolean {
  if (isInternal(state.topic)) return false;
  const numbers = Object.values(state).filter((value) => typeof value === "number");
  return state.topic.length <= 255 && numbers.every((value) => Number.isSafeInteger(value) && value >= 0);
}
