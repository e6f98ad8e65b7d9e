/**
 * Carries the calls of Hearsay's own modules, such as the queues. Between the processes of one data directory they take
 * the *short path*, a Unix socket. It loses and reorders nothing, so it needs neither TLS nor the numbering,
 * acknowledgements and timers of a session, which cost as much as the rest of a job. Whatever it can't carry takes the
 * peer's connection.
 *
 * A process may send a result or an event, and end while its receiver is stalled. The receiver then finds both the call
 * and the news of that end, and reads them in either order. If the call were refused, a completed job would run again,
 * or a listener would miss it. So three things wait for one turn of the event loop, in which the socket is read:
 * declining calls for lack of a connection, closing the channel of a dead peer, and a queue's removal of a member that
 * has a channel.
 *
 * Specification: docs/internals/protocol/formats.md, "The short path".
 */
import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { divertedTopic } from "../calls/control.ts";
import type { InboundCall } from "../calls/inbound-call.ts";
import type { Server } from "../calls/server.ts";
import type { DataDirectory } from "../data-directory.ts";
import { writeNote } from "../messages/message-note.ts";
import { type Bytes, copyOf } from "../messages/payload.ts";
import type { Unicast } from "../outbound/unicast.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { type Channel, type ChannelListener, isSame, type Remote } from "./channel.ts";
import { Channels } from "./channels.ts";
import { callMax, noBytes, type ReadFrame } from "./frames.ts";

const ticketTopic = "\u0001hearsay/short-path/ticket";
/** The timeout for a ticket, and for the acknowledgement of a diverted answer. Both end earlier if the peer dies. */
const ownTimeoutMs = 30_000;
/**
 * A timer for each call would cost more than the call. So timeouts are counted in ticks of one timer, which runs only
 * while calls are open. A stall of this process counts as one tick.
 */
const tickMs = 250;

/** Answers an internal call. `origin` is the ID of the caller's peer. If it throws, the caller gets no answer. */
export type InternalResponder = (call: {
  readonly payload: Bytes;
  readonly origin: string;
}) => Uint8Array | Promise<Uint8Array>;

/** A call that was sent on the short path, and has not ended. */
interface OpenCall {
  readonly channel: Channel;
  readonly topic: string;
  readonly payload: Uint8Array;
  readonly end: (answer?: Bytes) => void;
  leftMs: number;
}

/** The internal calls of one peer, in both directions. */
export class InternalCalls implements ChannelListener {
  /** The number of calls from the short path that a responder has yet to answer. */
  running = 0;
  readonly #schedule: Schedule;
  readonly #unicast: Unicast;
  readonly #server: Server;
  readonly #channels: Channels | undefined;
  readonly #responders = new Map<string, InternalResponder>();
  readonly #calls = new BusyMap<number, OpenCall>();
  #lastCall = 0;
  #divertedAnswers = 0;
  #isTicking = false;

  constructor(peer: { schedule: Schedule; unicast: Unicast; server: Server }, directory: DataDirectory | undefined) {
    this.#schedule = peer.schedule;
    this.#unicast = peer.unicast;
    this.#server = peer.server;
    if (directory === undefined) return;
    const channels = new Channels(directory, {
      core: peer.schedule.runner.call((core) => core),
      afterReads: () => peer.schedule.runner.nextTurn(),
      askForTicket: (holder) =>
        new Promise((resolve) =>
          this.#askPeer(holder, ticketTopic, noBytes, ownTimeoutMs, (ticket) => resolve(ticket?.toString())),
        ),
      onFrame: (channel, frame) => this.onFrame(channel, frame),
      onClose: (channel) => this.onClose(channel),
    });
    this.#channels = channels;
    peer.server.answer(
      ticketTopic,
      ({ origin, epoch }) => channels.ticketFor({ id: origin as PeerId, epoch }),
      "internal",
    );
  }

  /** Above 0 while an answer would be lost if this process ended. It changes as long as there is progress. */
  get unsent(): number {
    return this.#divertedAnswers + (this.#channels?.unsentBytes ?? 0);
  }

  /** Registers a responder for both paths. @returns a function that removes it */
  answer(topic: string, responder: InternalResponder): () => void {
    const remove = this.#server.answer(topic, responder, "internal");
    this.#responders.set(topic, responder);
    return () => {
      remove();
      if (this.#responders.get(topic) === responder) this.#responders.delete(topic);
    };
  }

  /** Asks one peer. @param end - is called once. Without an answer, the outcome is unknown */
  ask(id: PeerId, topic: string, payload: Uint8Array, timeoutMs: number, end: (answer?: Bytes) => void): void {
    const channel = this.#schedule.isEnded ? undefined : this.#channels?.to(id);
    const call = (this.#lastCall % callMax) + 1;
    if (channel?.offer({ kind: "request", call, text: topic, payload })) {
      this.#lastCall = call;
      // The next tick may be due at once, and must not shorten the timeout.
      this.#calls.set(call, { channel, topic, payload, end, leftMs: timeoutMs + tickMs });
      if (!this.#isTicking) this.#tickLater();
    } else this.#askPeer(id, topic, payload, timeoutMs, end);
  }

  /** See `ExtensionHooks.lastCallsOf`. */
  lastCallsOf(ids: readonly PeerId[]): Promise<void> | undefined {
    return ids.some((id) => this.#channels?.has(id)) ? this.#schedule.runner.nextTurn() : undefined;
  }

  /** Takes an answer that has come over the peer's connection. */
  takeDiverted({ origin, epoch, call = 0, payload }: InboundCall): void {
    // The memory of a request is reused.
    if (isSame(this.#calls.get(call)?.channel.remote, { id: origin, epoch }))
      this.#deliver(this.#take(call)!, copyOf(payload));
  }

  /** A process has died or left. Must not be called during a core input. */
  peerEnded(process: Remote, hasLeft: boolean): void {
    this.#channels?.peerEnded(process, hasLeft);
  }

  end(): void {
    this.#channels?.end();
  }

  onFrame(channel: Channel, { kind, call, text, payload }: ReadFrame): boolean {
    if (kind === "hello" || kind === "welcome") return false;
    const open = this.#calls.get(call);
    if (kind === "request") this.#schedule.runner.isolated(() => this.#respond(channel, call, text, payload));
    else if (open?.channel !== channel) return true;
    else if (kind === "declined")
      this.#askPeer(channel.remote!.id, open.topic, open.payload, open.leftMs, this.#take(call)!.end);
    else this.#deliver(this.#take(call)!, kind === "answer" ? payload : undefined);
    return true;
  }

  onClose(closed: Channel): void {
    this.#giveUp(({ channel }) => channel === closed);
  }

  #askPeer(
    id: PeerId,
    topic: string,
    payload: Uint8Array,
    timeoutMs: number,
    end: OpenCall["end"],
    note?: string,
  ): void {
    if (this.#schedule.isEnded) end();
    else {
      const handler = { group: InternalCalls, answered: (answer: Bytes) => end(answer), missing: () => end() };
      this.#unicast.question(id, "none", { topic, payload, note }, timeoutMs, handler);
    }
  }

  /** A declined call has not run. Its caller repeats it on the peer's connection, which decides whether it may. */
  #respond(channel: Channel, call: number, topic: string, payload: Bytes): void {
    const responder = this.#responders.get(topic);
    if (responder === undefined || this.#server.isClosing || !this.#channels!.admitsCall(channel)) {
      channel.signal("declined", call);
      return;
    }
    try {
      const answer = responder({ payload, origin: channel.remote!.id });
      if (answer instanceof Promise) this.#replyLater(channel, call, answer);
      else this.#reply(channel, call, answer);
    } catch {
      channel.signal("failed", call);
    }
  }

  #replyLater(channel: Channel, call: number, answer: Promise<Uint8Array>): void {
    const end = (payload?: Uint8Array): void => {
      this.running--;
      if (payload === undefined) channel.signal("failed", call);
      else this.#reply(channel, call, payload);
    };
    this.running++;
    answer.then(end, () => end());
  }

  /** An answer that the channel can't carry is *diverted*: it travels as a request on the peer's connection. */
  #reply(channel: Channel, call: number, payload: Uint8Array): void {
    if (channel.state === "closed" || channel.offer({ kind: "answer", call, text: "", payload })) return;
    this.#divertedAnswers++;
    const end = (): void => void this.#divertedAnswers--;
    this.#askPeer(channel.remote!.id, divertedTopic, payload, ownTimeoutMs, end, writeNote({ call }));
  }

  /**
   * The answer to a claim starts a job, and one read may bring one for each queue. If they were all delivered at once,
   * their jobs would add up to one long stall. So an answer that is not alone takes its turn in the handler queue.
   */
  #deliver({ channel, end }: OpenCall, answer: Bytes | undefined): void {
    const { queue, slices } = this.#schedule;
    const isAlone = this.#calls.size === 0 && queue.isEmpty;
    if (!isAlone || !slices.tryResume(end, answer)) queue.resume(channel.remote!.id, () => end(answer), InternalCalls);
  }

  #take(call: number): OpenCall | undefined {
    const open = this.#calls.get(call);
    this.#calls.delete(call);
    this.#schedule.slices.markActive();
    return open;
  }

  #giveUp(isOver: (open: OpenCall) => boolean): void {
    for (const [call, open] of this.#calls.entries()) if (isOver(open)) this.#take(call)!.end();
  }

  #tickLater(): void {
    this.#isTicking = true;
    this.#schedule.after(tickMs, () => {
      for (const open of this.#calls.values()) open.leftMs -= tickMs;
      this.#giveUp(({ leftMs }) => leftMs <= 0);
      this.#isTicking = false;
      if (this.#calls.size > 0) this.#tickLater();
    });
  }
}
