import { isObserver, isUndialable, zoneOf } from "../model/reserved-tags.ts";
import type { OutboundBatch } from "../session/broadcast-sender.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";
import type { ZonePath } from "../session/zone-path.ts";
import { backoffMs } from "../timing/backoff.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import { ZoneRelaySuccession } from "./zone-relay-succession.ts";

/** A path is in doubt if an ack that should come at once takes this long. */
const doubtAfterMs = 400;
/** The same while this peer closes, which gives up after half a second without progress. */
const closingDoubtAfterMs = 150;
/** How often the acks are checked while one is due. */
const checkIntervalMs = 100;
/** A check that is later than this may precede acks that arrived while this process was blocked. */
const punctualMs = 10;
/** How long a peer gets its batches directly after a doubt. Each attempt that fails delays messages, so the pause grows. */
const pauses = { firstMs: 2_000, maxMs: 120_000 } as const;

/** A peer's debt of acks. */
interface Wait {
  /** Its oldest unacknowledged frame, and since when that has been the oldest. */
  readonly number: number;
  readonly since: number;
  /** Since when it has owed an ack for any frame. */
  readonly owingSince: number;
}

/**
 * The publisher's side of zone relays: chooses one relay in each other zone, and returns to direct links whenever a path
 * is in doubt. `zone-relay-succession.ts` replaces a zone relay that is merely late, `session/zone-path.ts` has the rules
 * of a path, and `zone-forwarder.ts` the relay's side.
 *
 * A needless doubt costs only bytes, so no attempt is made to tell a failure from a delay.
 *
 * Specification: docs/internals/protocol/broadcast.md#zone-relays
 */
export class ZoneRelays {
  readonly #sessions: Sessions;
  readonly #context: SessionContext;
  readonly #zone: string | undefined;
  readonly #timer: Timer;
  readonly #succession: ZoneRelaySuccession;
  /** The peers that owe an ack. */
  readonly #waits = new Map<Session, Wait>();
  /** The number of recent doubts about each peer, and until when it is neither a relay nor a member. */
  readonly #doubts = new WeakMap<Session, { readonly count: number; readonly until: number }>();
  #isClosing = false;

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
    this.#context = sessions.context;
    this.#zone = zoneOf({ tags: this.#context.self.tags ?? {} });
    this.#timer = this.#context.io.timers.add("check-zone-relays", (now) => this.#check(now));
    this.#succession = new ZoneRelaySuccession(this.#context.io.load);
  }

  /**
   * Updates the relays and their members before a retained batch is sent.
   *
   * @param all - the present peers, by their hash distance from this one, so that publishers choose different relays
   * @returns the number of members, which is the number of copies that this peer saves
   */
  assign(now: number, all: readonly Session[]): number {
    if (this.#zone === undefined) return 0;
    const zones = new Map<string, Session[]>();
    for (const session of all) {
      const zone = this.#zoneOf(session);
      // Trees carry large batches until relays save enough copies, so nothing else may ask for this link.
      if (zone !== undefined && !this.#sessions.dialer.isLinked(now, session))
        this.#sessions.dialer.prepare(now, session, all.length);
      if (zone === this.#zone) continue;
      if (zone === undefined || !this.#isSound(now, session)) session.broadcastOut.zonePath.fallBack(now);
      else if (zones.has(zone)) zones.get(zone)!.push(session);
      else zones.set(zone, [session]);
    }
    let count = 0;
    for (const sessions of zones.values()) count += this.#assignInZone(now, sessions);
    if (count > 0) this.#watch(now);
    return count;
  }

  /** A relay could not pass batches on to the process with this fingerprint. */
  onPassFailed(now: number, relay: Session, fingerprint: number): void {
    for (const session of this.#sessions.table.all) {
      const { via, hasPassed } = session.broadcastOut.zonePath;
      const isMeant = session.fingerprint >>> 0 === fingerprint && via === relay.broadcastOut.zonePath;
      if (isMeant && hasPassed) this.doubt(now, session);
    }
  }

  /** This peer is about to leave, and waits for its last acks. */
  hurry(): void {
    this.#isClosing = true;
  }

  /** Returns a peer to its direct link for a while. If it is a relay, its members return until they get another. */
  doubt(now: number, session: Session): void {
    if (!session.broadcastOut.zonePath.isUsed) return;
    const last = this.#doubts.get(session);
    const count = last !== undefined && now < last.until + pauses.maxMs ? last.count : 0;
    this.#doubts.set(session, { count: count + 1, until: now + backoffMs(count, pauses.firstMs, pauses.maxMs) });
    if (session.broadcastOut.zonePath.isRelay) this.#succession.end(now, session);
    session.broadcastOut.zonePath.fallBack(now);
  }

  /** @returns the number of members */
  #assignInZone(now: number, sessions: readonly Session[]): number {
    let relay =
      sessions.find(({ broadcastOut }) => broadcastOut.zonePath.isRelay) ??
      this.#succession.choose(sessions.filter((one) => this.#mayRelay(one)));
    if (relay === undefined) return 0;
    if (this.#succession.isDue(now, relay)) relay = this.#handOver(now, relay, sessions);
    for (const session of sessions) {
      const { zonePath } = session.broadcastOut;
      if (session !== relay && zonePath.via === undefined) zonePath.join(now, relay.broadcastOut.zonePath, this.#watch);
    }
    return sessions.length - 1;
  }

  /** @returns the zone relay from now on */
  #handOver(now: number, relay: Session, sessions: readonly Session[]): Session {
    const { zonePath } = relay.broadcastOut;
    const candidates = sessions.filter((one) => one.broadcastOut.zonePath.via === zonePath && this.#mayRelay(one));
    const next = this.#succession.replace(now, relay, candidates);
    if (next === undefined) return relay;
    // The successor may have to dial its members first, and that failure must not lengthen their pauses.
    for (const session of sessions) this.#doubts.delete(session);
    zonePath.handOver(now, next.broadcastOut.zonePath);
    return next;
  }

  #zoneOf({ process }: Session): string | undefined {
    const record = this.#context.members.get(process.id);
    return record?.epoch === process.epoch ? zoneOf(record) : undefined;
  }

  /** Whether a peer can be a relay or a member. Every fault is left to the rules of the direct link. */
  #isSound(now: number, session: Session): boolean {
    const { link, reach, broadcastOut } = session;
    if (link?.capabilities.zoneRelays !== true || reach !== "healthy" || session.isSuspect) return false;
    if (broadcastOut.pace !== "prompt" || broadcastOut.isReportingLoss) return false;
    return now >= (this.#doubts.get(session)?.until ?? longAgo);
  }

  /** An observer may leave at any moment, and the links of a peer that can't be dialed may lead through other zones. */
  #mayRelay({ process }: Session): boolean {
    const record = this.#context.members.get(process.id)!;
    return !isObserver(record) && !isUndialable(record);
  }

  readonly #watch = (now: number): void => this.#timer.setBy(now + checkIntervalMs);

  /** Doubts each peer that has owed an ack for too long. */
  #check(now: number): void {
    const waits = new Map(this.#waits);
    this.#waits.clear();
    const behind = new Set<ZonePath>();
    const isPunctual = now - this.#timer.dueAt <= punctualMs;
    for (const session of this.#sessions.table.all) {
      const { zonePath, queue } = session.broadcastOut;
      if (isPunctual && zonePath.isRelay && this.#succession.judge(now, session)) this.#requestMemberAcks(zonePath);
      if (!zonePath.owesAck) continue;
      const oldest = queue.first!;
      const { number } = oldest.frame;
      const last = waits.get(session);
      const wait = last?.number === number ? last : { number, since: now, owingSince: last?.owingSince ?? now };
      // A large batch can take longer than the timeout to transfer, so reported progress extends the deadline.
      const since = Math.max(wait.since, zonePath.isRelay ? (session.link?.progressAt ?? longAgo) : longAgo);
      const dueAt = this.#isClosing
        ? since + closingDoubtAfterMs
        : this.#context.io.delays.deadline(undefined, since, doubtAfterMs);
      if (now >= dueAt) this.doubt(now, session);
      else this.#waits.set(session, wait);
      const expectedAt = Math.max(wait.owingSince, directAckAt(oldest));
      if (expectedAt < now && now >= this.#context.io.delays.deadline(undefined, expectedAt, doubtAfterMs))
        behind.add(zonePath);
    }
    if (behind.size > 0) this.#doubtSlowRelays(now, behind);
    if (this.#waits.size > 0) this.#watch(now);
  }

  /** Asks for what each member has so far. An `ack-request` would wait for the batches at the late zone relay. */
  #requestMemberAcks(relay: ZonePath): void {
    for (const { broadcastOut, broadcastIn } of this.#sessions.table.all)
      if (broadcastOut.zonePath.via === relay) broadcastIn.sendAck("receipt");
  }

  /**
   * A relay with a slow link acknowledges steadily, but holds its whole zone to that speed. If it receives slowly, it
   * falls behind itself. If it sends slowly, all its members do, whereas a single member may just be busy. A handover
   * can't replace this rule: a slow sender's own acks are prompt, and the other peers' links may be just as slow.
   */
  #doubtSlowRelays(now: number, behind: ReadonlySet<ZonePath>): void {
    for (const session of this.#sessions.table.all) {
      const { zonePath } = session.broadcastOut;
      if (zonePath.isRelay && (behind.has(zonePath) || zonePath.members.every((member) => behind.has(member))))
        this.doubt(now, session);
    }
  }
}

/**
 * When a batch would have been acknowledged without relays. A batch's age alone would blame a relay for the publisher's
 * own uplink. So this takes the delay of the first ack, and scales it to the copies that the uplink would have to carry.
 */
function directAckAt({ publishedAt, ackedAt, readers, savedCopies }: OutboundBatch): number {
  if (ackedAt === undefined) return never;
  return publishedAt + ((ackedAt - publishedAt) * readers) / Math.max(1, readers - savedCopies);
}
