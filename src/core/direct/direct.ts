/**
 * Direct messages: from one peer to one other, such as questions and answers.
 *
 * They travel on separate links, which open when needed and close when idle. Messages are numbered from one process of
 * the sender to one receiver. The receiver takes them in order, each once, and confirms the last number.
 * After a broken link, unconfirmed messages are sent again. If two peers can't reach each other, a common neighbor
 * forwards them.
 */
import { type Content, lastOfBatch, NewBatch } from "../batch.js";
import type { DownReason, LinkId } from "../effects.js";
import type { Members } from "../failure/suspicion.js";
import type { Contact, Neighbor, PeerId } from "../identity.js";
import { type Conversation, Conversations, helloOf } from "../links/handshake.js";
import { type Direct, type DirectKind, epochKey, type Message, type Receipt } from "../message.js";
import type { PartIo } from "../part.js";
import type { DirectFailure, PeerSelf, UnansweredReason } from "../peer-events.js";
import { sample } from "../random.js";
import type { PeerRecord } from "../record.js";
import type { Signatures } from "../signatures.js";

/** A request to send messages to one peer. */
export interface DirectRequest {
  /** Chosen by the caller. Events about this request repeat it. */
  readonly token: number;
  readonly to: PeerId;
  readonly kind: DirectKind;
  /** The number of the question that this answers; otherwise 0. */
  readonly about: number;
  /** At least one message. The caller must not change them afterwards. */
  readonly contents: readonly Content[];
  /** The time of the machine's clock, in milliseconds since 1970. */
  readonly publishedAt: number;
  readonly answerWithinMs?: number;
}

/** Events of direct messages. */
export type DirectEvent =
  | { readonly type: "direct"; readonly message: Direct }
  /** A question has its answer, or the reason why it was refused. */
  | { readonly type: "answered"; readonly token: number; readonly message: Direct }
  | { readonly type: "unanswered"; readonly token: number; readonly reason: UnansweredReason }
  /** The receiver has confirmed the messages. */
  | { readonly type: "sent"; readonly token: number }
  | { readonly type: "send-failed"; readonly token: number; readonly code: DirectFailure }
  /** A peer that should be present could not be dialed. */
  | { readonly type: "dial-failed"; readonly contact: Contact; readonly reason: DownReason };

/** Parts of the peer that direct messages use. */
export interface DirectSources {
  readonly members: Pick<Members, "get" | "isPresent">;
  readonly signatures: Signatures;
  neighbors(): readonly Neighbor[];
}

interface DirectLink extends Conversation {
  readonly contact: Contact;
}

interface Question {
  readonly to: PeerId;
  /** The question's number; 0 before it has one. */
  seq: number;
  readonly deadline: number;
}

/** What was received from one process of a peer. */
interface Heard {
  readonly by: PeerId;
  readonly epoch: number;
  /** The last number received. */
  seq: number;
  /** When to send the next receipt, on `link`. */
  receiptAt: number;
  link: LinkId;
}

interface Open {
  readonly token: number;
  readonly message: Direct;
  readonly deadline: number;
}

/** What this peer sends to one process of another peer. */
interface Outgoing {
  readonly to: PeerRecord;
  /** The number of the last message. */
  seq: number;
  /** Unconfirmed messages, in order. */
  open: Open[];
  bytes: number;
  /** The link on which all open messages were sent. */
  link: LinkId | undefined;
  retryAt: number;
  retries: number;
}

/** Time limit for a dial and its hello. */
const dialTimeoutMs = 3_000;
/** An unused link is closed after this time. */
const idleMs = 60_000;
const dialedMax = 64;
/** The first pause before an unconfirmed message is sent another way. It doubles with each retry. */
const retryMs = 1_000;
/** The longest pause between two retries. */
const retryMaxMs = 8_000;
/** A link without confirmations is replaced after this many retries: three seconds at first. */
const stuckRetries = 2;
/** A message that is still unconfirmed after this time has failed, even if its receiver counts as alive. */
const sendTimeoutMs = 30_000;
/** Limit for the payload that waits for one peer. A single message may be larger. */
const openMaxBytes = 16_777_216;
/** Limit for the batches that wait for one peer. */
const openMax = 10_000;
/** A receipt for a question waits this long, because the answer confirms the question too. */
const receiptDelayMs = 50;
/** Processes of peers whose last number is remembered. */
const heardMax = 100_000;

/** One peer's direct messages. */
export class DirectMessages extends Conversations<DirectLink, DirectEvent> {
  readonly #self: PeerSelf;
  readonly #sources: DirectSources;
  readonly #outgoing = new Map<PeerId, Outgoing>();
  /** Those with unconfirmed messages. */
  readonly #waiting = new Set<Outgoing>();
  readonly #questions = new Map<number, Question>();
  /** By process: see {@link epochKey}. A restarted peer counts from 1 again. */
  readonly #heard = new Map<string, Heard>();
  /** Those that need a receipt. */
  readonly #unconfirmed = new Set<Heard>();
  #hasLeft = false;

  constructor(self: PeerSelf, sources: DirectSources, io: PartIo<DirectEvent>) {
    super("direct", dialTimeoutMs, helloOf(self), io);
    this.#self = self;
    this.#sources = sources;
  }

  /** Sends messages, or one question, as one batch. The outcome is an event, perhaps emitted before this returns. */
  send(now: number, { token, to, kind, about, contents, publishedAt, answerWithinMs }: DirectRequest): void {
    const { members } = this.#sources;
    const record = members.get(to);
    if (answerWithinMs !== undefined) this.#questions.set(token, { to, seq: 0, deadline: now + answerWithinMs });
    if (this.#hasLeft || record === undefined || !members.isPresent(to)) {
      this.#fail(now, token, this.#hasLeft ? "left" : "gone");
      return;
    }
    const outgoing = this.#outgoingTo(now, record);
    const seq = outgoing.seq + 1;
    const { contact, epoch } = this.#self;
    const batch = new NewBatch({ origin: contact.id, epoch, seq, publishedAt, address: contact.address }, contents);
    const isFull = outgoing.bytes + batch.payloadBytes > openMaxBytes || outgoing.open.length >= openMax;
    if (isFull && outgoing.open.length > 0) {
      this.#fail(now, token, "busy");
      return;
    }
    const question = this.#questions.get(token);
    if (question !== undefined) question.seq = seq;
    const message: Direct = { type: "direct", to, toEpoch: record.epoch, kind, about, first: seq, heard: 0, batch };
    outgoing.seq = lastOfBatch(batch);
    if (to === contact.id) {
      this.io.emit(now, { type: "sent", token });
      this.#arrived(now, message);
      return;
    }
    const open = { token, message, deadline: now + sendTimeoutMs };
    outgoing.open.push(open);
    outgoing.bytes += batch.payloadBytes;
    this.#sendOpen(now, outgoing, [open]);
    if (outgoing.open.length === 1) this.#retryLater(now, outgoing);
    this.setTimer();
  }

  /** The caller no longer waits for the answer. */
  forget(token: number): void {
    this.#questions.delete(token);
  }

  /** A peer has died, left or restarted. */
  ended(now: number, id: PeerId, reason: "dead" | "left"): void {
    for (const [token, { to }] of this.#questions) if (to === id) this.#unanswered(now, token, reason);
    const outgoing = this.#outgoing.get(id);
    if (outgoing !== undefined) this.#giveUp(now, outgoing, "gone");
    for (const one of this.all.filter(({ contact }) => contact.id === id)) this.close(one);
  }

  /** Fails everything that is open, and closes all links. */
  leave(now: number): void {
    this.#hasLeft = true;
    for (const token of this.#questions.keys()) this.#unanswered(now, token, "closed");
    for (const outgoing of this.#outgoing.values()) this.#giveUp(now, outgoing, "left");
    for (const one of [...this.all]) this.close(one);
  }

  /** Another peer has dialed, and has sent a direct message right after its hello: the link carries direct messages. */
  accept(now: number, link: LinkId, contact: Contact, message: Direct | Receipt): void {
    this.begin({ contact, links: [link], state: "greeted", deadline: now + idleMs });
    this.receive(now, link, message);
  }

  receive(now: number, link: LinkId, message: Message): void {
    const one = this.on(link);
    if (one === undefined) return;
    if (one.state === "greeting") {
      if (message.type === "hello" && message.self.id === one.contact.id && message.network === this.#self.network) {
        one.state = "greeted";
        this.#touch(now, one);
        const outgoing = this.#outgoing.get(one.contact.id);
        if (outgoing !== undefined) this.#sendOpen(now, outgoing, []);
      } else this.close(one);
    } else if (message.type === "direct" || message.type === "receipt") {
      this.#touch(now, one);
      this.take(now, link, one.contact.id, message);
    } else this.close(one);
  }

  /** A direct message or a receipt, from the peer on this link or forwarded by it. */
  take(now: number, link: LinkId, from: PeerId, message: Direct | Receipt): void {
    if (message.to !== this.#self.contact.id) this.#passOn(now, from, message);
    else if (message.type === "receipt") this.#confirmed(now, message);
    else if (message.toEpoch === this.#self.epoch) this.#heardDirect(now, link, from, message);
  }

  /** Sends unconfirmed messages again, if necessary another way. */
  override timeout(now: number): void {
    super.timeout(now);
    for (const outgoing of this.#waiting) {
      if (outgoing.retryAt > now) continue;
      if (outgoing.open[0]!.deadline <= now) this.#giveUp(now, outgoing, "timeout");
      else this.#retry(now, outgoing);
    }
    for (const [token, { deadline }] of this.#questions) if (deadline <= now) this.#unanswered(now, token, "timeout");
    this.#confirm(now);
  }

  protected override get nextAt(): number {
    let next = super.nextAt;
    for (const { retryAt } of this.#waiting) next = Math.min(next, retryAt);
    for (const { deadline } of this.#questions.values()) next = Math.min(next, deadline);
    for (const { receiptAt } of this.#unconfirmed) next = Math.min(next, receiptAt);
    return next;
  }

  /** A link was idle, broke, or could not be made. Open messages are soon sent another way. */
  protected failed(now: number, { contact, state }: DirectLink, reason: DownReason): void {
    const outgoing = this.#outgoing.get(contact.id);
    if (outgoing === undefined || outgoing.open.length === 0) return;
    if (state === "dialing") this.io.emit(now, { type: "dial-failed", contact, reason });
    outgoing.retryAt = Math.min(outgoing.retryAt, now + retryMs / 10);
    this.setTimer();
  }

  /**
   * Messages to one process of a peer. Their numbers continue when the epoch changes: the directory may return to an
   * epoch that it had before, and that process would drop repeated numbers.
   */
  #outgoingTo(now: number, to: PeerRecord): Outgoing {
    const known = this.#outgoing.get(to.id);
    if (known?.to.epoch === to.epoch) return known;
    if (known !== undefined) this.#giveUp(now, known, "gone");
    const outgoing: Outgoing = {
      to,
      seq: known?.seq ?? 0,
      open: [],
      bytes: 0,
      link: undefined,
      retryAt: 0,
      retries: 0,
    };
    this.#outgoing.set(to.id, outgoing);
    return outgoing;
  }

  /** The link to a peer, if it is up. Otherwise the peer is dialed, and open messages are sent once the link is up. */
  #linkTo(now: number, { id, address }: PeerRecord): LinkId | undefined {
    const links = this.all.filter(({ contact }) => contact.id === id);
    const known = links.find(({ state }) => state === "greeted");
    if (known !== undefined) this.#touch(now, known);
    else if (links.length === 0 && this.all.filter(({ state }) => state !== "greeted").length < dialedMax) {
      const deadline = now + dialTimeoutMs;
      this.begin({ contact: { id, address }, links: [this.io.dial(address)], state: "dialing", deadline });
    }
    return known?.links[0];
  }

  #touch(now: number, one: DirectLink): void {
    one.deadline = now + idleMs;
  }

  /** Sends the added messages, or all open ones if the link is new. @returns whether there is a link */
  #sendOpen(now: number, outgoing: Outgoing, added: readonly Open[]): boolean {
    const link = this.#linkTo(now, outgoing.to);
    if (link === undefined) return false;
    const unsent = link === outgoing.link ? added : outgoing.open;
    outgoing.link = link;
    for (const { message } of unsent) this.io.send(link, this.#current(outgoing, message));
    return true;
  }

  /** Fills in `first` and `heard`. Messages before `first` were confirmed or given up, so nobody waits for them. */
  #current({ to, open }: Outgoing, message: Direct): Direct {
    const heard = this.#heard.get(epochKey({ origin: to.id, epoch: to.epoch }));
    if (heard !== undefined) this.#unconfirmed.delete(heard);
    return { ...message, first: open[0]!.message.batch.seq, heard: heard?.seq ?? 0 };
  }

  #retryLater(now: number, outgoing: Outgoing): void {
    if (outgoing.open.length === 0) this.#waiting.delete(outgoing);
    else this.#waiting.add(outgoing);
    outgoing.retryAt = now + Math.min(retryMs * 2 ** outgoing.retries, retryMaxMs);
    this.setTimer();
  }

  /**
   * A link that is up gets more time, unless it is stuck: after a network split, TCP may wait as long again. Without a
   * link, a neighbor forwards the messages.
   */
  #retry(now: number, outgoing: Outgoing): void {
    const { to, open } = outgoing;
    outgoing.retries++;
    const used = outgoing.link === undefined ? undefined : this.on(outgoing.link);
    if (used !== undefined && outgoing.retries % stuckRetries === 0) this.close(used);
    this.#retryLater(now, outgoing);
    if (this.#sendOpen(now, outgoing, [])) return;
    const others = this.#sources.neighbors().filter(({ contact }) => contact.id !== to.id);
    const [through] = sample(this.io.random, others, 1);
    if (through === undefined) return;
    for (const { message } of open) {
      // The signature keeps the neighbor from forging messages in this peer's name.
      this.io.send(through.link, this.#sources.signatures.sign(this.#current(outgoing, message)));
    }
  }

  /** Forwards a message to a peer that its sender can't reach. Nothing is stored, because the sender tries again. */
  #passOn(now: number, from: PeerId, message: Direct | Receipt): void {
    const { members } = this.#sources;
    const to = members.get(message.to);
    const isFirstHop = message.type === "receipt" ? message.by === from : message.batch.origin === from;
    if (!isFirstHop || to === undefined || !members.isPresent(to.id)) return;
    const link = this.#sources.neighbors().find(({ contact }) => contact.id === to.id)?.link ?? this.#linkTo(now, to);
    if (link !== undefined) this.io.send(link, message);
  }

  #heardDirect(now: number, link: LinkId, from: PeerId, message: Direct): void {
    const { batch, first, kind } = message;
    const { origin, epoch, seq } = batch;
    if (origin !== from && this.#sources.signatures.judge(message) !== "believed") return;
    const key = epochKey({ origin, epoch });
    const heard = this.#heard.get(key) ?? { by: origin, epoch, seq: 0, receiptAt: now, link };
    this.#heard.delete(key);
    this.#heard.set(key, heard);
    if (this.#heard.size > heardMax) this.#heard.delete(this.#heard.keys().next().value!);
    heard.seq = Math.max(heard.seq, first - 1);
    const isNext = seq === heard.seq + 1;
    if (isNext) heard.seq = lastOfBatch(batch);
    heard.link = link;
    const receiptAt = kind === "question" ? now + receiptDelayMs : now;
    heard.receiptAt = this.#unconfirmed.has(heard) ? Math.min(heard.receiptAt, receiptAt) : receiptAt;
    this.#unconfirmed.add(heard);
    this.#confirmed(now, { by: origin, byEpoch: epoch, toEpoch: message.toEpoch, seq: message.heard });
    if (isNext) this.#arrived(now, message);
    this.#confirm(now);
  }

  /** Sends the receipts that are due and were not part of another message. */
  #confirm(now: number): void {
    const by = this.#self.contact.id;
    for (const heard of this.#unconfirmed) {
      const { by: to, epoch: toEpoch, receiptAt, seq, link } = heard;
      if (receiptAt > now) continue;
      this.#unconfirmed.delete(heard);
      this.io.send(link, { type: "receipt", to, toEpoch, by, byEpoch: this.#self.epoch, seq });
    }
    this.setTimer();
  }

  #arrived(now: number, message: Direct): void {
    if (message.about === 0) this.io.emit(now, { type: "direct", message });
    for (const [token, { to, seq }] of this.#questions) {
      if (to !== message.batch.origin || seq !== message.about) continue;
      this.#questions.delete(token);
      this.io.emit(now, { type: "answered", token, message });
    }
  }

  #unanswered(now: number, token: number, reason: UnansweredReason): void {
    this.#questions.delete(token);
    this.io.emit(now, { type: "unanswered", token, reason });
  }

  /** A peer has confirmed all messages up to this number. */
  #confirmed(now: number, { toEpoch, by, byEpoch, seq }: Omit<Receipt, "type" | "to">): void {
    const outgoing = this.#outgoing.get(by);
    if (outgoing === undefined || toEpoch !== this.#self.epoch || outgoing.to.epoch !== byEpoch) return;
    const before = outgoing.open.length;
    while (outgoing.open.length > 0 && lastOfBatch(outgoing.open[0]!.message.batch) <= seq) {
      const { token, message } = outgoing.open.shift()!;
      outgoing.bytes -= message.batch.payloadBytes;
      this.io.emit(now, { type: "sent", token });
    }
    if (outgoing.open.length === before) return;
    outgoing.retries = 0;
    this.#retryLater(now, outgoing);
  }

  #giveUp(now: number, outgoing: Outgoing, code: DirectFailure): void {
    this.#waiting.delete(outgoing);
    outgoing.bytes = 0;
    outgoing.retries = 0;
    for (const { token } of outgoing.open.splice(0)) this.#fail(now, token, code);
  }

  #fail(now: number, token: number, code: DirectFailure): void {
    const question = this.#questions.get(token);
    if (question === undefined) this.io.emit(now, { type: "send-failed", token, code });
    else {
      const hasLeft = this.#sources.members.get(question.to)?.hasLeft === true;
      const reasons = { gone: hasLeft ? "left" : "dead", left: "closed", busy: "busy", timeout: "timeout" } as const;
      this.#unanswered(now, token, reasons[code]);
    }
  }
}
