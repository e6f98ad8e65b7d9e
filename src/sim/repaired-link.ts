/** Runs `StreamRepair` on a simulated link, as `peer/net/datagrams/` does on real sockets. */

import { Queue } from "../protocol/core/collections/queue.ts";
import type { LossWatch } from "../protocol/core/links/loss-watch.ts";
import { type Datagram, StreamRepair } from "../protocol/core/links/stream-repair.ts";
import { never } from "../protocol/core/timing/timers.ts";
import { fieldBytes, headerBytes, tagBytes } from "../protocol/wire/native/datagrams.ts";
import { type LinkEnd, type LinkRepair, SimEvent } from "./link-ends.ts";
import type { EventQueue } from "./queue.ts";

/** What a repaired link needs from the kernel. */
export interface DatagramKernel<Message> {
  readonly queue: EventQueue<SimEvent<Message>>;
  /** Sends a `repair` event, which may be lost or overtaken. */
  sendDatagram(from: LinkEnd<Message>, event: SimEvent<Message>): void;
}

/**
 * One side of a link whose processes both take datagrams.
 *
 * The simulator carries messages instead of bytes. So each event gets its place in the stream, and reaches the core
 * when the repair has taken its last byte. Datagrams and timeouts are inputs of the process, and so wait while it is
 * frozen or busy.
 */
export class RepairedEnd<Message> implements LinkRepair<Message> {
  readonly #end: LinkEnd<Message>;
  readonly #kernel: DatagramKernel<Message>;
  readonly #repair: StreamRepair;
  #other!: RepairedEnd<Message>;
  /** What the other side has written, and this side's core has not got yet. */
  readonly #incoming = new Queue<SimEvent<Message>>();
  #written = 0;
  #streamed = 0;
  #timer: SimEvent<Message> | undefined;
  #timerAt = never;
  #sentNumber = 0;
  #receivedNumber = 0;

  private constructor(end: LinkEnd<Message>, watch: LossWatch, kernel: DatagramKernel<Message>) {
    this.#end = end;
    this.#kernel = kernel;
    this.#repair = new StreamRepair((datagram) => this.#send(datagram), watch);
    // Any number would do that differs widely between links.
    this.#repair.open(kernel.queue.now, 7_919 * (end.id + end.other!.id), false);
    end.repair = this;
  }

  /** Gives a link its repair, if both sides take datagrams and no earlier data could be overtaken. */
  static attach<Message>(end: LinkEnd<Message>, kernel: DatagramKernel<Message>): void {
    const other = end.other!;
    const [watch, otherWatch] = [end.owner.lossWatch, other.owner.lossWatch];
    if (watch === undefined || otherWatch === undefined || end.dialect !== "native" || end.meeting !== undefined)
      return;
    const isIdle = (one: LinkEnd<Message>): boolean =>
      one.seen === "up" && one.unacknowledged === undefined && one.waitingBytes === 0 && one.unread === undefined;
    if (!isIdle(end) || !isIdle(other)) return;
    const [one, two] = [new RepairedEnd(end, watch, kernel), new RepairedEnd(other, otherWatch, kernel)];
    one.#other = two;
    two.#other = one;
    for (const side of [end, other]) side.repairedFrom = side.lastArrival;
  }

  wrote(event: SimEvent<Message>, bytes: number): void {
    this.#written += bytes;
    event.streamEnd = this.#written;
    this.#other.#incoming.push(event);
    this.#repair.wrote(this.#kernel.queue.now, bytes);
    this.#setTimer();
  }

  *take(event: SimEvent<Message>): Generator<SimEvent<Message>> {
    const { now } = this.#kernel.queue;
    if (event.kind === "repair") this.#receive(now, event.packet!);
    else if (event.kind === "repair-timeout") {
      if (event !== this.#timer) return;
      this.#timerAt = never;
      this.#repair.wake(now);
    } else {
      this.#repair.read(now, event.streamEnd - this.#streamed);
      this.#streamed = event.streamEnd;
    }
    this.#setTimer();
    while (this.#incoming.size > 0 && this.#incoming.at(0)!.streamEnd <= this.#repair.taken)
      yield this.#incoming.shift()!;
  }

  close(): void {
    this.#repair.close();
  }

  #receive(now: number, { number, datagram }: NonNullable<SimEvent<Message>["packet"]>): void {
    if (number <= this.#receivedNumber) return;
    if (!this.#end.isDialer && number > this.#receivedNumber + 1) this.#end.owner.lossWatch!.onLoss(now);
    this.#receivedNumber = number;
    this.#repair.receive(now, datagram);
  }

  #send(datagram: Datagram): void {
    const event = new SimEvent<Message>("repair", this.#end.there!, this.#end.other);
    event.packet = { number: ++this.#sentNumber, datagram };
    event.bytes = headerBytes + fieldBytes + datagram.length + tagBytes;
    this.#kernel.sendDatagram(this.#end, event);
  }

  #setTimer(): void {
    const at = Math.max(this.#kernel.queue.now, Math.ceil(this.#repair.nextWake));
    if (at === this.#timerAt || (at > this.#timerAt && at !== never)) return;
    this.#timerAt = at;
    this.#timer = at === never ? undefined : new SimEvent("repair-timeout", this.#end.owner, this.#end);
    if (this.#timer !== undefined) this.#kernel.queue.schedule(this.#timer, at);
  }
}
