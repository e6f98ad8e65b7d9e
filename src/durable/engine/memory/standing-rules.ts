/**
 * Keeps a queue's pause and limits in force when only standbys are left of its group.
 *
 * A standby has no copy, and continues with an empty queue after a recovery. Jobs that are added then must still not start
 * while the queue is paused, or faster than its limits allow. So each leader announces those rules, and a standby that has
 * recovered takes no call until it has set them again.
 */
import type { Bytes } from "../../../peer/api/messages/payload.ts";
import { repeatDelayMs } from "../../queue/group/condition.ts";
import type { Group } from "../../queue/group/group.ts";
import type { Command } from "../../queue/protocol/commands.ts";
import { decodeMessage, encodeMessage, type Reply, type Request } from "../../queue/protocol/messages.ts";
import type { ReplicaHost } from "../replica-host.ts";
import type { MemoryHost, QueueRules } from "./hosts.ts";

/** What one replica remembers of its queue's rules. */
export class StandingRules {
  /** Whether the replica has yet to set the rules of the history that it has continued without a copy. */
  isRestoring = false;
  readonly #group: Group;
  #rules: QueueRules | undefined;

  constructor(group: Group) {
    this.#group = group;
  }

  /** What the replica announces while it leads. Undefined if the queue has no rules. */
  announced(host: ReplicaHost): QueueRules | undefined {
    if (this.isRestoring) return this.#rules;
    const rules = host.summaryOf(this.#group.queue)?.rules as QueueRules | undefined;
    return rules?.isPaused || Object.keys(rules?.settings ?? {}).length > 0 ? rules : undefined;
  }

  /** Call it after each change of the announcements. */
  follow(leader: MemoryHost | undefined): void {
    if (leader !== undefined && !this.isRestoring) this.#rules = leader.rules;
  }

  /** Call it when the replica asks for a recovery without a copy. It ends early if another replica leads instead. */
  async restore(host: ReplicaHost, isOver: () => boolean): Promise<void> {
    const [group, rules] = [this.#group, this.#rules];
    if (rules === undefined || this.isRestoring) return;
    this.isRestoring = true;
    const commands: Command[] = [{ name: "configure", number: 1, args: { settings: rules.settings } }];
    if (rules.isPaused) commands.push({ name: "pause", number: 2, args: {} });
    const request = { op: "commands", lane: "change", member: group.newProducer(), commands } as Request<"commands">;
    for (let failures = 0; !group.changes.isEnded && !isOver(); failures++) {
      const reply = await host.forward(group.queue, encodeMessage(request), host.survey.hosts[0]?.peer ?? "");
      if (decodeMessage<Reply>(reply as Bytes)?.ok) break;
      await group.changes.until(isOver, repeatDelayMs(failures));
    }
    this.isRestoring = false;
  }
}
