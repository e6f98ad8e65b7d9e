/** Warns of lost messages that the application would otherwise never learn of. */
import { unretainedSeqMin } from "../../../protocol/core/model/batch.ts";
import type { Gap } from "../../../protocol/core/peer-events.ts";
import { gapText } from "../events/gap-event.ts";
import type { ApplicationEvent } from "../events/peer-events.ts";
import { WarningLimit } from "../events/warning-limit.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { adminReaders, type Reader, type SubscriptionIndex } from "./subscription-index.ts";

/** What {@link LossWarnings} needs from its peer. */
export interface LossSources {
  readonly schedule: Schedule;
  readonly events: { has(type: "overflow"): boolean };
  readonly inOrder: SubscriptionIndex;
  readonly inAnyOrder: SubscriptionIndex;
  warn(message: string): void;
}

/** The warnings about `gap` and `overflow` events of one peer that have no listener. A logger listens to both. */
export class LossWarnings {
  readonly #sources: LossSources;
  readonly #gaps = new WarningLimit();
  readonly #overflows = new WarningLimit();
  /** The gaps in what this peer has fetched at its start. In a busy network, every new peer has some. */
  readonly #backlogGaps = new WeakSet<Gap>();
  #hasCaughtUp = false;

  constructor(sources: LossSources) {
    this.#sources = sources;
  }

  /** Call it for each event when it is emitted, which may be long before its delivery. */
  onEmitted(event: ApplicationEvent): void {
    if (event.type === "caught-up") this.#hasCaughtUp = true;
    if (event.type === "gap" && !this.#hasCaughtUp && event.first < unretainedSeqMin) this.#backlogGaps.add(event);
  }

  /**
   * Warns if a reader may have missed something. A peer fetches the messages of all topics, also those from before its
   * start, so it has gaps even if it reads no topic, or only new messages.
   */
  onUnheardGap(gap: Gap): void {
    const { inOrder, inAnyOrder } = this.#sources;
    const isAffected = (reader: Reader): boolean =>
      !adminReaders.has(reader) && !reader.handlesGaps && (reader.asksForHistory || !this.#backlogGaps.has(gap));
    if (![...inOrder.all, ...inAnyOrder.all].some(isAffected)) return;
    this.#warn(this.#gaps, gap.origin, `${gapText(gap)}. To reload your state then, listen with peer.on("gap")`);
  }

  /** A subscription has ended before its loop reached the `overflow` error, which comes after the buffered messages. */
  onUnthrownOverflow(topic: string | undefined, message: string): void {
    if (!this.#sources.events.has("overflow")) this.#warn(this.#overflows, topic ?? "*", message);
  }

  #warn(limit: WarningLimit, subject: string, message: string): void {
    const text = limit.admit(subject, this.#sources.schedule.now, () => message);
    if (text !== undefined) this.#sources.warn(text);
  }
}
