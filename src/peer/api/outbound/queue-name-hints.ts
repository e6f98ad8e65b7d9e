/**
 * Notices calls that confuse a topic with a durable queue of the same name. `enqueue`, `dispatch` and `work` sound as
 * if they belonged to a queue, and nothing fails when they are mixed with one: the jobs just never run.
 */
import type { TopicRole } from "../../../protocol/core/model/message.ts";
import type { NoWorkerEvent } from "../events/call-events.ts";
import type { SharedMaps } from "../maps/shared-maps.ts";
import { warnOnce } from "../options/process-warning.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { isWantedTopic } from "../topics/topic.ts";

/** The prefix of a queue's internal presence list and topic. */
export const queuePrefix = "\u0001hearsay/queue/";

/**
 * A queue or subscription may start at the same time as the first message. The check waits this long, so that this peer
 * has learned of them.
 */
const checkDelayMs = 5_000;
/** Bounds memory, because an application may use a topic per user. */
const topicsMax = 1_000;

/** What the checks need from their peer. */
interface HintSources {
  readonly schedule: Schedule;
  readonly maps: SharedMaps;
}

/** The checks of one peer. They use only local knowledge, send nothing, and warn at most once per topic. */
export class QueueNameHints {
  readonly #sources: HintSources;
  readonly #unchecked = new Set<string>();
  readonly #reported = new Set<string>();

  constructor(sources: HintSources) {
    this.#sources = sources;
  }

  /** Schedules a warning for the case that the topic has no subscriber, but a durable queue has the same name. */
  enqueued(topic: string): void {
    if (this.#unchecked.size === 0) this.#sources.schedule.after(checkDelayMs, () => this.#checkEnqueued());
    if (this.#unchecked.size < topicsMax) this.#unchecked.add(topic);
  }

  /** Adds the likely cause to the event, if a queue has the name of its topic. */
  explain(event: NoWorkerEvent): NoWorkerEvent {
    if (!this.#isQueue(event.topic)) return event;
    const hint = "A queue has this name, but its workers get only jobs from queue.add(), not from peer.dispatch()";
    return { ...event, message: `${event.message}. ${hint}` };
  }

  /** Whether any live peer has this role for a topic. */
  isOffered(role: TopicRole, topic: string): boolean {
    return this.#sources.schedule.runner.call((core) =>
      core.peers().some(({ id, epoch, status, isSelf }) => {
        if (id === undefined || (status !== "alive" && status !== "suspect")) return false;
        if (isSelf) return core.topics.own.entries([role]).some((entry) => isWantedTopic(entry.topic, topic));
        return (core.topics.of(id, epoch)?.match(role, topic) ?? 0) > 0;
      }),
    );
  }

  #checkEnqueued(): void {
    const topics = [...this.#unchecked];
    this.#unchecked.clear();
    const { warn = (message) => warnOnce(message, "HearsayWarning", "HEARSAY_QUEUE_SLIP") } =
      this.#sources.schedule.runner;
    for (const topic of topics) {
      if (this.#reported.has(topic) || !this.#isQueue(topic) || this.isOffered("subscribes", topic)) continue;
      this.#reported.add(topic);
      warn(
        `peer.enqueue() publishes to the topic ${JSON.stringify(topic)}, which has no subscriber. It adds no job to the queue of that name: call queue.add() for that`,
      );
    }
  }

  #isQueue(name: string): boolean {
    return this.#sources.maps.values("presence", queuePrefix + name).length > 0;
  }
}
