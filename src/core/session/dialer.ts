/**
 * Gives sessions their links: one that stands, or else a dial. If a link stands but seems stuck, the dial is a channel
 * of it, and `links/standing-links.ts` makes a new connection only if that channel is not accepted.
 */

import type { DownReason, LinkId } from "../effects.js";
import type { Contact } from "../identity.js";
import { type Conversation, Conversations } from "../links/handshake.js";
import { type Hello, type Message, sessionCapability, straightCapability } from "../message.js";
import type { PartIo } from "../part.js";
import { backoffMs } from "../timing/backoff.js";
import { never } from "../timing/timers.js";
import type { Session, SessionContext } from "./session.js";

/** A peer that should be present could not be dialed. */
export type DialerEvent = { readonly type: "dial-failed"; readonly contact: Contact; readonly reason: DownReason };

interface Dial extends Conversation {
  readonly session: Session;
}

/** By then TCP has repaired two lost packets. */
const dialTimeoutMs = 3_000;
/** A handshake around the world takes less. One that takes longer most likely leads nowhere. */
const quickDialMs = 1_000;
/** By who waits: how many dials may be under way, and the pauses between those to one process, which double. */
const policies = {
  reliable: { dialsMax: 64, pauseMinMs: 100, pauseMaxMs: 1_000 },
  broadcast: { dialsMax: 32, pauseMinMs: 100, pauseMaxMs: 30_000 },
  nobody: { dialsMax: 32, pauseMinMs: 5_000, pauseMaxMs: 30_000 },
} as const;
/**
 * The pause between the dials for one broadcast. A handshake takes milliseconds of processor time on both sides. If all
 * began at once, they would delay probes, and each other. So the pause grows while this process runs its timers late.
 */
const staggerMs = 4;
const lagFactor = 4;

/** The dials of all sessions. */
export class Dialer extends Conversations<Dial, DialerEvent> {
  readonly #context: SessionContext;
  /** Sessions that wait for a free dial, or for the end of a pause. */
  readonly #waiting = new Set<Session>();
  #staggeredUntil = 0;
  #hasLeft = false;

  constructor(context: SessionContext, io: PartIo<DialerEvent>) {
    super("dial-sessions", dialTimeoutMs, context.self, io);
    this.#context = context;
  }

  /** Whether a dial is under way that may still be quick. */
  get isDialing(): boolean {
    return this.all.some(({ session }) => this.#context.links.now - session.dialedAt < quickDialMs);
  }

  /** Whether a link to a process stands. The session uses it from now on. */
  isLinked(now: number, session: Session): boolean {
    if (session.link !== undefined) return true;
    const standing = this.#context.links.to(session.process.id, session.process.epoch);
    if (standing !== undefined) session.attach(now, standing);
    return standing !== undefined;
  }

  /** Whether a session still waits for its first dial. */
  isUndialed(session: Session): boolean {
    return session.dials === 0 && this.#waiting.has(session);
  }

  /** Gives a session a link if it needs one. */
  connect(now: number, session: Session): void {
    this.#waiting.delete(session);
    if (this.#hasLeft) return;
    const isServed = session.reach === "legacy" || this.isLinked(now, session);
    const isUrgent = session.hasReliableWork && session.ownRoute === undefined;
    if (session.isDialing || (!isUrgent && (isServed || !session.isPresent || !session.broadcast.needsLink))) return;
    const at = this.#dialAtOf(session);
    if (now < at) {
      this.#waiting.add(session);
      this.timer.setBy(at);
      return;
    }
    if (!isUrgent) this.#staggeredUntil = now + staggerMs + lagFactor * this.io.timers.lagMs;
    // The wait for a free dial was not the reader's fault.
    if (!isUrgent && session.dials === 0 && session.reach === "fine") session.broadcast.waitingSince = now;
    this.#dial(now, session);
  }

  /** Whether {@link build} would dial. */
  mayBuild(now: number, session: Session): boolean {
    return !this.#hasLeft && !session.isDialing && session.reach !== "legacy" && now >= this.#after(session, "nobody");
  }

  /** Dials a process for which nothing waits. The caller has a budget for that. */
  build(now: number, session: Session): void {
    if (this.mayBuild(now, session)) this.#dial(now, session);
  }

  /** Ends the dial of a session, if it has one. */
  cancel(session: Session): void {
    const dial = this.all.find((one) => one.session === session);
    if (dial !== undefined) this.close(dial);
  }

  /** The hello on a dialed link. The connection stays as a standing link, if the other side can do that. */
  receive(now: number, link: LinkId, message: Message): void {
    const dial = this.on(link)!;
    const { session } = dial;
    const { links, directLinks, observer } = this.#context;
    if (message.type !== "hello" || !this.#isFrom(session, message)) {
      this.fail(now, dial, "closed");
      return;
    }
    const standing = links.standingOf(link);
    // A relayed frame that was too large to wait will come again.
    const isUsed = session.hasReliableWork || session.reliableUsedAt >= session.dialedAt;
    const keepsLink = isUsed && (!standing || (message.capabilities & sessionCapability) === 0);
    const isIdle = !session.hasReliableWork && !session.broadcast.isAwaited;
    if (keepsLink) directLinks.adopt(now, link, session.process);
    session.dialSucceeded(now, standing);
    // The first frame tells both sides that the connection has a use. It would end with its channel otherwise.
    if (this.isLinked(now, session) && isIdle) {
      session.broadcast.sendAck("nothing");
      session.broadcastUsedAt = now;
    }
    session.routeChanged(now);
    if (keepsLink) this.remove(dial);
    else this.close(dial);
    if ((message.capabilities & straightCapability) === 0 && session.reach !== "legacy") {
      session.reach = "legacy";
      observer.lost(now, session);
    }
    this.connect(now, session);
  }

  override remove(dial: Dial): void {
    dial.session.isDialing = false;
    super.remove(dial);
  }

  override timeout(now: number): void {
    super.timeout(now);
    for (const session of [...this.#waiting]) if (this.#dialAtOf(session) <= now) this.connect(now, session);
    this.setTimer();
  }

  leave(): void {
    this.#hasLeft = true;
    this.#waiting.clear();
    this.closeAll();
  }

  protected override get nextAt(): number {
    let next = super.nextAt;
    for (const session of this.#waiting) next = Math.min(next, this.#dialAtOf(session));
    return Math.max(next, this.#context.links.now);
  }

  protected override deadlineOf(dial: Dial): number {
    if (!this.isConnected(dial)) return super.deadlineOf(dial);
    return this.io.delays.handshakeDeadline(dial.session.process.id, dial.progressAt, dial.timeoutMs);
  }

  protected failed(now: number, { session, state }: Dial, reason: DownReason): void {
    if (state === "dialing" && session.reliable.isActive && session.isListed)
      this.io.emit(now, { type: "dial-failed", contact: this.#contactOf(session), reason });
    session.routeChanged(now);
    this.connect(now, session);
  }

  #dial(now: number, session: Session): void {
    const { id, address } = this.#contactOf(session);
    session.dials++;
    session.dialedAt = now;
    session.isDialing = true;
    // A link to another process of that peer is of no use.
    const isFresh = this.#context.links.to(id, session.process.epoch) === undefined;
    this.begin(now, this.io.dial(address, id, isFresh), { session });
  }

  #dialAtOf(session: Session): number {
    if (session.hasReliableWork) return this.#after(session, "reliable");
    return Math.max(this.#after(session, "broadcast"), this.#staggeredUntil);
  }

  /** The end of the pause after a session's last dial; `never` while too many dials are under way. */
  #after({ dials, dialedAt, isListed, reliable }: Session, waiter: keyof typeof policies): number {
    const { dialsMax, pauseMinMs, pauseMaxMs } = policies[waiter];
    if (this.all.length >= dialsMax) return never;
    // An asker that the directory lacks is most likely gone.
    const limitMs = reliable.isActive && !isListed ? 8 * pauseMaxMs : pauseMaxMs;
    return dials === 0 ? -never : dialedAt + backoffMs(dials - 1, pauseMinMs, limitMs);
  }

  /** Where a process listens now. It may have moved, and the directory may not know it yet. */
  #contactOf({ process }: Session): Contact {
    const record = this.#context.members.get(process.id);
    return record?.epoch === process.epoch ? record : process;
  }

  #isFrom({ process }: Session, { self, epoch, network }: Hello): boolean {
    return self.id === process.id && epoch === process.epoch && network === this.self.network;
  }
}
