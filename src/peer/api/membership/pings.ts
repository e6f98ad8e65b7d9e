/** The pings of one peer's elections. A peer may lead a thousand of them, so they share each ping. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { type Pong, pingIntervalMs } from "./quorum.ts";

/** How long an answer counts, from the sending of its ping. It outlasts a few lost packets. */
export const leaseMs = 4_000;
/** A process has aborted its task after this much running time without contact. The margin is for late timers. */
export const noticeMaxMs = leaseMs + 1_000;

/** What {@link Pings} needs from its peer. */
export interface PingSources {
  readonly schedule: Schedule;
  /** See `Caller.ping`. */
  readonly caller: { ping(id: PeerId, timeoutMs: number): Promise<boolean> };
}

/** Asks each peer at most twice in a ping interval. */
export class Pings {
  readonly #sources: PingSources;
  readonly #recent = new Map<PeerId, Promise<Pong | undefined>>();

  constructor(sources: PingSources) {
    this.#sources = sources;
  }

  ping(id: PeerId): Promise<Pong | undefined> {
    const { schedule, caller } = this.#sources;
    return this.#recent.getOrInsertComputed(id, async () => {
      const sentAt = schedule.now;
      schedule.after(pingIntervalMs / 2, () => this.#recent.delete(id));
      return (await caller.ping(id, leaseMs)) ? { sentAt } : undefined;
    });
  }
}
