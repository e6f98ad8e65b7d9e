/**
 * Another process (an id and an epoch), and the route that frames take to it:
 * 1. Its standing link, which `dialer.ts` finds or dials.
 * 2. Without one that works, a neighbor relays the reliable lane. Unretained broadcasts then move to that lane.
 *
 * Before that, `fanout/direct-fanout.ts` decides whether a retained broadcast takes sessions at all, or a tree.
 */

import type { DirectLinks } from "../../compat/core/session/direct-links.js";
import { hashOf } from "../anti-entropy/digest-index.js";
import type { ComponentContext, ComponentSelf } from "../component.js";
import type { Directory } from "../directory/directory.js";
import type { LinkId } from "../effects.js";
import { broken } from "../invariant.js";
import { lastProgressAt, type PooledConnection } from "../links/connection.js";
import type { ConnectionPool } from "../links/connection-pool.js";
import type { Contact, Neighbor, PeerId } from "../model/identity.js";
import { type Direct, epochKey, type Receipt, type StraightMessage } from "../model/message.js";
import type { DirectFailure } from "../peer-events.js";
import { sample } from "../random.js";
import { never } from "../timing/timers.js";
import type { Topics } from "../topics/topics.js";
import type { Writable } from "../writable.js";
import type { OwnInterest } from "./interest.js";
import type { PendingRequests } from "./pending-requests.js";

/** One process of a peer, and where it listens. */
export interface PeerProcess extends Contact {
  readonly epoch: number;
}

/** Where frames of the reliable lane go: a standing link, or the link of a part, such as a neighbor's. */
export type Route = PooledConnection | LinkId;

/**
 * - `fine`: it acknowledges broadcasts in time.
 * - `stalled`: an ack is overdue, so its neighbors announce new batches to it.
 * - `unreachable`: that has lasted, though nobody suspects it. Trees and relays carry its batches.
 * - `legacy`: it runs release 0.2, which has no standing links.
 */
export type Reach = "healthy" | "stalled" | "unreachable" | "legacy";

/** What sessions need of the other parts. */
export interface SessionSources {
  readonly links: ConnectionPool;
  readonly members: Directory["table"];
  readonly topics: Topics;
  readonly maxPayloadBytes: number;
}

/** What all sessions of a peer share. */
export interface LaneContext extends SessionSources {
  readonly self: ComponentSelf;
  readonly io: Omit<ComponentContext<never>, "dial" | "send" | "close" | "emit">;
  readonly questions: PendingRequests;
  readonly ownInterest: OwnInterest;
  readonly directLinks: DirectLinks;
  send(route: Route, frame: Direct | Receipt): void;
  /** A drop-oldest lane has something due by this time. */
  checkBy(at: number): void;
  /** Reports the outcome of a request. Without a failure, it is acknowledged. */
  settle(now: number, token: number, failure?: DirectFailure): void;
  /** The payload of the replies in all sessions. */
  replyBytes(): number;
}

/** A link stays this long after its last frame of the reliable lane. An ack proves it for as long. */
export const reliableIdleMs = 60_000;

/** A link without that proof is suspect after a retransmission timeout in which nothing has come. */
const silenceMs = 1_000;

/** A 32-bit hash of a process. */
export function fingerprintOf(id: PeerId, epoch: number): number {
  return hashOf(id, epoch, []).lower | 0;
}

/** What both lanes of a session share. */
export abstract class RemoteProcess {
  readonly process: PeerProcess;
  readonly key: string;
  /** Its hash in the checksum of a broadcast's recipients. */
  readonly fingerprint: number;
  readonly link: PooledConnection | undefined = undefined;
  readonly reach: Reach = "healthy";
  /** Whether it has shown that it has standing links. */
  readonly supportsFanout: boolean = false;
  /** Whether it gets broadcasts: it is alive or suspect, or a neighbor. */
  readonly isPresent: boolean;
  /** Dials since its last ack, and whether one is under way. */
  readonly dials: number = 0;
  readonly isDialing: boolean = false;
  /** When the last dial began. */
  readonly dialedAt: number = -never;
  readonly #writable: Writable<RemoteProcess> = this;
  readonly #context: LaneContext;
  /** When the link last proved to work in both directions. */
  protected provenAt = -never;
  /** Links up to this id may be stuck. The reliable lane avoids them until a dial has got through. */
  protected stuckUpTo = -never;
  #relay: Neighbor | undefined;

  constructor({ id, address, epoch }: PeerProcess, context: LaneContext) {
    this.process = { id, address, epoch };
    this.key = epochKey({ origin: id, epoch });
    this.fingerprint = fingerprintOf(id, epoch);
    this.#context = context;
    this.isPresent = this.isListed;
  }

  /** Finds or dials a link, if one is needed. */
  abstract connect(now: number): void;

  /** The reliable lane has a new deadline. */
  abstract schedule(): void;

  /** Whether the directory has this very process as alive or suspect. */
  get isListed(): boolean {
    const { members } = this.#context;
    return members.isPresent(this.process.id) && members.get(this.process.id)?.epoch === this.process.epoch;
  }

  get isSuspect(): boolean {
    return this.#context.members.statusOf(this.process.id) === "suspect";
  }

  /** Whether the process has left, or has a successor. Unlike a death, that is certain. */
  get isOver(): boolean {
    const record = this.#context.members.get(this.process.id);
    if (record === undefined || record.epoch < this.process.epoch) return false;
    // After a clock was set back, the process with the lower epoch is the one that runs.
    return record.epoch === this.process.epoch ? record.hasLeft : !this.isConnected;
  }

  /** The reliable lane's route without a relay, if there is one. */
  get ownRoute(): Route | undefined {
    const { link } = this;
    if (link === undefined || !link.capabilities.sessions) return this.#context.directLinks.to(this.process);
    return link.link > this.stuckUpTo ? link : undefined;
  }

  get isConnected(): boolean {
    return this.isDialing || this.ownRoute !== undefined;
  }

  /** When bulk data last moved on the own route. A frame or its ack is behind that, and a copy would wait there too. */
  get progressAt(): number {
    const route = this.ownRoute;
    if (route === undefined) return -never;
    return typeof route === "number" ? this.#context.links.lastProgressOn(route) : lastProgressAt(route);
  }

  /** The route for the next frames of the reliable lane. Without an own route, this starts a dial. */
  route(now: number): Route | undefined {
    let own = this.ownRoute;
    if (own === undefined) {
      this.connect(now);
      own = this.ownRoute;
    }
    if (own !== undefined) this.#relay = undefined;
    return own ?? this.#context.io.neighbors.find((neighbor) => neighbor === this.#relay)?.link;
  }

  /** Sends a control frame of the drop-oldest lane. Without a connection, the frame is discarded. */
  sendControl(frame: StraightMessage): void {
    if (this.link !== undefined) this.#context.links.sendOnConnection(this.link, frame);
  }

  /** The process has acknowledged broadcasts, or has returned. This also resets the dial backoff. */
  markHealthy(): void {
    this.#writable.reach = "healthy";
    this.#writable.dials = 0;
  }

  /** An ack is overdue for the first time. */
  markStalled(): void {
    if (this.reach !== "healthy") broken("only a healthy session stalls");
    this.#writable.reach = "stalled";
  }

  /** An ack is overdue again. */
  markUnreachable(): void {
    if (this.reach === "healthy") broken("a session stalls before it becomes unreachable");
    this.#writable.reach = "unreachable";
  }

  /** The process's hello lacks support for direct fan-out. */
  markLegacy(): void {
    this.#writable.reach = "legacy";
  }

  /** Reverts {@link markLegacy}, because the process has turned out to support direct fan-out. */
  clearLegacy(): void {
    if (this.reach === "legacy") this.#writable.reach = "healthy";
  }

  /** The process has advertised or used direct fan-out. */
  confirmFanoutSupport(): void {
    this.#writable.supportsFanout = true;
  }

  /** A dial has begun. */
  dialStarted(now: number): void {
    if (this.isDialing) broken("a session has one dial at a time");
    this.#writable.dials++;
    this.#writable.dialedAt = now;
    this.#writable.isDialing = true;
  }

  /** The dial has succeeded, failed or been canceled. */
  dialEnded(): void {
    this.#writable.isDialing = false;
  }

  protected setLink(link: PooledConnection | undefined): void {
    this.#writable.link = link;
  }

  protected setPresent(isPresent: boolean): void {
    this.#writable.isPresent = isPresent;
  }

  /** The process has acknowledged frames that took the own route. */
  prove(now: number): void {
    this.provenAt = now;
    this.#writable.dials = 0;
  }

  /**
   * An ack is overdue, so another neighbor becomes the relay. A link that has worked lately is given up only
   * `isRepeated`: after a network split, TCP may wait as long again before it retransmits.
   *
   * @returns whether the frames must be written again
   */
  reroute(now: number, isRepeated: boolean): boolean {
    const { io, links, directLinks } = this.#context;
    const route = this.ownRoute;
    const seemsAlive = now - this.provenAt < reliableIdleMs || links.wasHeardSince(this.process.id, now - silenceMs);
    if (route !== undefined && !isRepeated && (seemsAlive || typeof route === "number")) return false;
    if (typeof route === "object") this.stuckUpTo = route.link;
    directLinks.closeTo(this.process);
    const others = io.neighbors.filter(({ contact }) => contact.id !== this.process.id);
    this.#relay = this.isListed ? sample(io.random, others, 1)[0] : undefined;
    return true;
  }
}
