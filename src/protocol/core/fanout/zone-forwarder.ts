import type { PooledConnection } from "../links/connection.ts";
import type { Straight } from "../model/message.ts";
import { zoneOf } from "../model/reserved-tags.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import { broadcastLimits, LaneQueue } from "../session/lane.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";

/** The batches that this relay passes on over one connection. */
interface Outlet {
  readonly member: Session;
  readonly link: PooledConnection;
  /** The frames that wait while the connection is congested. Each holds a reference to its batch. */
  readonly waiting: LaneQueue<{ readonly frame: Straight; readonly bytes: number; readonly since: number }>;
  /** The publishers that must be told when the connection ends. */
  readonly publishers: Set<Session>;
}

/**
 * The relay's side of zone relays: passes the batches of other zones' publishers on to the peers that they name.
 *
 * A relay neither waits for acks nor retransmits. Members acknowledge to the publisher, which still has each batch. So
 * if a frame may be lost, the relay only has to say so.
 *
 * Specification: docs/internals/protocol/broadcast.md#zone-relays
 */
export class ZoneForwarder {
  readonly #sessions: Sessions;
  readonly #context: SessionContext;
  readonly #zone: string | undefined;
  readonly #outlets = new Map<PooledConnection, Outlet>();
  /** The peers of this zone by fingerprint, and the list of present peers from which that was built. */
  readonly #members = new Map<number, Session>();
  #present: readonly Session[] = [];

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
    this.#context = sessions.context;
    this.#zone = zoneOf({ tags: this.#context.self.tags ?? {} });
  }

  /** Passes a frame on to the peers in its `passTo`. */
  pass(now: number, publisher: Session, { passTo = [], ...received }: Straight): void {
    const bytes = queuedBytesOf(received.batch);
    let frame: Straight | undefined;
    for (const { process, after } of passTo) {
      const outlet = this.#outletTo(now, process);
      if (outlet === undefined || outlet.waiting.bytes + bytes > broadcastLimits.queueBytes) {
        publisher.sendControl({ type: "pass-failed", process });
        continue;
      }
      // Members with the same predecessor share the frame, so that it is encoded only once.
      if (frame?.after !== after) frame = { ...received, heard: 0, wantsReceipt: false, after };
      this.#enqueue(now, outlet, publisher, frame, bytes);
    }
  }

  /** A pooled connection has opened, closed, or stopped being congested. */
  onConnectionChanged(now: number, link: PooledConnection): void {
    const outlet = this.#outlets.get(link);
    if (outlet === undefined) return;
    if (this.#context.links.isOpen(link)) {
      this.#write(now, outlet);
      return;
    }
    this.#outlets.delete(link);
    while (outlet.waiting.size > 0) outlet.waiting.shift().frame.batch.release?.();
    const process = outlet.member.fingerprint >>> 0;
    for (const publisher of outlet.publishers) publisher.sendControl({ type: "pass-failed", process });
  }

  /**
   * Finds the session of a publisher whose batch a relay has passed on. The relay's connection does not prove where the
   * batch comes from, so its signature is verified.
   *
   * @returns undefined if the frame must be dropped. The publisher then gets no ack, and sends the batch directly
   */
  publisherOf(relay: Session, { batch, isRetained }: Straight): Session | undefined {
    const { members, self } = this.#context;
    const record = members.get(batch.origin);
    if (!isRetained || batch.origin === self.contact.id || zoneOf(record) === undefined) return undefined;
    if (zoneOf(members.get(relay.process.id)) !== this.#zone || self.signatures.verify(batch) !== "believed")
      return undefined;
    const { table } = this.#sessions;
    return record!.epoch === batch.epoch ? table.open(record!) : table.find(batch.origin, batch.epoch);
  }

  #enqueue(now: number, outlet: Outlet, publisher: Session, frame: Straight, bytes: number): void {
    const { publishers, member, waiting } = outlet;
    if (!publishers.has(publisher)) {
      for (const other of publishers) if (!other.isPresent) publishers.delete(other);
      publishers.add(publisher);
    }
    member.markBroadcastUse(now);
    frame.batch.hold?.();
    waiting.push({ frame, bytes, since: now });
    this.#write(now, outlet);
  }

  #write(now: number, { link, waiting }: Outlet): void {
    while (waiting.size > 0 && !link.isCongested) {
      const { frame, since } = waiting.shift();
      const ageMs = frame.ageMs + Math.max(0, now - since - 1);
      this.#context.links.sendOnConnection(link, ageMs === frame.ageMs ? frame : { ...frame, ageMs });
      frame.batch.release?.();
    }
  }

  /** The outlet to a peer of this zone. A missing connection is requested for later batches. */
  #outletTo(now: number, fingerprint: number): Outlet | undefined {
    const { dialer } = this.#sessions;
    const member = this.#membersAt(now).get(fingerprint);
    if (member === undefined) return undefined;
    if (!dialer.isLinked(now, member)) dialer.prepare(now, member);
    const { link } = member;
    if (link?.capabilities.zoneRelays !== true || !this.#context.links.isOpen(link)) return undefined;
    if (!this.#outlets.has(link))
      this.#outlets.set(link, { member, link, waiting: new LaneQueue(), publishers: new Set() });
    return this.#outlets.get(link);
  }

  #membersAt(now: number): ReadonlyMap<number, Session> {
    const present = this.#sessions.table.present(now);
    if (present !== this.#present) {
      this.#present = present;
      this.#members.clear();
      for (const session of present) {
        const zone = zoneOf(this.#context.members.get(session.process.id));
        if (zone !== undefined && zone === this.#zone) this.#members.set(session.fingerprint >>> 0, session);
      }
    }
    return this.#members;
  }
}
