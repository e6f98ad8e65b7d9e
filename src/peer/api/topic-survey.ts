/** Finds out how peers use topics: from the topic table, or by asking them where the table is not precise enough. */

import { topicRoles } from "../../protocol/core/model/message.ts";
import { approximate, type TopicSet } from "../../protocol/core/topics/topic-set.ts";
import type { Writable } from "../../protocol/core/writable.ts";
import { contentOf, readControl } from "./calls/control.ts";
import { closedError, HearsayError } from "./errors.ts";
import type { NativePeerState } from "./membership/peer-filter.ts";
import { checkedCount, timeLimit } from "./options/limits.ts";
import type { FindOptions, TopicsOptions } from "./outbound/call-options.ts";
import type { MissingAnswer, Unicast } from "./outbound/unicast.ts";
import type { PeerServices } from "./peer-services.ts";
import type { Abilities } from "./topics/topic.ts";
import { checkTopic } from "./topics/topic.ts";
import { noCounts, type TopicState } from "./topics/topic-counts.ts";

/** What one peer does with topics. */
export interface PeerTopics {
  /** The peer that has answered. */
  readonly peer: NativePeerState;
  /** At most 1,000 topics: first those with waiting or lost messages or jobs, then the most used. */
  readonly topics: readonly TopicState[];
}

/** One element for each peer that has answered `Peer.topics`. */
export interface TopicsResult extends Array<PeerTopics> {
  /** The peers that have not answered. Not enumerable. */
  readonly missing: readonly MissingAnswer[];
}

const surveyTimeoutMs = 1_000;

/** Implements `Peer.findPeers`. `peers` is called once the topic table is up to date. */
export async function findPeers(
  { schedule, unicast, server }: PeerServices,
  peers: () => NativePeerState[],
  options: FindOptions,
): Promise<NativePeerState[]> {
  const { signal, timeoutMs = surveyTimeoutMs } = options;
  const abilities: Writable<Abilities> = {};
  for (const role of topicRoles) {
    const topic = options[role];
    if (topic === undefined) continue;
    checkTopic(topic);
    abilities[role] = topic;
  }
  const deadline = schedule.now + timeLimit(timeoutMs);
  const table = schedule.runner.call(({ topics }) => topics);
  await schedule.wait(signal, ({ resolve }) => {
    const polled = schedule.resuming(resolve);
    schedule.runner.call((_core, now) => table.poll(now, "read", () => polled()));
    return [
      // The poll gets half of the timeout, to leave time for the peers that must be asked directly.
      schedule.after(timeoutMs / 2, () => table.knowsPeers && resolve()),
      schedule.after(timeoutMs, resolve),
    ];
  });
  if (schedule.isEnded) throw closedError();
  if (!table.knowsPeers) {
    throw new HearsayError("timeout", "this peer does not know all others yet: it is joining, or was away for long");
  }
  const verdicts = new Map(
    peers().map((peer): [NativePeerState, Verdict] => {
      if (peer.isSelf) return [peer, server.can(abilities) ? "yes" : "no"];
      return [peer, table.isBehind(peer.id) ? "unknown" : verdictOf(table.of(peer.id, peer.epoch), abilities)];
    }),
  );
  const asked = [...verdicts].flatMap(([peer, verdict]) =>
    verdict === "likely" || verdict === "unknown" ? [peer] : [],
  );
  const how = { timeoutMs: Math.max(1, deadline - schedule.now), signal };
  const replies = await unicast.ask(asked, contentOf({ type: "find", ...abilities }), how);
  for (const { peer, payload } of replies.answers) {
    verdicts.set(peer as NativePeerState, readControl(payload) === true ? "yes" : "no");
  }
  for (const { peer, reason } of replies.missing) {
    if (reason === "dead" || reason === "left") verdicts.delete(peer as NativePeerState);
    else if (reason === "timeout" && verdicts.get(peer as NativePeerState) === "unknown" && peer.status === "alive") {
      throw new HearsayError("timeout", `${peer.address} has not reported its topics within ${timeoutMs} ms`);
    }
  }
  return [...verdicts].flatMap(([peer, verdict]) => (verdict === "yes" || verdict === "likely" ? [peer] : []));
}

/** The peers that the topic table does not rule out as responders. */
export function mayAnswer(
  { schedule, server }: PeerServices,
  peers: NativePeerState[],
  topic: string,
): NativePeerState[] {
  checkTopic(topic);
  const table = schedule.runner.call(({ topics }) => topics);
  const abilities = { answers: topic };
  return peers.filter(({ id, epoch, isSelf }) => {
    if (isSelf) return server.can(abilities);
    return table.isBehind(id) || verdictOf(table.of(id, epoch), abilities) !== "no";
  });
}

/** Whether a peer handles a topic. `likely`: the matching table entry is approximate, and may be a false positive. */
type Verdict = "yes" | "no" | "likely" | "unknown";

function verdictOf(topics: TopicSet | undefined, abilities: Abilities): Verdict {
  if (topics === undefined) return "unknown";
  let verdict: Verdict = "yes";
  for (const role of topicRoles) {
    const topic = abilities[role];
    const value = topic === undefined ? undefined : topics.match(role, topic);
    if (value === 0) return "no";
    if (value === approximate && role !== "works") verdict = "likely";
  }
  return verdict;
}

/** Implements `Peer.topics`. The counters change with every message, so they are requested instead of gossiped. */
export async function topicsOf(
  unicast: Unicast,
  peers: NativePeerState[],
  { limit, timeoutMs = surveyTimeoutMs, signal }: TopicsOptions,
): Promise<TopicsResult> {
  if (limit !== undefined) checkedCount("limit", limit);
  const how = { timeoutMs: timeLimit(timeoutMs), signal };
  const { answers, missing } = await unicast.ask(peers, contentOf({ type: "topics", limit }), how);
  const replies = new Map(answers.map(({ peer, payload }) => [peer, readControl(payload)]));
  const survey: PeerTopics[] = peers.flatMap((peer) => {
    const topics = replies.get(peer);
    return Array.isArray(topics) ? { peer, topics: topics.filter(isTopicState) } : [];
  });
  return Object.defineProperty(survey as TopicsResult, "missing", { value: missing });
}

const fields = Object.entries(noCounts(""));

function isTopicState(value: unknown): value is TopicState {
  return fields.every(([name, example]) => typeof Object(value)[name] === typeof example);
}
