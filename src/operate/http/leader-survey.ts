/** Asks the leaders of all queues, or of all stores, for their status. They are asked only while somebody reads it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { QueueStatus } from "../../durable/queue/index.ts";
import { isStore, LastingTroubles, listQueuesAndStoresWithin, storeOfQueue } from "../../durable/queue/internal.ts";
import {
  confirmationMs,
  knownDurationMs,
  type SurveyedTrouble,
  surveyedTroubles,
  surveyQueue,
  unopenedQueues,
} from "../../durable/queue-admin/survey.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { freshMs, PollCache, roundMaxMs } from "./poll-cache.ts";
import { RequestFailure } from "./request-failure.ts";
import type { PeerRef, ReplicationAnswer } from "./schemas.ts";
import type { PeerPages } from "./subject.ts";

/** The most queues or stores that a round asks for. */
export const surveyedMax = 500;

/** One queue or store. */
export interface Surveyed<Status> {
  readonly name: string;
  readonly status: Status | null;
  readonly error: string | null;
  readonly troubles: SurveyedTrouble[];
}

/** The result of asking all leaders once. */
export interface Survey<Status> {
  readonly at: number;
  readonly observer: PeerRef;
  readonly total: number;
  readonly all: Surveyed<Status>[];
}

interface Round<Status> {
  readonly answer: Survey<Status>;
  /** Whether it has found a trouble that is neither confirmed nor known to be new. */
  readonly isInDoubt: boolean;
}

/** Asks the leaders, for all clients of one endpoint. */
export class LeaderSurvey<Status extends ReplicationAnswer> {
  readonly #kind: "queues" | "stores";
  readonly #beginRound: (peer: Peer) => (status: QueueStatus) => Status;
  #rounds: PollCache<Survey<Status>> | undefined;
  #troubles: ReadonlyMap<string, LastingTroubles<SurveyedTrouble["cause"]>> = new Map();
  #observer: Peer | undefined;
  #askedAt = Number.NEGATIVE_INFINITY;

  /** @param beginRound - returns the function that converts each status of that round */
  constructor(kind: "queues" | "stores", beginRound: (peer: Peer) => (status: QueueStatus) => Status) {
    this.#kind = kind;
    this.#beginRound = beginRound;
  }

  /** The latest statuses, a few seconds old at most. A status whose leader has gone since is left out. */
  async read(observer: PeerPages): Promise<Survey<Status>> {
    // In `hearsay up`, the peer that made the cached request may have been killed since, so a new observer asks again.
    if (observer.peer !== this.#observer) this.invalidate();
    this.#observer = observer.peer;
    this.#rounds ??= new PollCache(({ all }) => all.length);
    const answer = await this.#rounds.read(() => this.#survey(observer));
    const gone = observer.peer.peers().filter(({ status }) => status === "dead" || status === "left");
    const goneIds = new Set<string | null | undefined>(gone.map(({ id }) => id));
    const all = answer.all.map((one) => {
      if (!one.status?.replicas.some(({ role, peer }) => role === "leader" && goneIds.has(peer.id))) return one;
      this.invalidate();
      return { ...one, status: null, error: "its leader has just stopped" };
    });
    return { ...answer, all };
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
  async #survey(observer: PeerPages): Promise<Survey<Status>> {
    const ask = (at: number): Promise<Round<Status>> => Promise.race([this.#ask(observer, at), overdue()]);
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
  async #ask({ who, peer }: PeerPages, at: number): Promise<Round<Status>> {
    const known = await listQueuesAndStoresWithin(peer, { waitMs: roundMaxMs });
    const unopened = unopenedQueues(peer);
    for (const name of unopened.keys())
      if (!known.some((listing) => listing.name === name)) known.push({ name, replicas: 0, workers: 0 });
    const listings = known.filter(({ name }) => isStore(name) === (this.#kind === "stores"));
    listings.sort((one, other) => (one.name < other.name ? -1 : 1));
    const answerOf = this.#beginRound(peer);
    // Nothing is polled while there are no readers, so after such a gap it is unknown whether a trouble has persisted.
    const earlier = now() - this.#askedAt > freshMs ? undefined : this.#troubles;
    const histories = new Map<string, LastingTroubles<SurveyedTrouble["cause"]>>();
    let isInDoubt = false;
    const all = await Promise.all(
      listings.slice(0, surveyedMax).map(async (listing): Promise<Surveyed<Status>> => {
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
        return { name: storeOfQueue(name) ?? name, status: status && answerOf(status), error, troubles };
      }),
    );
    this.#troubles = histories;
    this.#askedAt = now();
    return { answer: { at: now(), observer: who, total: listings.length, all }, isInDoubt };
  }
}

/**
 * Rejects when a round takes too long. The timeouts of a frozen peer in `hearsay up` never fire, so its round would
 * otherwise block all later ones.
 */
export async function overdue(): Promise<never> {
  await sleep(3 * roundMaxMs, undefined, { ref: false });
  throw new RequestFailure(503, "timeout", "the peer that asks the leaders is not responding");
}

/** What the status of a queue and that of a store have in common. */
export function replicationOf({
  copies,
  missingCopies,
  voting,
  replicas,
}: Pick<QueueStatus, keyof ReplicationAnswer>): ReplicationAnswer {
  return {
    copies,
    missingCopies,
    voting,
    replicas: replicas.map(({ id, address, ...replica }) => ({ peer: { id, name: null, address }, ...replica })),
  };
}
