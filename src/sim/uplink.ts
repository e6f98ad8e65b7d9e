/**
 * Limits bandwidth: data waits until the data before it has been transmitted.
 *
 * There are two limits. A **link** has a limit in each direction, and a buffer of its own. A **peer** has one uplink,
 * which all its links share. Each link has a window in the uplink's queue, as with TCP, so a burst on one link can't
 * silence another. Downloads are limited only per link. Only the bytes of messages count, without the headers of TCP
 * and IP, and without SYN, FIN and RST.
 *
 * A link's buffer is bounded as in the real driver: above {@link queueMaxBytes}, the link is congested until a quarter
 * of that is left. Above {@link queueHardMaxBytes}, it breaks.
 */

import { progressBytes } from "../protocol/core/effects.ts";
import type { Address } from "../protocol/core/model/address.ts";
import { type LinkEnd, SimEvent } from "./link-ends.ts";
import { Pipe, type PipeItem } from "./pipe.ts";
import type { EventQueue } from "./queue.ts";
import { ReceiveBuffers } from "./receive-buffers.ts";

/** Limits in bytes a second. Default: no limit. */
export interface Bandwidth {
  /** Limit of each link in each direction. At least 1. */
  readonly linkBytesPerS?: number | undefined;
  /** Limit of each peer, for all its links together. At least 1. */
  readonly peerBytesPerS?: number | undefined;
}

/** Waiting bytes above which a link is congested. This is the default of the real driver. */
export const queueMaxBytes = 1_048_576;
/** Waiting bytes above which a link breaks, as in the real driver. */
export const queueHardMaxBytes = 16 * queueMaxBytes + 1_048_576;
/** A link may add data to its peer's uplink only while it has fewer than this many bytes queued there. */
const windowBytes = progressBytes;
const packetBytes = 1_460;
const stepMs = 50;
/** If packets wait longer than this, the network does not count as calm. */
const lateMs = 500;

type LinkItem<Message> = PipeItem<LinkEnd<Message>, SimEvent<Message>>;
type LinkPipe<Message> = Pipe<LinkEnd<Message>, SimEvent<Message>>;

/** All bandwidth limits of a network. */
export class Uplinks<Message> {
  /** Last time that data left after a long wait, in the time of the queue. */
  lateAt = Number.NEGATIVE_INFINITY;
  /** The peers whose data has ever waited longer than `lateMs`. */
  readonly late = new Set<Address>();
  /** The receivers' buffers, which data enters after it has passed the limits. */
  readonly receiveBuffers: ReceiveBuffers<Message>;
  readonly #queue: EventQueue<SimEvent<Message>>;
  readonly #ofPeers = new Map<Address, LinkPipe<Message>>();
  /** Buffers of links and peers that have waiting data, with a link that uses them. */
  readonly #busy = new Map<LinkPipe<Message>, LinkEnd<Message>>();
  #common: Bandwidth = {};
  readonly #special = new Map<Address, Bandwidth>();
  /** The limit of each link to an address, in bytes a second. */
  readonly #incoming = new Map<Address, number>();
  #isLimited = false;

  /** @param launch - sends an event after it has passed the limits */
  constructor(queue: EventQueue<SimEvent<Message>>, launch: (end: LinkEnd<Message>, event: SimEvent<Message>) => void) {
    this.#queue = queue;
    this.receiveBuffers = new ReceiveBuffers(launch);
  }

  /** Whether there is any limit, or any waiting data. */
  get isOn(): boolean {
    return this.#isLimited || this.#incoming.size > 0 || this.#busy.size > 0 || this.receiveBuffers.hasWaiting;
  }

  /**
   * Changes the limits, also for waiting data.
   *
   * @param of - the peers with these limits. Undefined means all others
   * @param bandwidth - the limits. Undefined removes them
   * @throws RangeError for a number below 1
   */
  set(of: readonly Address[] | undefined, bandwidth: Bandwidth | undefined): void {
    for (const value of [bandwidth?.linkBytesPerS, bandwidth?.peerBytesPerS]) {
      if (value !== undefined && !(value >= 1))
        throw new RangeError(`a bandwidth must be at least 1 byte/s, not ${value}`);
    }
    if (of === undefined) this.#common = bandwidth ?? {};
    else if (bandwidth === undefined) for (const address of of) this.#special.delete(address);
    else for (const address of of) this.#special.set(address, bandwidth);
    const { linkBytesPerS, peerBytesPerS } = this.#common;
    this.#isLimited = linkBytesPerS !== undefined || peerBytesPerS !== undefined || this.#special.size > 0;
    const { now } = this.#queue;
    for (const [pipe, end] of this.#busy) {
      pipe.setPace(now, pipe === end.pipe ? this.#linkPace(end) : this.#peerPace(end));
      // Queued data was sliced for the old speed. On a slower link each slice would mean seconds of silence, so the
      // slices are split again.
      for (const sender of pipe.split((item) => this.#inSteps(item)))
        sender.backlog = sender.backlog?.flatMap((item) => this.#inSteps(item));
      this.#await(pipe, end);
    }
  }

  /** Limits each link to an address, for data that is sent from now on. */
  setIncoming(address: Address, bytesPerS: number): void {
    this.#incoming.set(address, bytesPerS);
  }

  #inSteps(item: LinkItem<Message>): LinkItem<Message>[] {
    const { end } = item;
    const slices = this.takeSlices(end, item.event);
    if (end.sureLeft > 0) end.sureLeft += slices.length;
    return [...slices.map((event) => ({ ...item, event })), item];
  }

  /** Splits slices off a large event. They travel ahead of it, so that the other side sees its bytes arrive. */
  takeSlices(end: LinkEnd<Message>, event: SimEvent<Message>): SimEvent<Message>[] {
    const slices: SimEvent<Message>[] = [];
    for (const stepBytes = this.#stepBytes(end); event.bytes > stepBytes; event.bytes -= stepBytes) {
      const slice = new SimEvent<Message>("slice", end.there!, end.other);
      slice.bytes = stepBytes;
      slices.push(slice);
    }
    return slices;
  }

  /** Reports that data has waited for bandwidth inside its process. That counts the same as waiting in an uplink. */
  waited(forMs: number): void {
    if (forMs > lateMs) this.lateAt = this.#queue.now;
  }

  /** The size of a link's slices: single packets on a slow link, and larger slices on a fast one, to save events. */
  #stepBytes(end: LinkEnd<Message>): number {
    const bytes = Math.floor(stepMs * Math.min(this.#linkPace(end), this.#peerPace(end)));
    return Math.max(packetBytes, Math.min(progressBytes, bytes));
  }

  /** Sends an event after all earlier ones of this side. */
  send(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    const pace = this.#linkPace(end);
    end.pipe ??= new Pipe();
    if (pace === Number.POSITIVE_INFINITY && end.pipe.size === 0) this.#sendOn(end, event);
    else this.#push(end.pipe, pace, end, event);
  }

  /** Handles the timer that fires when the first item of a buffer has been transmitted. */
  dispatch(timer: SimEvent<Message>): void {
    const end = timer.end!;
    const { now } = this.#queue;
    if (end.pipe?.timer === timer) {
      for (let one = this.#shift(end.pipe, now); one !== undefined; one = this.#shift(end.pipe, now)) {
        this.#sendOn(end, one.event);
      }
      this.#await(end.pipe, end);
      return;
    }
    const pipe = this.#ofPeers.get(end.owner.address);
    if (pipe?.timer !== timer) return;
    for (let one = this.#shift(pipe, now); one !== undefined; one = this.#shift(pipe, now)) {
      const sender = one.end;
      sender.uplinkBytes -= one.event.bytes;
      this.receiveBuffers.send(sender, one.event);
      while (sender.uplinkBytes < windowBytes && sender.backlog?.length) {
        const next = sender.backlog.shift()!;
        sender.uplinkBytes += next.event.bytes;
        pipe.follow(next);
      }
    }
    this.#await(pipe, end);
  }

  /** Removes all data of one side that has not left yet, and returns it in order. */
  takeBack(end: LinkEnd<Message>): SimEvent<Message>[] {
    const { now } = this.#queue;
    const back = this.receiveBuffers.takeBack(end);
    for (const pipe of [this.#ofPeers.get(end.owner.address), end.pipe]) {
      if (pipe === end.pipe) for (const { event } of end.backlog ?? []) back.push(event);
      if (pipe === undefined || pipe.size === 0) continue;
      for (const { event } of pipe.remove(end, now)) back.push(event);
      this.#await(pipe, end);
    }
    end.backlog = undefined;
    end.uplinkBytes = 0;
    return back;
  }

  #linkPace({ owner, to }: LinkEnd<Message>): number {
    const { linkBytesPerS } = this.#special.get(owner.address) ?? this.#common;
    const outgoing = linkBytesPerS ?? this.#common.linkBytesPerS ?? Number.POSITIVE_INFINITY;
    return Math.min(outgoing, this.#incoming.get(to) ?? outgoing) / 1_000;
  }

  #peerPace({ owner }: LinkEnd<Message>): number {
    const { peerBytesPerS } = this.#special.get(owner.address) ?? this.#common;
    return (peerBytesPerS ?? this.#common.peerBytesPerS ?? Number.POSITIVE_INFINITY) / 1_000;
  }

  /** Moves an event from the link's own buffer to the uplink of its peer. */
  #sendOn(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    if (end.uplinkBytes >= windowBytes) {
      end.backlog ??= [];
      end.backlog.push({ event, end, since: this.#queue.now });
      return;
    }
    const { address } = end.owner;
    const pace = this.#peerPace(end);
    let pipe = this.#ofPeers.get(address);
    if (pace === Number.POSITIVE_INFINITY && (pipe === undefined || pipe.size === 0)) {
      this.receiveBuffers.send(end, event);
      return;
    }
    if (pipe === undefined) {
      pipe = new Pipe();
      this.#ofPeers.set(address, pipe);
    }
    end.uplinkBytes += event.bytes;
    this.#push(pipe, pace, end, event);
  }

  #push(pipe: LinkPipe<Message>, pace: number, end: LinkEnd<Message>, event: SimEvent<Message>): void {
    const { now } = this.#queue;
    pipe.setPace(now, pace);
    pipe.push({ event, end, since: now }, now);
    if (pipe.size === 1) this.#await(pipe, end);
  }

  #shift(pipe: LinkPipe<Message>, now: number): LinkItem<Message> | undefined {
    const item = pipe.shift(now);
    if (item !== undefined && now - item.since > lateMs) {
      this.lateAt = now;
      this.late.add(item.end.owner.address);
    }
    return item;
  }

  /** Schedules an event for the moment when the first item of a buffer has been transmitted. */
  #await(pipe: LinkPipe<Message>, end: LinkEnd<Message>): void {
    if (pipe.size === 0) {
      pipe.timer = undefined;
      this.#busy.delete(pipe);
      return;
    }
    if (!this.#busy.has(pipe)) this.#busy.set(pipe, end);
    const at = Math.max(this.#queue.now, pipe.dueAt);
    if (pipe.timer?.at === at) return;
    pipe.timer = new SimEvent<Message>("through", end.owner, end);
    this.#queue.schedule(pipe.timer, at);
  }
}
