/**
 * Direct messages: from one peer to one other, such as questions and answers.
 *
 * They travel on links of their own, mostly channels of a standing link, which open when needed and close when idle. Messages are numbered from one process of
 * the sender to one of the receiver. The receiver takes them in order, each once, and confirms the last number.
 * After a broken link, unconfirmed messages are sent again. If two peers can't reach each other, a common neighbor
 * forwards them.
 *
 * A reply goes to the process that has asked, whatever the directory says of it: the asker may be too new to be in
 * there, or may be taken for dead and still wait. An answer that can't be delivered is replaced by a short failure,
 * which is kept until the asker is back.
 */

import { backoffMs } from "../backoff.js";
import { type Content, lastOfBatch, NewBatch } from "../batch.js";
import type { DownReason, LinkId } from "../effects.js";
import type { Contact, Neighbor, PeerId } from "../identity.js";
import { type Conversation, Conversations, helloOf } from "../links/handshake.js";
import type { Members } from "../members.js";
import { type Direct, type DirectKind, epochKey, type Message, type Receipt } from "../message.js";
import { Budget } from "../pace.js";
import type { PartIo } from "../part.js";
import type { DirectFailure, PeerSelf, UnansweredReason } from "../peer-events.js";
import { sample } from "../random.js";
import { setRecent } from "../recent.js";
import type { Signatures } from "../signatures.js";
import { lateMs } from "../timers.js";
import { addressOf, bytesOf, isReply, keyOf, Outbox, type PeerProcess, type Pending, windowBytes } from "./outbox.js";
import { Questions } from "./questions.js";

/** A request to send messages to one peer. */
export interface DirectRequest {
  /** Chosen by the caller. Events about this request repeat it. */
  readonly token: number;
  readonly to: PeerId;
  readonly kind: DirectKind;
  /** The number of the question that this answers; otherwise 0, but see `straight/detours.ts`. */
  readonly about: number;
  /** For a reply: the process that has asked. Other messages go to the process that the directory names. */
  readonly asker?: PeerProcess;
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
  readonly maxPayloadBytes: number;
  neighbors(): readonly Neighbor[];
  isLinkedTo(id: PeerId): boolean;
  wasHeardSince(id: PeerId, since: number): boolean;
  /** Whether bulk data moves on the connection that carries a link. */
  isTransferringOn(link: LinkId): boolean;
}

interface DirectLink extends Conversation {
  readonly contact: PeerProcess;
  /** Messages of others that wait until the link is up. */
  forwarded?: (Direct | Receipt)[];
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

/** Time limit for a dial and its hello. */
const dialTimeoutMs = 3_000;
/** An unused link is closed after this time. */
const idleMs = 60_000;
const dialedMax = 64;
/** The budget for dials that no message waits for. With it, 64 peers spend a tenth of a core on handshakes. */
const preparationsPerSecond = 0.2;
/** The first pause before an unconfirmed message is sent another way. It doubles with each retry. */
const retryMs = 1_000;
/** The longest pause between two retries. */
const retryMaxMs = 8_000;
/** A link without confirmations is replaced after this many retries: three seconds at first. */
const stuckRetries = 2;
/** While this process is overloaded, nothing is sent again until a receiver has been silent for this long. */
const overloadWaitMs = 12_000;
/** A large message gets the time that it needs at this speed, before its link counts as stuck. */
const slowBytesPerMs = 250;
/** Messages have failed if their receiver confirms nothing for this long, even if it counts as alive. */
const sendTimeoutMs = 30_000;
/** Limit for the payload of messages and questions that wait for one peer. A single message may be larger. */
const openMaxBytes = 16_777_216;
/** Limit for their batches. */
const openMax = 10_000;
/** Limit for the payload of all waiting answers. Beyond it, each asker still has room for one window. */
const repliesMaxBytes = 268_435_456;
/** No questions are taken from a peer for which this many replies wait. It sends them again. */
const repliesMax = 100_000;
/** Limit for the failures that are kept for absent askers. Those of the longest absent one are dropped first. */
const parkedMax = 100_000;
/** A receipt for a question waits this long, because the answer confirms the question too. */
const receiptDelayMs = 50;
/** A receipt for a reply waits this long for the next question to ride on. A closing responder waits for it. */
const replyReceiptDelayMs = 5;
/** Limits for the messages of others that wait for one link. With all dials, that is 16 MiB at most. */
const forwardedMax = 64;
const forwardedMaxBytes = 4_096;
/** Processes of peers whose last number is remembered. */
const heardMax = 100_000;

/** One peer's direct messages. */
export class DirectMessages extends Conversations<DirectLink, DirectEvent> {
  readonly #self: PeerSelf;
  readonly #sources: DirectSources;
  /** By process. None of them is empty. */
  readonly #outboxes = new Map<string, Outbox>();
  /** Outboxes of absent askers, by process. They hold only failures, and cause no dials. */
  readonly #parked = new Map<string, Outbox>();
  #parkedReplies = 0;
  /** The last number sent to each process without an outbox. That process would drop a repeated number. */
  readonly #lastSeqs = new Map<string, number>();
  /** The highest number that `#lastSeqs` had no more room for. */
  #forgottenSeq = 0;
  #ownSeq = 0;
  readonly #questions = new Questions();
  /** By process: see {@link epochKey}. A restarted peer counts from 1 again. */
  readonly #heard = new Map<string, Heard>();
  /** Those that need a receipt. */
  readonly #unconfirmed = new Set<Heard>();
  /** Outboxes that wait for a free dial, oldest first. */
  readonly #undialed = new Set<Outbox>();
  readonly #preparations = new Budget(preparationsPerSecond, 1);
  #hasLeft = false;

  constructor(self: PeerSelf, sources: DirectSources, io: PartIo<DirectEvent>) {
    super("retry-direct-messages", dialTimeoutMs, helloOf(self), io);
    this.#self = self;
    this.#sources = sources;
  }

  /** Sends messages, or one question, as one batch. The outcome is an event. */
  send(now: number, request: DirectRequest): void {
    const { token, to, asker, answerWithinMs } = request;
    const { members } = this.#sources;
    const receiver = asker ?? (members.isPresent(to) ? members.get(to) : undefined);
    if (answerWithinMs !== undefined) this.#questions.add(token, to, now + answerWithinMs);
    if (this.#hasLeft) this.#fail(now, token, "left");
    else if (receiver === undefined || this.#isOver(receiver)) this.#fail(now, token, "gone");
    else if (to === this.#self.contact.id) this.#sendToSelf(now, request);
    else this.#queue(now, this.#outboxTo(now, receiver), request);
    this.setTimer();
  }

  /** Opens a link that no message waits for, if the budget allows. Later messages to that peer need no handshake. */
  prepareLink(now: number, id: PeerId): void {
    const { members } = this.#sources;
    if (this.#hasLeft || !members.isPresent(id) || this.all.some(({ state }) => state !== "greeted")) return;
    if (this.#preparations.take(now, 1)) this.#linkTo(now, members.get(id)!);
  }

  /** The caller no longer waits for the answer. */
  forget(token: number): void {
    this.#questions.delete(token);
  }

  /** Whether messages or questions for a peer are unconfirmed. */
  isSendingTo(id: PeerId): boolean {
    const record = this.#sources.members.get(id);
    return record !== undefined && (this.#outboxes.get(keyOf(record))?.requests.count ?? 0) > 0;
  }

  /** A peer has died, left or restarted. */
  ended(now: number, ended: PeerProcess, reason: "dead" | "left"): void {
    const { id } = ended;
    for (const { token, to } of this.#questions.all()) if (to === id) this.#unanswered(now, token, reason);
    for (const one of this.#linksTo(ended)) this.close(one);
    for (const outbox of this.#outboxes.values()) {
      if (outbox.to.id === id) this.#giveUp(now, outbox, "gone");
    }
    this.setTimer();
  }

  /** A process has shown that it runs. It gets the replies that were kept for it. */
  resume(now: number, running: Pick<PeerProcess, "id" | "epoch">): void {
    const parked = this.#parked.size === 0 ? undefined : this.#parked.get(keyOf(running));
    if (parked === undefined || this.#hasLeft) return;
    this.#transmit(now, this.#outboxTo(now, parked.to));
    this.setTimer();
  }

  /** Fails everything that is open, and closes all links. */
  leave(now: number): void {
    this.#hasLeft = true;
    for (const { token } of this.#questions.all()) this.#unanswered(now, token, "closed");
    for (const outbox of this.#outboxes.values()) this.#giveUp(now, outbox, "left");
    for (const one of [...this.all]) this.close(one);
  }

  /** Another peer has dialed, and has sent a direct message right after its hello: the link carries direct messages. */
  accept(now: number, link: LinkId, contact: PeerProcess, message: Direct | Receipt): void {
    this.begin({ contact, links: [link], state: "greeted", deadline: now + idleMs });
    this.receive(now, link, message);
  }

  receive(now: number, link: LinkId, message: Message): void {
    const one = this.on(link);
    if (one === undefined) return;
    if (one.state === "greeting") {
      const { id, epoch } = one.contact;
      if (
        message.type === "hello" &&
        message.self.id === id &&
        message.epoch === epoch &&
        message.network === this.#self.network
      ) {
        one.state = "greeted";
        this.#touch(now, one);
        for (const waiting of one.forwarded?.splice(0) ?? []) {
          this.io.send(link, waiting);
          if (waiting.type === "direct") waiting.batch.release?.();
        }
        const outbox = this.#outboxes.get(keyOf(one.contact));
        if (outbox !== undefined) this.#transmit(now, outbox);
      } else this.close(one);
      this.#dialNext(now);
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
    const latenessMs = now - this.timer.at;
    const { isTransferringOn } = this.#sources;
    for (const one of this.all) {
      if (one.deadline <= now && one.state === "greeted" && isTransferringOn(one.links[0]!)) this.#touch(now, one);
    }
    super.timeout(now);
    for (const outbox of this.#outboxes.values()) {
      // The time in which this process was stopped does not count against the receiver.
      if (latenessMs > lateMs) outbox.deadline = Math.min(outbox.deadline + latenessMs, now + sendTimeoutMs);
      if (outbox.retryAt > now) continue;
      // A message or its receipt is behind bulk data, or is that data. A second copy would wait there too.
      if (outbox.link !== undefined && this.owns(outbox.link) && isTransferringOn(outbox.link))
        this.#startWait(now, outbox);
      else if (outbox.deadline <= now) this.#expire(now, outbox);
      else this.#retry(now, outbox);
    }
    for (let due = this.#questions.first; due !== undefined && due.deadline <= now; due = this.#questions.first) {
      this.#unanswered(now, due.token, "timeout");
    }
    this.#confirm(now);
  }

  protected override get nextAt(): number {
    let next = Math.min(super.nextAt, this.#questions.first?.deadline ?? Number.POSITIVE_INFINITY);
    for (const { retryAt } of this.#outboxes.values()) next = Math.min(next, retryAt);
    for (const { receiptAt } of this.#unconfirmed) next = Math.min(next, receiptAt);
    return next;
  }

  /** A link was idle, broke, or could not be made. Open messages are soon sent another way. */
  protected failed(now: number, { contact, state }: DirectLink, reason: DownReason): void {
    const outbox = this.#outboxes.get(keyOf(contact));
    this.#dialNext(now);
    if (outbox === undefined || !this.#isPresent(contact)) return;
    if (state === "dialing") this.io.emit(now, { type: "dial-failed", contact, reason });
    outbox.retryAt = Math.min(outbox.retryAt, now + retryMs / 10);
    this.setTimer();
  }

  #isPresent({ id, epoch }: PeerProcess): boolean {
    const { members } = this.#sources;
    return members.isPresent(id) && members.get(id)!.epoch === epoch;
  }

  /** Whether a process has left, or has a successor. Unlike a death, that is certain. */
  #isOver(to: PeerProcess): boolean {
    const record = this.#sources.members.get(to.id);
    if (record === undefined || record.epoch < to.epoch) return false;
    // After a clock was set back, the process with the lower epoch is the one that runs.
    return record.epoch === to.epoch ? record.hasLeft : this.#linksTo(to).length === 0;
  }

  #sendToSelf(now: number, { token, to, kind, about, contents, publishedAt }: DirectRequest): void {
    const { contact, epoch } = this.#self;
    const seq = this.#ownSeq + 1;
    const batch = new NewBatch({ origin: to, epoch, seq, publishedAt, address: contact.address }, contents);
    this.#ownSeq = lastOfBatch(batch);
    this.#questions.numbered(token, epochKey(batch), seq);
    this.io.emit(now, { type: "sent", token });
    this.#arrived(now, { type: "direct", to, toEpoch: epoch, kind, about, first: seq, heard: 0, batch });
  }

  #queue(now: number, outbox: Outbox, request: DirectRequest): void {
    const { to, requests } = outbox;
    if (!isReply(request)) {
      const isFull = requests.bytes + bytesOf(request) > openMaxBytes || requests.count >= openMax;
      if (isFull && requests.count > 0) this.#fail(now, request.token, "busy");
      else outbox.add({ ...request });
    } else {
      const hasRoom = outbox.replies.bytes < windowBytes || this.#repliesBytes < repliesMaxBytes;
      const reply = hasRoom ? request : this.#failureFor(request, "its answer was dropped: too many answers wait");
      // A peer that closes must not wait for an asker that is most likely dead.
      const isDead =
        !this.#isPresent(to) && this.#sources.members.get(to.id)?.epoch === to.epoch && this.#linksTo(to).length === 0;
      outbox.add({ ...reply, token: isDead ? undefined : request.token });
      if (isDead) this.#fail(now, request.token, "gone");
    }
    this.#transmit(now, outbox);
  }

  get #repliesBytes(): number {
    let bytes = 0;
    for (const { replies } of this.#outboxes.values()) bytes += replies.bytes;
    return bytes;
  }

  /** A short failure in place of an answer. `text` is ASCII. */
  #failureFor(reply: Pending, text: string): Pending {
    if (reply.kind !== "answer") return reply;
    const payload = Uint8Array.from(text.slice(0, this.#sources.maxPayloadBytes), (letter) => letter.charCodeAt(0));
    return { ...reply, kind: "failure", contents: [{ topic: reply.contents[0]!.topic, payload }] };
  }

  #outboxTo(now: number, to: PeerProcess): Outbox {
    const key = keyOf(to);
    const known = this.#outboxes.get(key);
    if (known !== undefined) return known;
    const outbox = this.#unpark(key) ?? new Outbox(this.#self, to, this.#lastSeqs.get(key) ?? this.#forgottenSeq);
    this.#outboxes.set(key, outbox);
    this.#startWait(now, outbox);
    return outbox;
  }

  #remove(outbox: Outbox): void {
    const { key, seq } = outbox;
    this.#undialed.delete(outbox);
    this.#outboxes.delete(key);
    this.#lastSeqs.set(key, seq);
    if (this.#lastSeqs.size <= heardMax) return;
    const [oldest, itsSeq] = this.#lastSeqs.entries().next().value!;
    this.#lastSeqs.delete(oldest);
    this.#forgottenSeq = Math.max(this.#forgottenSeq, itsSeq);
  }

  #park(outbox: Outbox): void {
    this.#remove(outbox);
    for (const key of this.#parked.keys()) {
      if (this.#parkedReplies + outbox.replies.count <= parkedMax) break;
      this.#unpark(key);
    }
    this.#parked.set(outbox.key, outbox);
    this.#parkedReplies += outbox.replies.count;
  }

  #unpark(key: string): Outbox | undefined {
    const outbox = this.#parked.get(key);
    this.#parked.delete(key);
    this.#parkedReplies -= outbox?.replies.count ?? 0;
    return outbox;
  }

  #linksTo({ id, epoch }: PeerProcess): DirectLink[] {
    return this.all.filter(({ contact }) => contact.epoch === epoch && contact.id === id);
  }

  /** The link to a process, if it is up. Otherwise it is dialed, and open messages are sent once the link is up. */
  #linkTo(now: number, to: PeerProcess): LinkId | undefined {
    const { id, epoch } = to;
    const links = this.#linksTo(to);
    const known = links.find(({ state }) => state === "greeted");
    if (known !== undefined) this.#touch(now, known);
    else if (links.length === 0 && this.all.filter(({ state }) => state !== "greeted").length < dialedMax) {
      const deadline = now + dialTimeoutMs;
      const address = addressOf(to, this.#sources.members.get(id));
      this.begin({ contact: { id, address, epoch }, links: [this.io.dial(address, id)], state: "dialing", deadline });
    }
    return known?.links[0];
  }

  /** A dial has ended, so the next receiver need not wait for its retry. */
  #dialNext(now: number): void {
    for (const outbox of this.#undialed) {
      this.#undialed.delete(outbox);
      if (this.#outboxes.get(outbox.key) !== outbox || this.#linksTo(outbox.to).length > 0) continue;
      this.#transmit(now, outbox);
      return;
    }
  }

  #touch(now: number, one: DirectLink): void {
    one.deadline = now + idleMs;
  }

  /** Sends what has room in the window, or the whole window if the link is new. */
  #transmit(now: number, outbox: Outbox): void {
    const { to, key, window } = outbox;
    const added = outbox.fill();
    for (const { pending, batch } of added) {
      if (pending.kind === "question") this.#questions.numbered(pending.token!, key, batch.seq);
    }
    if (added.length === window.length) this.#retryLater(now, outbox);
    const own = this.#linkTo(now, to);
    if (own === undefined && this.#linksTo(to).length === 0) this.#undialed.add(outbox);
    const link = own ?? this.#sources.neighbors().find((neighbor) => neighbor === outbox.through)?.link;
    const unsent = link === outbox.link ? added : window;
    outbox.link = link;
    if (link === undefined || unsent.length === 0) return;
    const heard = this.#heard.get(key);
    if (heard !== undefined) this.#unconfirmed.delete(heard);
    // Messages before the first were confirmed or given up, so nobody waits for them.
    const first = window[0]!.batch.seq;
    for (const { pending, batch } of unsent) {
      const { kind, about } = pending;
      const message: Direct = {
        type: "direct",
        to: to.id,
        toEpoch: to.epoch,
        kind,
        about,
        first,
        heard: heard?.seq ?? 0,
        batch,
      };
      // The signature keeps a neighbor from forging messages in this peer's name.
      this.io.send(link, link === own ? message : this.#sources.signatures.sign(message));
    }
  }

  #startWait(now: number, outbox: Outbox): void {
    outbox.retries = 0;
    outbox.deadline = now + sendTimeoutMs;
    this.#retryLater(now, outbox);
  }

  #retryLater(now: number, outbox: Outbox): void {
    const transferMs = Math.floor((outbox.window[0]?.batch.payloadBytes ?? 0) / slowBytesPerMs);
    outbox.retryAt = now + Math.min(backoffMs(outbox.retries, retryMs, retryMaxMs) + transferMs, retryMaxMs);
  }

  /**
   * A link that is up gets more time, unless it is stuck: after a network split, TCP may wait as long again. Without a
   * link, a neighbor forwards the messages.
   */
  #retry(now: number, outbox: Outbox): void {
    const { to } = outbox;
    // Under overload a link or a dial is slow, not stuck. Second copies would be as slow, and delay the first ones.
    const since = Math.max(outbox.deadline - sendTimeoutMs, now - overloadWaitMs);
    const isSlow =
      this.io.timers.isOverloaded && (since > now - overloadWaitMs || this.#sources.wasHeardSince(to.id, since));
    if (isSlow && this.#linksTo(to).length > 0) {
      // On a grid, so that all outboxes share one wake-up.
      outbox.retryAt = (Math.floor(now / retryMs) + 2) * retryMs;
      return;
    }
    outbox.retries++;
    const used = outbox.link === undefined ? undefined : this.on(outbox.link);
    if (used === undefined) outbox.link = undefined;
    // The other links to that process may be channels of the same stuck connection.
    else if (outbox.retries % stuckRetries === 0) for (const one of this.#linksTo(to)) this.close(one);
    const others = this.#sources.neighbors().filter(({ contact }) => contact.id !== to.id);
    outbox.through = this.#isPresent(to) ? sample(this.io.random, others, 1)[0] : undefined;
    this.#retryLater(now, outbox);
    this.#transmit(now, outbox);
  }

  /** Forwards a message to a peer that its sender can't reach. What is lost here, the sender sends again. */
  #passOn(now: number, from: PeerId, message: Direct | Receipt): void {
    const { members } = this.#sources;
    const to = members.get(message.to);
    const isFirstHop = message.type === "receipt" ? message.by === from : message.batch.origin === from;
    if (!isFirstHop || to === undefined || !members.isPresent(to.id)) return;
    // Under overload the sender's own dial is slow, and one from here would make it slower.
    if (this.io.timers.isOverloaded && !this.#sources.isLinkedTo(to.id)) return;
    const link = this.#sources.neighbors().find(({ contact }) => contact.id === to.id)?.link ?? this.#linkTo(now, to);
    if (link !== undefined) {
      this.io.send(link, message);
      return;
    }
    // The sender takes another neighbor at each retry, so without this its first message might never get through.
    const [opening] = this.#linksTo(to);
    const isSmall = message.type === "receipt" || message.batch.payloadBytes <= forwardedMaxBytes;
    if (opening === undefined || !isSmall) return;
    opening.forwarded ??= [];
    if (opening.forwarded.length >= forwardedMax) return;
    if (message.type === "direct") message.batch.hold?.();
    opening.forwarded.push(message);
  }

  #heardDirect(now: number, link: LinkId, from: PeerId, message: Direct): void {
    const { batch, first, kind } = message;
    const { origin, epoch, seq } = batch;
    if (origin !== from && this.#sources.signatures.judge(message) !== "believed") return;
    const key = epochKey({ origin, epoch });
    const heard = this.#heard.get(key) ?? { by: origin, epoch, seq: 0, receiptAt: now, link };
    setRecent(this.#heard, key, heard, heardMax);
    heard.seq = Math.max(heard.seq, first - 1);
    const hasRoom = kind !== "question" || (this.#outboxes.get(key)?.replies.count ?? 0) < repliesMax;
    const isNext = hasRoom && seq === heard.seq + 1;
    if (isNext) heard.seq = lastOfBatch(batch);
    heard.link = link;
    const receiptAt = now + (kind === "question" ? receiptDelayMs : isReply(message) ? replyReceiptDelayMs : 0);
    heard.receiptAt = this.#unconfirmed.has(heard) ? Math.min(heard.receiptAt, receiptAt) : receiptAt;
    this.#unconfirmed.add(heard);
    this.#confirmed(now, { by: origin, byEpoch: epoch, toEpoch: message.toEpoch, seq: message.heard });
    this.resume(now, { id: origin, epoch });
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
    if (!isReply(message)) this.io.emit(now, { type: "direct", message });
    else {
      const question = this.#questions.find(epochKey(message.batch), message.about);
      if (question === undefined) return;
      this.#questions.delete(question.token);
      this.io.emit(now, { type: "answered", token: question.token, message });
    }
  }

  #unanswered(now: number, token: number, reason: UnansweredReason): void {
    this.#questions.delete(token);
    this.io.emit(now, { type: "unanswered", token, reason });
  }

  /** A peer has confirmed all messages up to this number. */
  #confirmed(now: number, { toEpoch, by, byEpoch, seq }: Omit<Receipt, "type" | "to">): void {
    const outbox = this.#outboxes.get(keyOf({ id: by, epoch: byEpoch }));
    if (outbox === undefined || toEpoch !== this.#self.epoch) return;
    const confirmed = outbox.confirm(seq);
    if (confirmed.length === 0) return;
    for (const { token } of confirmed) if (token !== undefined) this.io.emit(now, { type: "sent", token });
    if (outbox.isEmpty) this.#remove(outbox);
    else {
      this.#startWait(now, outbox);
      this.#transmit(now, outbox);
    }
    this.setTimer();
  }

  /** The receiver has confirmed nothing for too long. */
  #expire(now: number, outbox: Outbox): void {
    const all = outbox.all();
    const isAwaited = ({ kind, token }: Pending) => kind === "question" && this.#questions.get(token!) !== undefined;
    if (this.#isPresent(outbox.to) && all.some(isAwaited)) {
      // A question has its own time limit. It keeps its number, or it could run twice, so all before it must stay too.
      for (const pending of all) {
        if (pending.kind === "question" || pending.token === undefined) continue;
        this.#fail(now, pending.token, "timeout");
        pending.token = undefined;
      }
    } else this.#giveUp(now, outbox, "timeout");
    if (outbox.isEmpty) return;
    if (this.#isPresent(outbox.to)) this.#startWait(now, outbox);
    else this.#park(outbox);
  }

  /** Fails all messages. Replies stay while their asker may run. They get new numbers, and a second copy is ignored. */
  #giveUp(now: number, outbox: Outbox, code: DirectFailure): void {
    const keepsReplies = code !== "left" && !this.#isOver(outbox.to);
    for (const pending of outbox.clear()) {
      if (pending.token !== undefined) this.#fail(now, pending.token, code);
      if (!isReply(pending) || !keepsReplies) continue;
      const reply = { ...pending, token: undefined };
      outbox.add(code === "timeout" ? this.#failureFor(reply, "its answer could not be delivered") : reply);
    }
    if (outbox.isEmpty) this.#remove(outbox);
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
