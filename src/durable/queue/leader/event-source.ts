/** The leader's side of events: it logs them while any member listens, and streams the log to each such member. */

import { fits } from "../group/members.ts";
import { type EventHead, idsPerMs } from "../model/event-log.ts";
import { sourceOf, takePage } from "../model/pages.ts";
import { idOf, type JobRecord } from "../model/records.ts";
import { Link } from "../replication/link.ts";
import type { Term } from "../replication/term.ts";

/**
 * A new listener's `subscribe` may overtake its announcement, so events are logged for this long even if no listener is
 * announced.
 */
const announcementMs = 60_000;
/**
 * Events are logged for this long after a listener was declared dead. It may come back, and must then find what it has
 * missed.
 */
const absenceMs = 600_000;

/**
 * How long events are collected before a page is sent: `gatherMs` while jobs are waiting, and `longGatherMs` while more
 * than `longBacklog` are.
 */
const gatherMs = 5;
const longGatherMs = 25;
const longBacklog = 100;

class ListenerLink extends Link {
  /** Whether the listener is behind, in which case the next page is sent without a wait. */
  #wasPageFull = false;

  protected reset(): void {}

  protected async serve(): Promise<never> {
    const { copy, group } = this.term;
    const { events } = copy.store;
    let { after } = await this.call("events", {});
    this.markReconciled();
    for (;;) {
      await this.until(() => this.isGreeted || (after !== undefined && events.hasAfter(after)));
      await this.#gather(after);
      const page = after === undefined ? [] : takePage(sourceOf(events.after(after)), group.pageBytes);
      this.#wasPageFull = page.length > 0 && page.at(-1)!.id < events.lastId;
      // An event from before this member joined can exceed its payload limit.
      const records = page.map((event) => (fits(event, this.member) ? event : { ...event, data: "" }));
      ({ after } = await this.call("events", { records, after }));
    }
  }

  /**
   * Waits for more events, because a page for each job would cost as much as the job. While the queue has a backlog, a
   * short wait goes unnoticed. Otherwise it waits only one turn, so that the reply to the call that caused the events
   * goes first.
   */
  async #gather(after: number | undefined): Promise<void> {
    const { copy, group, changes } = this.term;
    const { index, events } = copy.store;
    const isBacklogged = (): boolean => index.waiting > 1 && index.running.size > 0;
    if (after === undefined || this.isGreeted || !events.hasAfter(after)) return;
    if (!isBacklogged() || this.#wasPageFull) await group.schedule.runner.nextTurn();
    else await changes.until(() => !isBacklogged(), index.waiting > longBacklog ? longGatherMs : gatherMs);
  }
}

/** Numbers and logs a leader's events, and keeps a link to each member that listens. */
export class EventSource {
  readonly #term: Term;
  /** By member name. */
  readonly #links = new Map<string, ListenerLink>();
  /** Set while events are logged for a listener that is not announced yet, or was taken for dead. */
  #expectation: { readonly until: number; cancel(): void } | undefined;

  constructor(term: Term) {
    this.#term = term;
  }

  /** Whether events are logged, because a member listens or is expected to. */
  get isOn(): boolean {
    return this.#links.size > 0 || this.#expectation !== undefined;
  }

  /** Logs events from now on. @returns the ID that they follow */
  subscribe(): number {
    this.#expect(this.#term.group.schedule.now + announcementMs);
    return this.#term.copy.store.events.lastId;
  }

  /** Logs an event if {@link isOn}. */
  emit(head: EventHead, job?: JobRecord, data = ""): void {
    // The head is changed in place. Callers pass a new object, and copying it would slow each event.
    if (!this.isOn) return;
    if (job !== undefined) Object.assign(head, { id: idOf(job), key: job.key || undefined });
    if (job?.dedupeKey) Object.assign(head, { dedupeKey: job.dedupeKey });
    this.log(head, data);
  }

  /** @returns the event's ID */
  log(head: EventHead, data: string): number {
    const { store, now } = this.#term.copy;
    const previousId = store.events.lastId;
    // BullMQ reads the failure of a last attempt as two events, and each needs an ID.
    const id = Math.max(previousId + (head.attempts === undefined ? 1 : 2), now * idsPerMs);
    this.#term.write({ type: "event", id, previousId, head: JSON.stringify(head), data });
    return id;
  }

  greeted(member: string): void {
    this.#links.get(member)?.greeted();
  }

  membersChanged(): void {
    this.#expect(this.#term.group.listenerLostAt + absenceMs);
    const listeners = this.#term.group.members.filter(({ listens }) => listens);
    for (const [name, link] of this.#links) {
      if (listeners.some((member) => member.name === name)) continue;
      link.close();
      this.#links.delete(name);
    }
    for (const member of listeners)
      if (!this.#links.has(member.name)) this.#links.set(member.name, new ListenerLink(this.#term, member));
  }

  end(): void {
    this.#expectation?.cancel();
    for (const link of this.#links.values()) link.close();
  }

  #expect(until: number): void {
    const { schedule } = this.#term.group;
    if (until <= (this.#expectation?.until ?? schedule.now)) return;
    this.#expectation?.cancel();
    const cancel = schedule.after(until - schedule.now, () => {
      this.#expectation = undefined;
    });
    this.#expectation = { until, cancel };
  }
}
