/** The processes that this peer sends to or hears from straight, and the dials for their links. */
import { backoffMs } from "../backoff.js";
import { addressOf, keyOf, type PeerProcess } from "../direct/outbox.js";
import type { Directory } from "../directory/directory.js";
import type { DownReason, LinkId } from "../effects.js";
import { isCapable, type Neighbor } from "../identity.js";
import { type Conversation, Conversations, type HelloSelf, helloOf } from "../links/handshake.js";
import { isTransferring, type StandingLink, type StandingLinks } from "../links/standing-links.js";
import { type Hello, type Message, straightCapability } from "../message.js";
import type { PartIo } from "../part.js";
import { markOf, Partner, type PartnerSources } from "./partner.js";

/** What the partners need of the other parts. */
export interface PartnersSources extends PartnerSources {
  readonly links: StandingLinks;
  readonly members: Directory["table"];
  neighbors(): readonly Neighbor[];
  /** A partner runs release 0.2, or has ended. */
  lost(now: number, partner: Partner): void;
}

interface Dial extends Conversation {
  readonly partner: Partner;
  readonly since: number;
}

const dialTimeoutMs = 3_000;
const dialsMax = 32;
/**
 * The pause between dials to different partners. A handshake takes milliseconds of processor time on both sides. If all
 * began at once, they would delay probes, and each other. So the pause grows while this process runs its timers late.
 */
const dialPauseMs = 4;
const lagFactor = 4;
/** The pause before the second dial to a partner. It doubles until the partner confirms something. */
const redialMinMs = 100;
const redialMaxMs = 30_000;
/** The same for a dial that nothing waits for. */
const rebuildMinMs = 5_000;
/** A handshake around the world takes less. One that takes longer most likely leads nowhere. */
const quickDialMs = 1_000;
/** Limit for the partners that count as dead. One that returns is told its loss, so the longest absent go first. */
const absentMax = 256;
/** A process that speaks counts as present for this long, even if the directory does not say so yet. */
const vouchedMs = 10_000;

/** A process that has ended is remembered this long: second copies of its last batches may be under way. */
const endedMs = 60_000;

/** All partners of one peer. */
export class Partners extends Conversations<Dial> {
  readonly #self: HelloSelf;
  readonly #sources: PartnersSources;
  readonly #byProcess = new Map<string, Partner>();
  readonly #byLink = new WeakMap<StandingLink, Partner>();
  /** Those that wait for a free dial, or for the end of a pause. */
  readonly #undialed = new Set<Partner>();
  #present: Partner[] | undefined;
  #absent: Partner[] = [];
  #validUntil = Number.POSITIVE_INFINITY;
  #audience = 0;
  #nextDialAt = 0;
  readonly ownMark: number;

  constructor(self: HelloSelf, sources: PartnersSources, io: PartIo<never>) {
    super("dial-partners", dialTimeoutMs, helloOf(self), io);
    this.#self = self;
    this.#sources = sources;
    this.ownMark = markOf(self.contact.id, self.epoch);
  }

  /** The partners so far. Unlike {@link present}, it makes none. */
  known(): Iterable<Partner> {
    return this.#byProcess.values();
  }

  get size(): number {
    return this.#byProcess.size;
  }

  /** All other processes that get this peer's messages. */
  present(now: number): readonly Partner[] {
    if (this.#present === undefined || now >= this.#validUntil) this.#count(now);
    return this.#present!;
  }

  /** The partners that count as dead, as of the last {@link present}. */
  get absent(): readonly Partner[] {
    return this.#absent;
  }

  /** The sum over all present processes. A reader with another sum knows a peer that the publisher may have missed. */
  audience(now: number): number {
    this.present(now);
    return this.#audience;
  }

  /** The directory or the neighbors have changed. */
  outdate(): void {
    this.#present = undefined;
  }

  find(process: Pick<PeerProcess, "id" | "epoch">): Partner | undefined {
    return this.#byProcess.size === 0 ? undefined : this.#byProcess.get(keyOf(process));
  }

  /** The partner from which a frame has come. A newer link replaces a quiet one, which may be dead. */
  speaker(now: number, standing: StandingLink): Partner {
    let partner = this.#byLink.get(standing);
    if (partner === undefined || !partner.isPresent) {
      partner = this.#of({ ...standing.hello.self, epoch: standing.hello.epoch });
      this.#byLink.set(standing, partner);
      this.outdate();
    }
    partner.heardAt = now;
    if (partner.reach === "legacy") partner.reach = "fine";
    const { link } = partner;
    if (link === undefined || (link.link < standing.link && !isTransferring(now, link))) partner.attach(now, standing);
    return partner;
  }

  /** The partner from which a detour has come. */
  sender(process: PeerProcess): Partner {
    if (this.find(process) === undefined) this.outdate();
    const partner = this.#of(process);
    partner.isCapable = true;
    return partner;
  }

  /** Gives a partner a link if it needs one: a standing one, or else by a dial. */
  connect(now: number, partner: Partner): void {
    const { id, epoch } = partner.process;
    this.#undialed.delete(partner);
    if (partner.link !== undefined || partner.reach === "legacy") return;
    const standing = this.#sources.links.to(id, epoch);
    if (standing !== undefined) partner.attach(now, standing);
    else if (!partner.isPresent || !partner.needsLink || this.all.some((dial) => dial.partner === partner)) return;
    else if (now < this.#dialAtOf(partner) || this.all.length >= dialsMax) {
      this.#undialed.add(partner);
      if (this.all.length < dialsMax) this.timer.setBy(this.#dialAtOf(partner));
    } else {
      this.#nextDialAt = now + dialPauseMs + lagFactor * this.io.timers.lagMs;
      // The wait for a free dial was not its fault.
      if (partner.dials === 0 && partner.reach === "fine") partner.waitingSince = now;
      this.#dial(now, partner, redialMinMs);
    }
  }

  /** Whether a link to a partner stands. It is used from now on. */
  isLinked(now: number, partner: Partner): boolean {
    if (partner.link !== undefined) return true;
    const standing = this.#sources.links.to(partner.process.id, partner.process.epoch);
    if (standing !== undefined) partner.attach(now, standing);
    return standing !== undefined;
  }

  /** Whether a dial is under way that may still be quick. */
  get isDialing(): boolean {
    const { now } = this.#sources.links;
    return this.all.some(({ since }) => now - since < quickDialMs);
  }

  /** Dials a partner for which nothing waits. */
  build(now: number, partner: Partner): void {
    if (!this.all.some((dial) => dial.partner === partner)) this.#dial(now, partner, rebuildMinMs);
  }

  #dial(now: number, partner: Partner, pauseMinMs: number): void {
    const { id } = partner.process;
    partner.dialAt = now + backoffMs(partner.dials++, pauseMinMs, redialMaxMs);
    const links = [this.io.dial(addressOf(partner.process, this.#sources.members.get(id)), id, true)];
    this.begin({ partner, links, state: "dialing", since: now, deadline: now + dialTimeoutMs });
  }

  /** Whether a partner still waits for its first dial. */
  isUndialed(partner: Partner): boolean {
    return partner.dials === 0 && this.#undialed.has(partner);
  }

  /** The hello on a dialed link. The connection stays as a standing link, if the other side can do that. */
  receive(now: number, link: LinkId, message: Message): void {
    const dial = this.on(link)!;
    const { partner } = dial;
    // The first frame tells both sides that the connection has a use. It would end with its channel otherwise.
    const isBuilt = !partner.isAwaited && this.isLinked(now, partner);
    if (isBuilt) partner.sendReceipt("nothing");
    if (isBuilt) partner.heardAt = now;
    this.close(dial);
    if (message.type === "hello" && this.#isLegacy(partner, message)) {
      partner.reach = "legacy";
      this.#sources.lost(now, partner);
    }
    this.connect(now, partner);
  }

  override timeout(now: number): void {
    super.timeout(now);
    for (const partner of [...this.#undialed]) if (this.all.length < dialsMax) this.connect(now, partner);
    this.setTimer();
  }

  leave(): void {
    for (const dial of [...this.all]) this.close(dial);
  }

  protected override get nextAt(): number {
    let next = super.nextAt;
    if (this.all.length >= dialsMax) return next;
    for (const partner of this.#undialed) next = Math.min(next, this.#dialAtOf(partner));
    return Math.max(next, this.#sources.links.now);
  }

  #dialAtOf({ dialAt }: Partner): number {
    return Math.max(dialAt, this.#nextDialAt);
  }

  protected failed(now: number, { partner }: Dial, _reason: DownReason): void {
    this.connect(now, partner);
  }

  #isLegacy({ process: dialed }: Partner, { self, epoch, capabilities }: Hello): boolean {
    return self.id === dialed.id && epoch === dialed.epoch && (capabilities & straightCapability) === 0;
  }

  #of({ id, address, epoch }: PeerProcess): Partner {
    const key = keyOf({ id, epoch });
    const partner = this.#byProcess.get(key) ?? new Partner({ id, address, epoch }, this.#sources);
    this.#byProcess.set(key, partner);
    return partner;
  }

  #count(now: number): void {
    const { members, neighbors } = this.#sources;
    const present = new Set<Partner>();
    for (const record of members.records()) {
      if (record.id === this.#self.contact.id) continue;
      if (members.isPresent(record.id)) present.add(this.#of(record));
      // A subscriber that counts as dead may return, and must then be told what it has lost.
      else if (this.#sources.topicsOf(record) !== undefined && this.find(record) === undefined) this.#of(record);
    }
    for (const neighbor of neighbors()) {
      const partner = this.#of({ ...neighbor.contact, epoch: neighbor.epoch });
      present.add(partner);
      partner.isCapable ||= isCapable(neighbor, straightCapability);
      if (!partner.isCapable) partner.reach = "legacy";
      else if (partner.reach === "legacy") partner.reach = "fine";
    }
    this.#validUntil = Number.POSITIVE_INFINITY;
    this.#absent = [];
    const changed: Partner[] = [];
    for (const [key, partner] of this.#byProcess) {
      const record = members.get(partner.process.id);
      const isVouched = partner.link !== undefined && now < partner.heardAt + vouchedMs;
      if (isVouched && record?.epoch !== partner.process.epoch && !present.has(partner)) {
        present.add(partner);
        this.#validUntil = Math.min(this.#validUntil, partner.heardAt + vouchedMs);
      }
      const { epoch } = partner.process;
      const isOver = record !== undefined && (record.epoch === epoch ? record.hasLeft : record.epoch > epoch);
      if (partner.isPresent) partner.presentAt = now;
      if (partner.isPresent !== present.has(partner) || (partner.reach === "legacy" && partner.queue.size > 0))
        changed.push(partner);
      partner.isPresent = present.has(partner);
      if (partner.isPresent) continue;
      if (isOver && partner.link === undefined && now - partner.presentAt > endedMs) this.#byProcess.delete(key);
      else this.#absent.push(partner);
    }
    if (this.#absent.length > absentMax) this.#absent.sort((a, b) => a.presentAt - b.presentAt);
    for (const { process } of this.#absent.splice(0, this.#absent.length - absentMax))
      this.#byProcess.delete(keyOf(process));
    // Each peer has an order of its own. Otherwise all would dial the same peer first, and ask it for their receipts.
    const distanceOf = ({ mark }: Partner): number => (mark - this.ownMark) >>> 0;
    this.#present = [...present].sort((a, b) => distanceOf(a) - distanceOf(b));
    this.#audience = this.#present.reduce((sum, { mark }) => (sum + mark) | 0, this.ownMark);
    for (const partner of changed) {
      if (!partner.isPresent || partner.reach === "legacy") this.#sources.lost(now, partner);
      else this.#returned(now, partner);
    }
  }

  #returned(now: number, partner: Partner): void {
    partner.reach = "fine";
    partner.dials = partner.dialAt = 0;
    partner.waitingSince = Number.POSITIVE_INFINITY;
    // It may have subscribed to more while it took this peer for dead. The table finds that out by itself.
    if (partner.interest !== undefined) partner.askForInterest(now);
    if (partner.isAwaited) partner.wait(now);
    partner.write(now);
    this.connect(now, partner);
  }
}
