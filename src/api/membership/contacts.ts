/**
 * Confirms that other candidates still answer this process, for the option `atLeast` of `Peer.elect`.
 *
 * The member list can't do that. A process that is cut off hears no verdicts, and distrusts its own suspicions, so it
 * lists the others as alive for minutes. So it asks them, and each answer renews a lease.
 */
import type { PeerId } from "../../core/model/identity.js";
import type { Schedule } from "../scheduling/schedule.js";
import { Lease } from "./lease.js";

/** How often contact is renewed and checked. */
const renewMs = 1_000;
/** How long an answer counts, from the sending of its question. It outlasts a few lost packets. */
const leaseMs = 4_000;
/** A process notices within this much running time that it is cut off. */
export const noticeMaxMs = leaseMs + renewMs;

/** What {@link Contacts} needs from its peer. */
export interface ContactSources {
  readonly schedule: Schedule;
  /** See `Caller.ping`. */
  readonly caller: { ping(id: PeerId, ended: (isAnswered: boolean) => void): () => void };
  /** Makes the elections call {@link Contacts.confirm} again. */
  reviewSoon(): void;
}

interface Contact {
  askedAt: number;
  /** When the last answered question was sent. */
  confirmedAt: number;
  /** Whether a question is unanswered. No second one is sent meanwhile, because the session retransmits the first. */
  isAwaited: boolean;
  giveUp?: () => void;
}

/** The contact of one election. */
interface Support {
  /** The candidates that count. */
  readonly ids: readonly PeerId[];
  /** It outlasts the loss of one candidate, so that another has time to answer. */
  readonly lease: Lease;
}

/** The leases of one peer, which all its elections share. It sends nothing while no election needs it. */
export class Contacts {
  readonly #sources: ContactSources;
  readonly #contacts = new Map<PeerId, Contact>();
  readonly #elections = new Map<object, Support>();
  #isTickDue = false;

  constructor(sources: ContactSources) {
    this.#sources = sources;
  }

  /** Whether `count` of these peers are in contact. It keeps their leases until {@link release}. */
  confirm(election: object, ids: readonly PeerId[], count: number): boolean {
    const { schedule } = this.#sources;
    const { now } = schedule;
    this.#tickLater();
    const known = ids.map((id) => ({ id, contact: this.#contactOf(id) }));
    known.sort((one, other) => other.contact.confirmedAt - one.contact.confirmedAt);
    const latest = known[count - 1]!.contact.confirmedAt;
    const lease = this.#elections.get(election)?.lease ?? new Lease(schedule, leaseMs);
    lease.renew(latest);
    this.#elections.set(election, { ids, lease });
    // While enough peers answer promptly, the others are not asked.
    for (const { id, contact } of now - latest <= 1.5 * renewMs ? known.slice(0, count) : known) {
      if (!contact.isAwaited && now - contact.askedAt >= renewMs / 2) this.#ask(now, id, contact);
    }
    return now < lease.endsAt;
  }

  release(election: object): void {
    this.#elections.delete(election);
  }

  #contactOf(id: PeerId): Contact {
    const longAgo = Number.MIN_SAFE_INTEGER;
    const contact = this.#contacts.get(id) ?? { askedAt: longAgo, confirmedAt: longAgo, isAwaited: false };
    this.#contacts.set(id, contact);
    return contact;
  }

  #ask(now: number, id: PeerId, contact: Contact): void {
    const { caller, reviewSoon } = this.#sources;
    contact.askedAt = now;
    contact.isAwaited = true;
    contact.giveUp = caller.ping(id, (isAnswered) => {
      contact.isAwaited = false;
      if (!isAnswered) return;
      if (now - contact.confirmedAt > 2 * renewMs) reviewSoon();
      contact.confirmedAt = now;
    });
  }

  #tickLater(): void {
    const { schedule, reviewSoon } = this.#sources;
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    schedule.after(renewMs, () => {
      this.#isTickDue = false;
      const counted = new Set([...this.#elections.values()].flatMap(({ ids }) => ids));
      for (const [id, { giveUp }] of this.#contacts) {
        if (counted.has(id)) continue;
        giveUp?.();
        this.#contacts.delete(id);
      }
      if (counted.size === 0) return;
      this.#tickLater();
      reviewSoon();
    });
  }
}
