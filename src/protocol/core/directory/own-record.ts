/**
 * A peer's own record. The peer refutes a false claim about itself by renewing the record, with a higher incarnation
 * than any that was claimed for it.
 */

import type { ComponentSelf } from "../component.ts";
import { type PeerProfile, type PeerRecord, profileOf } from "../model/record.ts";
import type { Signatures } from "../model/signatures.ts";
import type { Timer, Timers } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";

/** The shortest pause between two refutations. It must be shorter than the time to refute an accusation. */
const pauseMinMs = 100;
/**
 * Two processes with the same identity would refute each other forever, so the pause between refutations grows up to
 * this limit.
 */
const pauseMaxMs = 30_000;

/**
 * Holds and renews one peer's own record. Each change raises the incarnation, and so replaces a pending refutation.
 *
 * Specification: docs/internals/protocol/directory.md, "Records".
 */
export class OwnRecord {
  readonly #writable: Writable<OwnRecord> = this;
  readonly record: PeerRecord;
  readonly #signatures: Signatures;
  readonly #refuteTimer: Timer;
  #refutedAt = longAgo;
  #pauseMs = pauseMinMs;
  /** The highest incarnation of a wrong claim. A refutation must exceed it. */
  #above = 0;

  /** The first incarnation is the epoch. `refuted` spreads the record of each refutation. */
  constructor(self: ComponentSelf, timers: Timers, refuted: (now: number, record: PeerRecord) => void) {
    const { contact, epoch, signatures } = self;
    const { id, address } = contact;
    this.#signatures = signatures;
    this.#refuteTimer = timers.add("refute-claims", (now) => {
      this.#refutedAt = now;
      refuted(now, this.change({}));
    });
    this.record = signatures.sign({ id, address, epoch, incarnation: epoch, hasLeft: false, ...profileOf(self) });
  }

  /**
   * Schedules the refutation of an accusation against the current incarnation. An accusation against a higher one
   * counts only together with a record of that incarnation, which {@link onNewerRecord} refutes.
   */
  onAccused(now: number): void {
    this.#scheduleRefutation(now, this.record.incarnation, pauseMinMs);
  }

  /** Others know a record of this peer that is newer than its own. */
  onNewerRecord(now: number, record: PeerRecord): void {
    // One newer record may be left from before a restart, if the clock was ahead. Repeated ones come from another
    // process with this identity. The two would refute each other forever, so back off.
    const isSoon = now - this.#refutedAt < 4 * this.#pauseMs;
    this.#pauseMs = isSoon ? Math.min(pauseMaxMs, this.#pauseMs * 1.5) : pauseMinMs;
    this.#scheduleRefutation(now, record.incarnation, this.#pauseMs);
  }

  change(changes: Partial<PeerProfile & Pick<PeerRecord, "hasLeft" | "address">>): PeerRecord {
    this.#refuteTimer.clear();
    const incarnation = Math.max(this.record.incarnation, this.#above) + 1;
    this.#writable.record = this.#signatures.sign({ ...this.record, ...changes, incarnation });
    return this.record;
  }

  #scheduleRefutation(now: number, incarnation: number, pauseMs: number): void {
    this.#above = Math.max(this.#above, incarnation);
    this.#refuteTimer.setBy(Math.max(now, this.#refutedAt + pauseMs));
  }
}
