/** The leader's side of events: it has them logged while any process listens, and streams the log to each such process. */
import type { Client } from "../../deployment/service.ts";
import { reservedBytes } from "../group/members.ts";
import { eventsAfter } from "../machine/events.ts";
import { contentBytes } from "../model/records.ts";
import type { Answer } from "../protocol/messages.ts";
import { type Host, Link } from "./host.ts";

/** A `subscribe` may overtake the listener's announcement, so events are logged this long without one. */
const announcementMs = 60_000;
/** Events are logged this long after a listener was taken for dead. It may come back, and must find what it has missed. */
const absenceMs = 600_000;
/** The news that a process has died may follow the end of its announcement by this long. */
const verdictMs = 5_000;

/**
 * A page for each job would cost as much as the job, and while the queue has a backlog, a short wait goes unnoticed. So
 * events are collected for `gatherMs` while jobs wait, and for `longGatherMs` while more than `longBacklog` do.
 */
const gatherMs = 5;
const longGatherMs = 25;
const longBacklog = 100;

class ListenerLink extends Link {
  client: Client;
  /** The ID of the last event that the process has. Undefined if it no longer listens. */
  #after: number | undefined;
  /** Whether the listener is behind, or events have been collected for long enough. */
  #isDue = false;
  #cancelWait: (() => void) | undefined;

  constructor(host: Host, client: Client) {
    super(host, client.name);
    this.client = client;
  }

  pump(): void {
    const { queue, limits, context } = this.host;
    const after = this.#after;
    const hasEvents = after !== undefined && queue.state.events > 0 && queue.state.lastEventId > after;
    if (!this.isFree || !(hasEvents || this.isGreeted)) return;
    if (!this.isGreeted && !this.#isDue && queue.waiting > 1 && queue.running.size > 0) {
      this.#cancelWait ??= context.after(queue.waiting > longBacklog ? longGatherMs : gatherMs, () => {
        this.#cancelWait = undefined;
        this.#isDue = true;
        this.pump();
      });
      return;
    }
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    const page = hasEvents ? eventsAfter(queue, after, limits.pageBytes) : [];
    this.#isDue = page.length > 0 && page.at(-1)!.id < queue.state.lastEventId;
    // An event from before this process has joined can exceed its payload limit.
    const maxBytes = (this.client.maxPayloadBytes ?? Number.POSITIVE_INFINITY) - reservedBytes;
    const records = page.map((event) => (contentBytes(event) <= maxBytes ? event : { ...event, data: "" }));
    this.call("events", { records, after }, this.#take);
  }

  protected begin(): void {
    this.call("events", {}, this.#take);
  }

  protected reset(): void {
    this.#after = undefined;
  }

  readonly #take = ({ after }: Answer<"events">): void => {
    this.#after = after;
    this.markEstablished();
  };
}

/** The listeners of one server. */
export class Listeners {
  readonly #host: Host;
  readonly #links = new Map<string, ListenerLink>();
  /** When each listener has vanished, by the monotonic clock, until it is known why. */
  readonly #vanished = new Map<string, number>();
  /** Set while events are logged for a listener that is not announced yet, or was taken for dead. */
  #expectation: { readonly until: number; cancel(): void } | undefined;
  #proposed: boolean | undefined;

  constructor(host: Host) {
    this.#host = host;
    this.#proposed = host.queue.state.isListened;
    // The last leader may have been waiting for a listener, which may also have run in that leader's process.
    if (this.#proposed) this.#expect(absenceMs);
  }

  /** Has events logged from now on. */
  subscribe(): void {
    this.#expect(announcementMs);
  }

  greeted(name: string): void {
    this.#links.get(name)?.greeted();
  }

  /** Follows the clients. */
  changed(): void {
    const { context } = this.#host;
    const clients = new Map(context.clients.filter(({ listens }) => listens).map((one) => [one.name, one]));
    for (const [name, link] of this.#links) {
      if (clients.has(name)) continue;
      link.close();
      this.#links.delete(name);
      this.#vanished.set(name, context.monotonicMs);
    }
    for (const [name, at] of this.#vanished) {
      const status = context.statusOf(name);
      const isRecent = context.monotonicMs - at < verdictMs;
      if (isRecent && (status === "silent" || status === "exited")) this.#expect(absenceMs);
      if (!isRecent || status !== "running") this.#vanished.delete(name);
    }
    for (const [name, client] of clients) {
      const known = this.#links.get(name);
      const link = known ?? new ListenerLink(this.#host, client);
      link.client = client;
      if (known !== undefined) continue;
      this.#links.set(name, link);
      link.open();
    }
  }

  /** Whether events must be logged, unless that was last proposed. The caller must propose it. */
  takeIsListened(): boolean | undefined {
    const isListened = this.#links.size > 0 || this.#expectation !== undefined;
    if (isListened === this.#proposed) return undefined;
    this.#proposed = isListened;
    return isListened;
  }

  /** A change has failed, so the state machine may not know whether to log events. */
  forgetIsListened(): void {
    this.#proposed = undefined;
  }

  review(): void {
    for (const link of this.#links.values()) link.pump();
  }

  #expect(forMs: number): void {
    const { context } = this.#host;
    const until = context.monotonicMs + forMs;
    if (until <= (this.#expectation?.until ?? 0)) return;
    this.#expectation?.cancel();
    const cancel = context.after(forMs, () => {
      this.#expectation = undefined;
      this.#host.review();
    });
    this.#expectation = { until, cancel };
  }
}
