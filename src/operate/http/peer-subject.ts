/** A native peer behind an admin endpoint. */

import { registryOf, upgradeWaitOf } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { customMetricsOf, readMetric } from "../../peer/observe/custom-metrics.ts";
import { shownStatusOf } from "../../peer/observe/observers.ts";
import { type ReportRequest, reportTopic } from "../../peer/observe/peer-report.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { StartedPeer } from "../../runtime/start/start-peer.ts";
import { fieldsOf } from "./map-pages.ts";
import { peerEvents, peerMessages } from "./peer-events.ts";
import { countsOf, type NameOf, pagesOf, peerRefOf } from "./peer-pages.ts";
import { RecentMessages } from "./recent-messages.ts";
import { RequestFailure } from "./request-failure.ts";
import type { AnswersAnswer, AskRequest, PublishedAnswer, PublishRequest } from "./schemas.ts";
import { certificateFaults, type Subject, type WriteRequest } from "./subject.ts";
import { VoteReadiness } from "./vote-readiness.ts";

/** Before a write, the peer waits at most this long for the current entries of the map. */
const readyMaxMs = 5_000;
/** The timeout for a report. It is long because busy machines answer late, and their reports matter. */
const reportMaxMs = 15_000;

/**
 * Adapts a peer to the interface that the admin endpoint serves.
 *
 * @param notStarted - the reasons why the program around the peer is not ready yet
 */
export function peerSubject(
  { peer, watch }: Pick<StartedPeer, "peer" | "watch">,
  notStarted: () => string[] = () => [],
): Subject {
  const pages = pagesOf(peer, watch);
  const customMetrics = customMetricsOf(peer);
  const recent = new RecentMessages();
  const vote = VoteReadiness.of(peer);
  const notReady = (): string[] => {
    const firstStart = upgradeWaitOf(peer) ?? registryOf(peer).explainFirstStart?.();
    const reasons = [...notInNetwork(peer, watch), ...notStarted(), ...(firstStart === undefined ? [] : [firstStart])];
    return reasons.length > 0 ? reasons : vote.notReady();
  };
  // The wait for a vote begins as soon as it can. If a probe or a scrape began it, that one would find the peer unready.
  const begin = (): void => {
    notReady();
    if (vote.hasBegun) for (const stop of stops) stop();
  };
  const stops = (["joined", "join"] as const).map((type) => watch.events.on(type, begin));
  begin();
  return {
    kind: "peer",
    customMetrics,
    self: () => ({
      id: peer.id,
      address: peer.address,
      network: peer.network,
      dialect: "native",
      tags: { ...peer.peers({ where: (state) => state.isSelf })[0]?.tags },
      isExposed: watch.isExposed,
      certificateExpiresAt: watch.certificateExpiresAt ?? null,
      startedAt: watch.epoch,
      actions: ["publish", "ask", "set", "delete"],
    }),
    notReady,
    async settleReadiness() {
      if (notReady().length > 0) await vote.settle();
    },
    counters() {
      const { messages, bytes } = watch.inspection.kept;
      return {
        kind: "peer",
        at: now(),
        // The epoch may be in the future if the clock was set back.
        upMs: Math.max(0, now() - watch.epoch),
        ...peer.counters(),
        neighbors: peer.neighbors().length,
        connections: watch.connections,
        directory: countsOf(peer.peers().map((state) => ({ status: shownStatusOf(state) }))),
        historyMessages: messages,
        historyBytes: bytes,
        custom: [...customMetrics.byName.values()].map((metric) => {
          const { name, help, type } = metric;
          return { name, help, type, value: readMetric(metric) ?? null };
        }),
      };
    },
    peers: () => [pages],
    seeds: () => [],
    publish: (request) => publish(peer, null, request),
    write: (request) => write(peer, request),
    ask: (request) => ask(peer, request),
    async askReport(id, request) {
      return id === peer.id ? JSON.stringify(watch.report(request)) : askReport(peer, id, request);
    },
    listen: (emit) => peerEvents(peer, watch, pages.who, emit),
    listenToMessages: (emit) => peerMessages(peer, pages.who, recent, emit),
    message: (id) => recent.get(id),
  };
}

function notInNetwork(peer: Peer, watch: StartedPeer["watch"]): string[] {
  if (watch.isEnded) return ["it is closed"];
  if (peer.isDraining) return ["it is draining"];
  const faults = certificateFaults(watch.certificateExpiresAt);
  if (!watch.isJoined) return [...faults, "it has not joined yet"];
  // A peer that is alone may be the last running instance, so it stays ready. But a peer that has never reached its
  // configured contacts is misconfigured.
  const { hasContacts }: ExtensionHooks = Reflect.get(peer, extensionKey);
  return hasContacts && peer.isAlone && !watch.inspection.hasFoundNetwork
    ? [...faults, "no other peer can be reached"]
    : faults;
}

/**
 * Publishes a message.
 *
 * @throws RequestFailure (as a rejection) if it could not be published, or no peer acknowledged it
 */
export async function publish(peer: Peer, name: string | null, request: PublishRequest): Promise<PublishedAnswer> {
  const { topic, text, base64, allowAlone } = request;
  const payload = text ?? Buffer.from(base64 ?? "", "base64");
  return orFailure(async () => {
    const { id, neighbors } = await peer.publish(topic, payload, { allowAlone });
    return { id, peer: name, neighbors };
  });
}

/**
 * Writes a value of a shared map, or deletes it.
 *
 * @returns false if there was nothing to delete
 * @throws RequestFailure (as a rejection) if it could not be written
 */
export async function write(peer: Peer, { map, key, payload }: WriteRequest): Promise<boolean> {
  return orFailure(async () => {
    const values = peer.latest(map);
    // Wait for the initial sync, or the peer may not know the entry that it must delete.
    await values.ready({ signal: AbortSignal.timeout(readyMaxMs) });
    const isThere = values.get(key) !== undefined;
    if (payload === undefined) values.delete(key);
    else values.set(key, payload);
    // The answer confirms the write, so it must outlive this process.
    await values.flush();
    return isThere || payload !== undefined;
  });
}

/**
 * Asks all other peers.
 *
 * @throws RequestFailure (as a rejection) if it could not ask
 */
export async function ask(peer: Peer, request: AskRequest, nameOf?: NameOf): Promise<AnswersAnswer> {
  const { topic, text, timeoutMs } = request;
  return orFailure(async () => {
    const { answers, missing } = await peer.ask(topic, text, { timeoutMs });
    return {
      answers: answers.map((answer) => ({ peer: peerRefOf(answer.peer, nameOf), ...fieldsOf(answer.payload) })),
      missing: missing.map((one) => ({ ...one, peer: peerRefOf(one.peer, nameOf) })),
    };
  });
}

/**
 * Requests another peer's report. Undefined if the request fails, for example because that peer died or this one is
 * closed.
 */
async function askReport(peer: Peer, to: PeerId, request: ReportRequest): Promise<string | undefined> {
  try {
    const { answers } = await peer.ask(reportTopic, JSON.stringify(request), { to, timeoutMs: reportMaxMs });
    return answers[0]?.text();
  } catch (error) {
    if (error instanceof HearsayError) return undefined;
    throw error;
  }
}

/** Turns errors of the API into errors of the endpoint. */
async function orFailure<Answer>(work: () => Promise<Answer>): Promise<Answer> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    const { code, message } = error;
    if (code === "too-large") throw new RequestFailure(413, code, message);
    if (code === "bad-topic" || code === "bad-payload") throw new RequestFailure(400, code, message);
    if (code === "aborted") throw new RequestFailure(503, "not-ready", "this peer has not joined yet: try again later");
    throw new RequestFailure(503, code, message);
  }
}
