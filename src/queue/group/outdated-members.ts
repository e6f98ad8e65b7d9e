/**
 * Refuses the processes of a queue that run a release before 0.9. No request passes between them and this release.
 *
 * They can't be made to ignore our announcements. If we ignored theirs, each side would choose its own leader, and the
 * queue would split. So they stay members and keep their place in the order of succession. Such a replica never counts
 * as a copy, and is never told that another one has its jobs.
 */
import type { ExtensionHooks } from "../../api/extension.js";
import { lruSet } from "../../core/collections/lru.js";
import type { Refusal } from "../protocol/messages.js";
import { type Member, rulesVersion } from "./members.js";

const reportedMax = 1_000;

const upgradePath = "stop all of the queue's processes, and start the new release on the same files";

/** Whether a member's release is too old to share a queue with this one. */
export function isOutdated({ rules = 0 }: Member): boolean {
  return rules < rulesVersion;
}

/** The error message for an outdated process, with the remedy. */
export function whyOutdated(address: string): string {
  return `the process at ${address} runs a release before 0.9, which cannot share a queue with a later one: ${upgradePath}`;
}

/** Emits `storage` once for each outdated process of a queue. */
export class OutdatedMembers {
  readonly #queue: string;
  readonly #hooks: ExtensionHooks;
  /** By the ID of the peer. */
  readonly #reported = new Map<string, true>();
  #peerIds: readonly string[] = [];

  constructor(queue: string, hooks: ExtensionHooks) {
    this.#queue = queue;
    this.#hooks = hooks;
  }

  /** Whether a peer is among the outdated members. */
  has(peerId: string): boolean {
    return this.#peerIds.includes(peerId);
  }

  membersChanged(members: readonly Member[]): void {
    this.#peerIds = members.filter(isOutdated).map(({ id }) => id);
    for (const peerId of this.#peerIds) this.refuse(peerId);
  }

  /** Reports a peer. @returns the reply to its requests, whose reason it includes in the errors of its calls */
  refuse(peerId: string): Refusal {
    const reason = whyOutdated(this.#hooks.peer(peerId)?.address ?? peerId);
    if (!this.#reported.has(peerId)) {
      lruSet(this.#reported, peerId, true, reportedMax);
      const message = `in the queue ${JSON.stringify(this.#queue)}, ${reason}`;
      const event = { type: "storage", code: "release-too-old", path: "", message } as const;
      this.#hooks.schedule.soon(() => this.#hooks.emit(event));
    }
    return { ok: false, reason };
  }
}
