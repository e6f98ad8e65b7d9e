/**
 * Refuses the processes of releases 0.5 and 0.6, whose queue protocol this release does not speak, and the replicas of
 * 0.7, which would continue without a majority. A process of 0.7 can still call a leader, and run its jobs.
 *
 * They can't be made to ignore our announcements. If we ignored theirs, each side would choose its own leader, and the
 * queue would split. So they stay members and keep their place in the order of succession. Such a replica never counts
 * as a copy, and is never told that another one has its jobs.
 */
import type { ExtensionHooks } from "../../api/extension.js";
import { lruSet } from "../../core/collections/lru.js";
import { encodeRetiredRefusal, type Refusal } from "../protocol/messages.js";
import { formatOf, type Member } from "./members.js";

/** The oldest format whose requests this release can read. It is that of release 0.7. */
const oldestFormat = 3;
const reportedMax = 1_000;

/** What the operator must do about a retired member. */
export const upgradePath =
  "first upgrade all of the queue's processes to 0.8, one release at a time, or stop them all and start the new release on the same files";

/** Whether no request can pass between a member and this release. */
export const hasRetiredFormat = (member: Member): boolean => formatOf(member) < oldestFormat;

/** Whether a member's release is too old for one of its roles. */
export function isRetired(member: Member): boolean {
  return hasRetiredFormat(member) || (member.replica !== undefined && member.replica.kind === undefined);
}

function explain(subject: string, release: string): string {
  return `${subject} runs release ${release}, which cannot share a queue with 0.9 or later: ${upgradePath}`;
}

/** The error message for a retired member, with the remedy. */
export function whyRetired(member: Member): string {
  const role = member.replica ? "replica" : member.worker ? "worker" : "process";
  return explain(`the ${role} at ${member.address}`, ["0.5", "0.6"][formatOf(member) - 1] ?? "0.7");
}

/** Emits `storage` once for each retired process of a queue. */
export class RetiredMembers {
  readonly #queue: string;
  readonly #hooks: ExtensionHooks;
  /** By the ID of the peer. */
  readonly #reported = new Map<string, true>();

  constructor(queue: string, hooks: ExtensionHooks) {
    this.#queue = queue;
    this.#hooks = hooks;
  }

  membersChanged(members: readonly Member[]): void {
    for (const member of members) if (hasRetiredFormat(member)) this.report(member);
  }

  /** A replica of 0.7 is reported only when it meets one of this release, because it may serve all callers until then. */
  report(member: Member): Refusal {
    const reason = whyRetired(member);
    this.#report(member.id, reason);
    return { ok: false, reason };
  }

  /**
   * Answers a request in a retired format. A process that only adds jobs announces nothing, so its request is the first
   * sign that it exists. That process includes the refusal's reason in the error of its call.
   */
  refuse(peerId: string): Uint8Array {
    const reason = explain(`the process at ${this.#hooks.peer(peerId)?.address ?? peerId}`, "0.5 or 0.6");
    this.#report(peerId, reason);
    return encodeRetiredRefusal(reason);
  }

  #report(peerId: string, reason: string): void {
    if (this.#reported.has(peerId)) return;
    lruSet(this.#reported, peerId, true, reportedMax);
    const message = `in the queue ${JSON.stringify(this.#queue)}, ${reason}`;
    this.#hooks.schedule.soon(() => this.#hooks.emit({ type: "storage", code: "release-too-old", path: "", message }));
  }
}
