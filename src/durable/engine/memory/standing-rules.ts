/**
 * Keeps a queue's pause, limits and schedules in force when only standbys are left of its group.
 *
 * A standby has no copy, and continues with an empty queue after a recovery. Jobs that are added then must still not start
 * while the queue is paused, or faster than its limits allow. So each leader announces those rules, and a standby that has
 * recovered takes no call until it has set them again.
 *
 * Schedules are too large to be announced, so a standby reads them from the leader whenever one is set or removed. It does
 * not hear of their runs. A restored schedule therefore begins anew, and one of BullMQ, which only a worker can advance,
 * repeats the run that the standby has last seen.
 */
import type { Bytes } from "../../../peer/api/messages/payload.ts";
import { repeatDelayMs } from "../../queue/group/condition.ts";
import type { Group } from "../../queue/group/group.ts";
import { scheduleIn, shiftedRecord, splitName } from "../../queue/model/export-items.ts";
import type { EntryRecord } from "../../queue/model/records.ts";
import { runRecordOf } from "../../queue/model/schedule-entry.ts";
import type { Command, ResultOf } from "../../queue/protocol/commands.ts";
import { decodeMessage, encodeMessage, type Reply } from "../../queue/protocol/messages.ts";
import type { ReplicaHost } from "../replica-host.ts";
import { requestOf, resultIn } from "./contents.ts";
import type { MemoryHost, QueueRules } from "./hosts.ts";

/** The command that sets a schedule in an empty queue. */
function commandFor(entry: EntryRecord, number: number): Command {
  const [name, schedule] = [splitName(entry)[1], scheduleIn(entry)!];
  const [run, timing] = [runRecordOf(name, schedule), schedule.timing];
  return timing === undefined
    ? { name: "import", number, args: { isRestore: true }, records: [run, entry] }
    : { name: "setSchedule", number, args: { name, timing }, records: [run] };
}

/** What one replica remembers of its queue's rules. */
export class StandingRules {
  /** Whether the replica has yet to set the rules of the history that it has continued without a copy. */
  isRestoring = false;
  readonly #group: Group;
  #rules: QueueRules | undefined;
  /** The schedules as they were last read, with times on this machine's clock. */
  #schedules: { readonly sum: number; readonly entries: readonly EntryRecord[] } = { sum: 0, entries: [] };
  #isStandby = false;
  #isReading = false;

  constructor(group: Group) {
    this.#group = group;
  }

  /** What the replica announces while it leads. Undefined if the queue has no rules. */
  announced(host: ReplicaHost): QueueRules | undefined {
    if (this.isRestoring) return this.#rules;
    const rules = host.summaryOf(this.#group.queue)?.rules as QueueRules | undefined;
    return rules?.isPaused || rules?.scheduleSum || Object.keys(rules?.settings ?? {}).length > 0 ? rules : undefined;
  }

  /** Call it after each change of the announcements. */
  follow(leader: MemoryHost | undefined, isStandby: boolean): void {
    this.#isStandby = isStandby;
    if (leader === undefined || this.isRestoring) return;
    this.#rules = leader.rules;
    if (!leader.rules?.scheduleSum) this.#schedules = { sum: 0, entries: [] };
    if (!this.#isReading) void this.#keepSchedules();
  }

  /** Call it when the replica asks for a recovery without a copy. It ends early if another replica leads instead. */
  async restore(host: ReplicaHost, isOver: () => boolean): Promise<void> {
    const [group, rules] = [this.#group, this.#rules];
    if (rules === undefined || this.isRestoring) return;
    this.isRestoring = true;
    const commands: Command[] = [{ name: "configure", number: 1, args: { settings: rules.settings } }];
    if (rules.isPaused) commands.push({ name: "pause", number: 2, args: {} });
    for (const entry of this.#schedules.entries) commands.push(commandFor(entry, commands.length + 1));
    const sender = group.newProducer();
    for (const command of commands) {
      const request = encodeMessage(requestOf("change", sender, command));
      for (let failures = 0; !group.changes.isEnded && !isOver(); failures++) {
        const reply = await host.forward(group.queue, request, host.survey.hosts[0]?.peer ?? "");
        if (decodeMessage<Reply>(reply as Bytes)?.ok) break;
        await group.changes.until(isOver, repeatDelayMs(failures));
      }
    }
    this.isRestoring = false;
  }

  async #keepSchedules(): Promise<void> {
    const group = this.#group;
    const isDue = (): boolean => this.#isStandby && (this.#rules?.scheduleSum ?? 0) !== this.#schedules.sum;
    this.#isReading = true;
    for (let failures = 0; isDue() && !group.changes.isEnded;) {
      const [{ leader }, sum] = [group, this.#rules!.scheduleSum];
      const entries = await this.#readSchedules();
      if (entries === undefined) await group.backOff(leader, failures++);
      else if (this.#rules?.scheduleSum) this.#schedules = { sum, entries };
    }
    this.#isReading = false;
  }

  /** @returns undefined if no leader has answered */
  async #readSchedules(): Promise<EntryRecord[] | undefined> {
    const group = this.#group;
    const entries: EntryRecord[] = [];
    for (let hasMore = true; hasMore;) {
      const after = entries.length === 0 ? undefined : splitName(entries.at(-1)!)[1];
      const request = requestOf("status", group.self, { name: "schedules", number: 0, args: { after } });
      const leader = group.leader?.replica.term ? group.leader : undefined;
      const { value, records = [] } = resultIn<ResultOf<"schedules">>(await group.call(leader, request)) ?? {};
      if (value === undefined) return undefined;
      for (const record of records) entries.push(shiftedRecord(record, -value.skewMs) as EntryRecord);
      hasMore = value.hasMore;
    }
    return entries;
  }
}
