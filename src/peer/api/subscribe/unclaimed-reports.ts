/** Reports direct messages that were acknowledged to their sender, and then dropped. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { UnclaimedEvent } from "../events/unclaimed-event.ts";
import { WarningLimit } from "../events/warning-limit.ts";
import type { Schedule } from "../scheduling/schedule.ts";

/** After a report of single messages, further ones with that sender, topic and cause are collected for this long. */
const collectMs = 1_000;

/** What {@link UnclaimedReports} needs from its peer. */
export interface ReportSources {
  readonly schedule: Schedule;
  readonly events: { has(type: "unclaimed"): boolean };
  emit(event: UnclaimedEvent): void;
  warn(message: string): void;
}

/** Dropped messages from one sender on one topic. */
export interface Loss {
  readonly topic: string;
  readonly origin: PeerId;
  count: number;
}

/** Emits `unclaimed` events, or prints warnings if that event has no listener. */
export class UnclaimedReports {
  readonly #sources: ReportSources;
  readonly #warnings = new WarningLimit();
  /** The losses that are not reported yet, by sender, topic and cause. An entry stays for a second after its report. */
  readonly #collected = new Map<string, Loss & { readonly why: string }>();
  /** A loop can be left after its peer has closed. No event is delivered then, so only a warning can report the loss. */
  #isEnded = false;

  constructor(sources: ReportSources) {
    this.#sources = sources;
  }

  /** Reports one message, at once unless more come in a row. Safe to call during a core input. */
  collect({ topic, origin }: Omit<Loss, "count">, why: string): void {
    const key = `${origin} ${why} ${topic}`;
    const loss = this.#collected.get(key) ?? { topic, origin, count: 0, why };
    if (this.#isEnded && this.#collected.size === 0) queueMicrotask(() => this.end());
    if (!this.#collected.has(key)) this.#sources.schedule.soon(() => this.#reportCollected(key));
    this.#collected.set(key, loss);
    loss.count++;
  }

  /** Reports the messages that are still being collected, because the peer ends. */
  end(): void {
    for (const loss of this.#collected.values()) if (loss.count > 0) this.report(loss, loss.why);
    this.#collected.clear();
    this.#isEnded = true;
  }

  report({ topic, origin, count }: Loss, why: string): void {
    const { events, schedule } = this.#sources;
    const what = count === 1 ? "1 direct message" : `${count} direct messages`;
    const message = `dropped ${what} on ${JSON.stringify(topic)} from ${origin}: ${why}`;
    const isHeard = !this.#isEnded && events.has("unclaimed");
    const warning = isHeard ? undefined : this.#warnings.admit(topic, schedule.now, () => message);
    if (warning !== undefined) this.#sources.warn(warning);
    this.#sources.emit({ type: "unclaimed", topic, origin, count, message });
  }

  #reportCollected(key: string): void {
    const loss = this.#collected.get(key);
    if (loss === undefined || loss.count === 0) {
      this.#collected.delete(key);
      return;
    }
    this.report(loss, loss.why);
    loss.count = 0;
    this.#sources.schedule.after(collectMs, () => this.#reportCollected(key));
  }
}
