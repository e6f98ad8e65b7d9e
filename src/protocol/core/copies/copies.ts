/**
 * A frame on one TCP connection waits 200 ms for a lost packet, and twice as long for each further loss. Several
 * connections are rarely all held up at once. So while packets are being lost, small frames also travel through other
 * peers, as *copies*. Their receiver takes whichever arrives first.
 *
 * A copy needs an alarm (`loss-alarm.ts`), room in the budget (`copy-budget.ts`), and a process that keeps up.
 */

import type { ComponentContext } from "../component.ts";
import type { History } from "../history/history.ts";
import { repairOf } from "../history/repair-sender.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { Batch, MessageId } from "../model/batch.ts";
import type { Neighbor } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { CopyControl } from "../model/message.ts";
import type { CopyRules } from "../plumtree/plumtree.ts";
import { sample } from "../random.ts";
import { lateMinMs } from "../session/loss-detector.ts";
import type { CallCopies, NudgedSession } from "../session/nudger.ts";
import type { SessionContext } from "../session/session.ts";
import { CopyBudget } from "./copy-budget.ts";
import { LossAlarm } from "./loss-alarm.ts";

/** Limit for the payload of a copy. More takes several packets, which reveal each other's loss. */
const payloadMaxBytes = 4_096;
/** The size of a copy on the wire without its payload: its fields, its signature, and the headers of TLS and TCP. */
const overheadBytes = 350;
/** An older batch is no longer urgent, and most peers have it. */
const ageMaxMs = 1_000;
/** How many of the last batches are copied when an alarm begins. */
const recentMax = 4;
/** A late call is copied through this many peers at each nudge. More would hold up each other's connections. */
const relaysPerNudge = 3;
/** How long the ack of a call may take beyond the round trip. A request and its reply may each wait several times. */
const callMarginMs = 12;
/** A process that was blocked or starved within this time sends no copies, because they would add to its load. */
const responsiveMinMs = 2_000;
const none: readonly Neighbor[] = [];

/** What the copies need from the other components. */
interface CopySources extends Pick<SessionContext, "links" | "members" | "nudger" | "self"> {
  readonly history: History;
  /** Writes the batches that direct fan-out holds back for peers that don't subscribe to them. */
  writeHeld(now: number): void;
}

/**
 * Sends the copies of retained batches, and of the frames in reliable lanes.
 *
 * Invariants:
 * - Without an alarm, nothing is sent, and no timer runs.
 * - A copy is a frame that its receiver could also get without an alarm, and discards as a duplicate in the same way.
 *
 * Specification: docs/internals/protocol/sessions.md#copies
 */
export class Copies implements CopyRules, CallCopies {
  readonly #budget: CopyBudget;
  readonly #alarm: LossAlarm;
  readonly #sources: CopySources;
  readonly #io: ComponentContext<never>;
  /** The last batches that came by direct fan-out while no copies were sent. */
  readonly #recent: MessageId[] = [];

  constructor(sources: CopySources, io: ComponentContext<never>) {
    this.#sources = sources;
    this.#io = io;
    const { links, self } = sources;
    const partners = () => this.#partners();
    this.#budget = new CopyBudget({ links, self: self.contact, partners, onRoom: (now) => this.#begin(now) }, io);
    this.#alarm = new LossAlarm({ links, partners: () => (this.#budget.isUplinkFull ? [] : partners()) }, io);
    sources.nudger.useCopies(this);
  }

  /** A receiver has reported that one of this peer's frames was late. */
  onLateReport(now: number): void {
    if (!this.#sources.nudger.detector.confirms(now)) return;
    this.#sources.nudger.allow(now);
    this.#alarm.raise(now);
    this.#begin(now);
  }

  receive(now: number, connection: PooledConnection, frame: CopyControl): void {
    if (frame.type === "uplink-probe")
      this.#sources.links.sendOnConnection(connection, { type: "uplink-ack", nonce: frame.nonce });
    else if (frame.type === "uplink-ack") this.#budget.onAck(now, frame.nonce);
    else if (frame.type === "loss-alarm") {
      this.#alarm.receive(now, frame);
      this.#begin(now);
    }
  }

  /** This peer has just sent a retained batch of its own, by any route. */
  onPublished(now: number, batch: Batch): void {
    this.#sources.nudger.detector.wrote(now, batch.publishedAt);
    // Peers that only retain the batch can pass it on to a subscriber whose own frame is lost.
    if (this.#isWanted(now, batch)) this.#sources.writeHeld(now);
    this.#budget.onPublished(now);
  }

  /** A new batch has come by direct fan-out. */
  onDirectBatch(now: number, batch: Batch): void {
    const { origin, epoch, seq } = batch;
    if (this.isOn(now)) this.passOn(now, batch, this.#io.neighbors);
    else if (this.#recent.push({ origin, epoch, seq }) > recentMax) this.#recent.shift();
  }

  /** Copies a new batch that is on no tree, as a `repair` that nobody has asked for. @returns those that got a copy */
  passOn(now: number, id: MessageId, neighbors: readonly Neighbor[]): readonly Neighbor[] {
    const { history, self } = this.#sources;
    const retained = history.get(id);
    if (retained === undefined || now - retained.arrivedAt > ageMaxMs) return none;
    const chosen = this.choose(now, retained.batch, neighbors);
    if (chosen.length === 0) return none;
    // Direct fan-out leaves the signature unchecked, and neighbors drop a peer that passes on a forgery.
    if (retained.from === "origin" && self.signatures.verify(retained.batch) !== "believed") return none;
    const copy = repairOf(now, retained);
    for (const { link } of chosen) this.#io.send(link, copy);
    return chosen;
  }

  /** Chooses the neighbors that get a copy of a batch, and charges the budget. If that runs out, chance decides. */
  choose(now: number, batch: Batch, neighbors: readonly Neighbor[]): readonly Neighbor[] {
    if (!this.#isWanted(now, batch)) return none;
    const others = neighbors.filter(({ contact, isCongested }) => contact.id !== batch.origin && !isCongested);
    return this.#affordable(now, batch, sample(this.#io.random, others, others.length));
  }

  /** Begins to send copies, if there is both an alarm and room for them. */
  #begin(now: number): void {
    if (!this.isOn(now)) return;
    // The first loss shows only when TCP has repaired it. Other peers may still be waiting for the same batch.
    for (const id of this.#recent.splice(0)) this.passOn(now, id, this.#io.neighbors);
  }

  /**
   * Loss inflates a session's own estimate of the round trip, often beyond TCP's timeout. The shortest round trips to
   * the neighbors don't rise, and few peers are farther away than all neighbors. So the farthest one sets the limit.
   */
  callWaitMs(now: number, { process, reliableOut }: NudgedSession): number | undefined {
    if (!this.#copiesCalls(now)) return undefined;
    const { delays, neighbors } = this.#io;
    const tripsMs = neighbors.flatMap(({ contact }) => delays.minRttMs(contact.id) ?? []);
    // A new neighbor's only sample may include TCP's timeout.
    const doubtfulMs = Math.min(...tripsMs) + lateMinMs;
    const farthestMs = Math.max(0, ...tripsMs.filter((ms) => ms < doubtfulMs));
    const rttMs = delays.minRttMs(process.id) ?? reliableOut.minRtt.rttMs(now) ?? farthestMs;
    return callMarginMs + Math.ceil(Math.min(rttMs, farthestMs));
  }

  /** Sends the unacknowledged frames of a session's reliable lane through random relays. */
  copyCalls(now: number, { link, reliableOut }: NudgedSession): void {
    if (!this.#copiesCalls(now)) return;
    const { links, self } = this.#sources;
    const others = this.#connections().filter((other) => other !== link && !other.isCongested);
    let relays = sample(this.#io.random, others, relaysPerNudge);
    for (const frame of reliableOut.unacked(now)) {
      // The receiver accepts frames only in order, so a relay that misses one gets none of the later ones.
      relays = this.#isWanted(now, frame.batch) ? this.#affordable(now, frame.batch, relays) : [];
      if (relays.length === 0) return;
      const signed = self.signatures.sign(frame);
      for (const relay of relays) links.sendOnConnection(relay, signed);
    }
  }

  /** Whether this peer sends copies. If only the budget is missing, this starts its trial. */
  isOn(now: number): boolean {
    return this.#alarm.isOn(now) && this.#sources.links.responsiveMs >= responsiveMinMs && this.#budget.hasRoom(now);
  }

  /** In a larger network, most relays would first have to dial the receiver. */
  #copiesCalls(now: number): boolean {
    return this.#sources.members.present <= smallNetworkMax && this.isOn(now);
  }

  #isWanted(now: number, { payloadBytes }: Batch): boolean {
    return payloadBytes <= payloadMaxBytes && this.isOn(now);
  }

  #affordable<Receiver>(now: number, { payloadBytes }: Batch, receivers: readonly Receiver[]): Receiver[] {
    return receivers.filter(() => this.#budget.take(now, payloadBytes + overheadBytes));
  }

  /** The connections to peers that take part in alarms and samples. */
  #partners(): PooledConnection[] {
    return this.#connections().filter(({ capabilities }) => capabilities.alarms);
  }

  #connections(): PooledConnection[] {
    const { links, members } = this.#sources;
    return links.pooledPeers().flatMap((id) => (members.isPresent(id) && links.to(id, members.get(id)!.epoch)) || []);
  }
}
