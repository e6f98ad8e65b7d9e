/**
 * Emits `queue-trouble` in each process that has a queue open. Only the leader knows the jobs, and its log may go
 * unread. So it publishes its findings in the queue's presence list.
 */

import type { QueueTroubleCause } from "../../../peer/api/events/queue-trouble-event.ts";
import type { Presence } from "../../../peer/api/maps/shared-maps.ts";
import { json } from "../../../peer/api/messages/payload.ts";
import { queuePrefix } from "../../../peer/api/outbound/queue-name-hints.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Group } from "../group/group.ts";
import { describeShortage, ownServicesOf, runningReplicasOf } from "../group/voter-shortage.ts";
import { contentOf, storeOfQueue, titleOf } from "../model/store-name.ts";
import type { QueueStatus } from "../types.ts";
import { LastingTroubles } from "./lasting-troubles.ts";
import { disagreementOf, shortageOf, type Trouble, troublesOf, upgradeTroubleOf } from "./troubles.ts";

/**
 * The delay between a change and the next sample. A process reports a trouble after at most two such delays (the
 * leader's and its own) plus the grace period.
 */
const samplePauseMs = 2_000;
const graceMs = 8_000;
const presenceKey = "troubles";

/**
 * A new value of `QueueTroubleCause` would break exhaustive `switch` statements in applications. So a new cause is
 * reported as the `detail` of an existing one.
 */
type Cause = QueueTroubleCause | "differing-copies";

const resolutions: Readonly<Record<Cause, string>> = {
  "differing-copies": "no longer has replicas that disagree about copies",
  "missing-copies": "has enough copies again",
  "no-worker": "no longer waits for a worker",
  "nearly-full": "is no longer nearly full",
  paused: "is no longer paused",
};

/**
 * For each peer, the one queue that reports that the shared space is full. Otherwise hundreds of queues might report the same
 * trouble. The remedy for stores differs, so they have a reporter of their own.
 */
const sharedReporters = { jobs: new WeakMap<Peer, TroubleWatch>(), keys: new WeakMap<Peer, TroubleWatch>() };

/** Samples the troubles of one queue in one process. It has a timer only after a change, or during a grace period. */
export class TroubleWatch {
  readonly #peer: Peer;
  readonly #group: Group;
  readonly #presence: Presence;
  /** Gives undefined unless this process leads. */
  readonly #status: () => QueueStatus | undefined;
  readonly #reporters: WeakMap<Peer, TroubleWatch>;
  readonly #lasting = new LastingTroubles<Cause>(graceMs);
  /** This process's entry in JSON. */
  #published: string | undefined;
  #cancelSample: (() => void) | undefined;

  constructor(peer: Peer, group: Group, status: () => QueueStatus | undefined) {
    this.#peer = peer;
    this.#group = group;
    this.#presence = peer.presence(queuePrefix + group.queue);
    this.#status = status;
    this.#reporters = sharedReporters[contentOf(group.queue)];
  }

  /** Schedules a sample, because the members or the jobs may have changed. */
  changed(): void {
    if (this.#group.changes.isEnded) return;
    this.#cancelSample ??= this.#group.schedule.after(samplePauseMs, () => this.#sample());
  }

  end(): void {
    this.#cancelSample?.();
    this.#stopReportingShared();
    this.#publish(undefined);
  }

  #sample(): void {
    const { queue, hooks, schedule } = this.#group;
    this.#cancelSample = undefined;
    // A draining peer reports no troubles. The drain itself reports what it waits for, and the rest of the application
    // may be shutting down too.
    if (this.#peer.isDraining) {
      this.#publish(undefined);
      return;
    }
    const status = this.#status();
    const found = status && troublesOf(status, () => hooks.hasTopicWorker(queue));
    this.#publish(found?.length ? found : undefined);
    const disagreement = disagreementOf(this.#group.replicas);
    const troubles = [
      ...(found ?? this.#heard()).map((one) => this.#withOwnRemedy(one)),
      ...(disagreement ? [disagreement] : []),
    ];
    for (const { cause, text, remedy } of this.#lasting.update(this.#withoutRepeated(troubles), schedule.now)) {
      const isResolved = !this.#lasting.isLasting(cause);
      // The message names the directory, because processes that were meant to share one may each have their own by
      // mistake.
      const where = hooks.dataDirectory ? `. This process uses the data directory ${hooks.dataDirectory.path}` : "";
      const message = `${titleOf(queue)} ${isResolved ? resolutions[cause] : `${text}: ${remedy}${where}`}`;
      const kind = cause === "differing-copies" ? ({ cause: "missing-copies", detail: cause } as const) : { cause };
      const store = storeOfQueue(queue);
      hooks.emit({ type: "queue-trouble", queue, ...(store !== undefined && { store }), ...kind, isResolved, message });
    }
    if (this.#lasting.isUndecided) this.changed();
  }

  /** The leader publishes one remedy for all processes, but the one for missing voters depends on the reader's service. */
  #withOwnRemedy(trouble: Trouble): Trouble {
    const { queue, hooks, leader, replicas } = this.#group;
    const shortage = leader?.replica.shortage;
    if (trouble.cause !== "missing-copies" || shortage === undefined) return trouble;
    return { ...trouble, ...describeShortage(queue, shortage, runningReplicasOf(replicas), ownServicesOf(hooks)) };
  }

  /**
   * Leaves out a shared trouble that another queue reports. A trouble that this queue has already reported is kept, or
   * it would seem resolved.
   */
  #withoutRepeated(troubles: readonly Trouble<Cause>[]): readonly Trouble<Cause>[] {
    if (!troubles.some(({ isShared }) => isShared)) this.#stopReportingShared();
    else if (!this.#reporters.has(this.#peer)) this.#reporters.set(this.#peer, this);
    if (this.#reporters.get(this.#peer) === this) return troubles;
    return troubles.filter(({ isShared, cause }) => !isShared || this.#lasting.isLasting(cause));
  }

  #stopReportingShared(): void {
    if (this.#reporters.get(this.#peer) === this) this.#reporters.delete(this.#peer);
  }

  /**
   * The troubles that the leader has published. A shortage of replicas is computed here, so it is also found without a
   * leader.
   */
  #heard(): Trouble[] {
    const { leader, replicas } = this.#group;
    const shortage = shortageOf(this.#group.queue, replicas.length, leader?.replica.copies ?? 1);
    const entry = this.#presence.list().find(({ key, peer }) => key === presenceKey && peer.id === leader?.id);
    const published = entry === undefined ? [] : knownTroubles(entry.payload);
    const isExplained = (leader?.replica.shortage ?? leader?.replica.startWait) !== undefined;
    if (shortage === undefined || isExplained) return published;
    // The usual remedy, such as removing the peers, would let this directory begin the upgrade beside the old processes.
    const { upgradeWait } = this.#group;
    return [...published, upgradeWait === undefined ? shortage : upgradeTroubleOf(upgradeWait)];
  }

  #publish(value: readonly Trouble[] | undefined): void {
    const text = JSON.stringify(value);
    if (text === this.#published || this.#group.schedule.isEnded) return;
    try {
      if (value === undefined) this.#presence.untrack(presenceKey);
      else this.#presence.track(presenceKey, json(value));
      this.#published = text;
    } catch {
      // Full shared maps refuse the entry. This process still reports the trouble, and the next sample tries again.
    }
  }
}

/**
 * For how long a queue's leader has been publishing a trouble, at least. 0 if it is too new to be published. Every peer
 * has the presence list, so this works without opening the queue.
 */
export function publishedForMs(peer: Peer, { name, leader }: QueueStatus, cause: string): number {
  const entries = peer.presence(queuePrefix + name).list();
  const entry = entries.find(({ key, peer }) => key === presenceKey && peer.id === leader);
  if (entry === undefined || !knownTroubles(entry.payload).some((trouble) => trouble.cause === cause)) return 0;
  return Math.max(0, peer.now() - entry.writtenAt);
}

/** Parses published troubles, and drops those that a later release has written with another cause or format. */
function knownTroubles(payload: Buffer): Trouble[] {
  try {
    return (JSON.parse(payload.toString()) as Trouble[]).filter(({ cause }) => Object.hasOwn(resolutions, cause));
  } catch {
    return [];
  }
}
