/** Reports direct messages that were acknowledged to their sender, and then dropped. */
import type { PeerId } from "../../core/model/identity.js";
import type { UnclaimedEvent } from "../events/unclaimed-event.js";
import { WarningLimit } from "../events/warning-limit.js";
import type { Schedule } from "../scheduling/schedule.js";

/** After a report of late messages, further ones from that sender on that topic are collected for this long. */
const collectMs = 1_000;
const lateReason = "this peer's listener or subscription for that topic had already ended";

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
  /** The late messages that are not reported yet, by sender and topic. An entry stays for a second after its report. */
  readonly #late = new Map<string, Loss>();

  constructor(sources: ReportSources) {
    this.#sources = sources;
  }

  /** Reports a message whose reader has ended, at once unless more come in a row. Safe to call during a core input. */
  late({ topic, origin }: Omit<Loss, "count">): void {
    const key = `${origin} ${topic}`;
    const loss = this.#late.get(key) ?? { topic, origin, count: 0 };
    if (!this.#late.has(key)) this.#sources.schedule.soon(() => this.#reportLate(key));
    this.#late.set(key, loss);
    loss.count++;
  }

  /** Reports the late messages that are still being collected, because the peer ends. */
  end(): void {
    for (const loss of this.#late.values()) if (loss.count > 0) this.report(loss, lateReason);
    this.#late.clear();
  }

  report({ topic, origin, count }: Loss, why: string): void {
    const { events, schedule } = this.#sources;
    const what = count === 1 ? "1 direct message" : `${count} direct messages`;
    const message = `dropped ${what} on ${JSON.stringify(topic)} from ${origin}: ${why}`;
    const warning = events.has("unclaimed") ? undefined : this.#warnings.admit(topic, schedule.now, () => message);
    if (warning !== undefined) this.#sources.warn(warning);
    this.#sources.emit({ type: "unclaimed", topic, origin, count, message });
  }

  #reportLate(key: string): void {
    const loss = this.#late.get(key);
    if (loss === undefined || loss.count === 0) {
      this.#late.delete(key);
      return;
    }
    this.report(loss, lateReason);
    loss.count = 0;
    this.#sources.schedule.after(collectMs, () => this.#reportLate(key));
  }
}
