/**
 * Simulates TCP for all processes of a network. It models the behavior that a program can observe, not segments and
 * windows.
 *
 * Data of one side arrives in order, including its end or reset. A link without traffic survives any partition, because
 * keep-alive is simulated only for relayed connections. The methods below say what happens to dials, losses, ends and
 * crashes. Bandwidth is in `uplink.ts`, closed and clogged paths are in `paths.ts`, and the datagrams that
 * repair a loss in `repaired-link.ts`.
 */

import type { Dialect, LinkId } from "../protocol/core/effects.ts";
import { type Address, joinAddress } from "../protocol/core/model/address.ts";
import type { AckTiming } from "../protocol/core/timing/ack-delay.ts";
import { frameHeadBytes } from "../protocol/wire/native/byte-writer.ts";
import { Alarms } from "./alarms.ts";
import { SimulationError } from "./errors.ts";
import { type CloseMode, type Endpoint, LinkEnd, SimEvent, type Unacknowledged } from "./link-ends.ts";
import { LinkTable } from "./link-table.ts";
import type { Paths } from "./paths.ts";
import { EventQueue } from "./queue.ts";
import { RepairedEnd } from "./repaired-link.ts";
import { giveUpMs, keepAliveMs, lossesMax, retransmitFirstMs, synAfter } from "./tcp-times.ts";
import { queueHardMaxBytes, queueMaxBytes, Uplinks } from "./uplink.ts";

/** The kernel of all processes in a network. Times use the clock of its event queue. */
export class Tcp<Message> {
  readonly queue = new EventQueue<SimEvent<Message>>();
  /** Running processes by address. */
  readonly listeners = new Map<Address, Endpoint<Message>>();
  /**
   * The addresses that can't be dialed, although their processes can dial out. `how` says whether a SYN is dropped or
   * refused, and `by` restricts the rule to one dialer.
   */
  readonly undialable = new Map<Address, { readonly how: "drop" | "refuse"; readonly by: Address | undefined }>();
  /** The sides of all links that their cores have not seen close yet. */
  readonly links = new LinkTable<Message>();
  /** Wake-up times of the processes. */
  readonly alarms = new Alarms<Message>(this.queue);
  dials = 0;
  /** Messages that cores sent on open links. */
  messages = 0;
  retransmissions = 0;
  /** Data that waits for bandwidth. */
  readonly uplinks = new Uplinks<Message>(this.queue, (end, event) => this.#launch(end, event));
  /** When each message was sent. Set only if a caller needs it. */
  sentAt: WeakMap<SimEvent<Message>, number> | undefined;
  /** Called for each message that leaves, with its arrival time. */
  departed: ((event: SimEvent<Message>, arrivesAt: number) => void) | undefined;
  /** Runs the due tasks of the machine with this number. Set only if CPU time is simulated. */
  runMachine: ((number: number) => void) | undefined;
  readonly #paths: Paths;
  readonly #measure: (message: Message) => number;
  #lastLink = 0;

  /** @param measure - size of a message in bytes. Called only if bandwidth is limited, or bytes are counted */
  constructor(paths: Paths, measure: (message: Message) => number = () => 0) {
    this.#paths = paths;
    this.#measure = measure;
  }

  takeLinkId(): LinkId {
    return ++this.#lastLink;
  }

  /** Makes a socket for a dial. {@link connect} must follow. */
  open(owner: Endpoint<Message>, remote: Address, dialect: Dialect, meeting?: string): LinkId {
    const end = new LinkEnd<Message>(this.takeLinkId(), owner, remote, true, this.queue.now, dialect);
    end.meeting = meeting;
    this.links.add(end);
    this.dials++;
    return end.id;
  }

  /**
   * Dials. The other side has the link after one latency, this side after two. If no process listens, this side gets
   * `refused`. A SYN is lost if a packet is lost, a path is closed, or the backlog of a frozen process is full. It is
   * repeated 1, 3, 7, 15, 31 and 63 s after the start of the dial, which ends with `timeout` after 120 s.
   */
  connect(owner: Endpoint<Message>, link: LinkId): void {
    const end = this.#find(owner, link);
    if (end !== undefined) this.#sendSyn(end);
  }

  /** Sends on an open link. Throws a SimulationError while the link is being dialed. */
  send(owner: Endpoint<Message>, link: LinkId, message: Message, frameBytes = 0): void {
    const end = this.#find(owner, link);
    if (end === undefined) return;
    this.#assertUp(end);
    if (end.hasEnded) throw new SimulationError("link-ended", `${owner.address} sends on link ${link} after its end`);
    if (end.socket !== "open") return;
    this.messages++;
    if (end.counter !== undefined) end.counter.bytes += this.#measure(message);
    const event = new SimEvent("message", end.there!, end.other, message);
    event.frameBytes = frameBytes;
    this.sentAt?.set(event, this.queue.now);
    // Without loss, a repair would only cost time.
    if (end.repair === undefined && this.#paths.hasLoss) RepairedEnd.attach(end, this);
    if (this.uplinks.isOn) this.#sendBytes(end, event, frameBytes || this.#measure(message));
    else {
      this.#transmit(end, event);
      end.repair?.wrote(event, frameBytes || this.#measure(message) || frameHeadBytes);
    }
  }

  /** Sends a part of a message, as `FragmentEffects.send` describes. The message arrives with its last part. */
  sendPart(owner: Endpoint<Message>, link: LinkId, message: Message, from: number, to: number): void {
    const bytes = Math.ceil((to - from) * this.#measure(message));
    if (to === 1) this.send(owner, link, message, bytes);
    this.sendRaw(owner, link, "fragment", frameHeadBytes + (to === 1 ? 0 : bytes));
  }

  /** Sends bytes that are not a message. */
  sendRaw(
    owner: Endpoint<Message>,
    link: LinkId,
    kind: "slice" | "fragment" | "fragment-ack",
    bytes = frameHeadBytes,
    timing?: AckTiming,
  ): void {
    const end = this.#find(owner, link);
    if (end?.socket !== "open" || end.hasEnded) return;
    const event = new SimEvent(kind, end.there!, end.other);
    event.timing = timing;
    this.#sendBytes(end, event, bytes);
  }

  #sendBytes(end: LinkEnd<Message>, event: SimEvent<Message>, bytes: number): void {
    event.bytes = bytes;
    this.#count(end, event);
    for (const slice of this.uplinks.takeSlices(end, event)) this.#transmit(end, slice);
    this.#transmit(end, event);
    end.repair?.wrote(event, bytes || frameHeadBytes);
  }

  /** Sends a datagram of a link's repair. It shares the link's bandwidth. */
  sendDatagram(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    if (end.owner.blocked) end.owner.postpone(() => this.#launch(end, event));
    else if (this.uplinks.isOn) this.uplinks.send(end, event);
    else this.#launch(end, event);
  }

  /** Sends a flight of a TLS handshake. */
  sendFlight(end: LinkEnd<Message>): void {
    if (end.socket === "open") this.#transmit(end, new SimEvent("flight", end.there!, end.other));
  }

  /** Gives a connection the id of a dial that has not connected, and drops that dial. */
  takeOver(end: LinkEnd<Message>, dial: LinkEnd<Message>): void {
    this.#forget(dial);
    this.links.remove(end);
    end.id = dial.id;
    this.links.add(end);
  }

  /**
   * Ends this side of a link with a FIN, after all earlier data. The other side gets `linkEnded`, and should close. If
   * the other side has already sent its own FIN, it instead gets `linkDown` with `closed`. Throws a SimulationError
   * while the link is being dialed.
   */
  end(owner: Endpoint<Message>, link: LinkId): void {
    const end = this.#find(owner, link);
    if (end === undefined) return;
    this.#assertUp(end);
    if (end.hasEnded) return;
    if (end.socket === "open") this.#sendFin(end);
    end.hasEnded = true;
    if (end.socket === "open" && end.isEndedByOther) {
      this.queue.schedule(new SimEvent<Message>("down", owner, end, undefined, "closed"), this.queue.now);
    }
  }

  /** Closes a link, or stops dialing. The other side can't tell a close from an {@link end}. */
  close(owner: Endpoint<Message>, link: LinkId): void {
    const end = this.#find(owner, link);
    if (end === undefined) return;
    // A canceled dial sends nothing. If its SYN was already accepted, the SYN-ACK is answered with a reset.
    if (end.socket === "open" && !end.hasEnded) this.#sendFin(end);
    this.#forget(end);
  }

  /**
   * Ends all links of a crashed process, with resets or FINs. Linux sends a FIN for a killed process that had read all
   * its input. Earlier data still arrives first. If the path is closed, nothing more arrives, and the other side
   * notices the crash only when it sends.
   */
  abort(owner: Endpoint<Message>, closeMode: CloseMode): void {
    for (const end of owner.links.slice()) {
      const { other } = end;
      const isOpen = other === undefined || this.#paths.isOpen(owner.address, other.owner.address);
      if (!isOpen) {
        this.#discard(end);
        // A relay sends nothing of its own, so only a TCP keepalive can reveal the crash to it.
        if (other.meeting !== undefined)
          this.queue.schedule(new SimEvent("keep-alive", other.owner, other), this.queue.now + keepAliveMs);
      } else if (end.socket === "open" && closeMode === "reset") {
        this.#transmit(end, new SimEvent<Message>("down", other!.owner, other, undefined, "reset"));
        end.isSettled = true;
      } else if (end.socket === "open" && !end.hasEnded) this.#sendFin(end);
      this.#forget(end);
    }
  }

  /** Breaks all links of a process, as a fault of the network. Both sides get a reset. */
  reset(owner: Endpoint<Message>): void {
    for (const end of owner.links.slice()) if (end.socket === "open") this.#breakLink(end, "reset");
  }

  /** Sends a datagram, like UDP. It may be lost or overtaken, and the sender does not learn of it. */
  post(from: Address, to: Address, message: Message): void {
    const sender = this.listeners.get(from);
    if (sender?.blocked === true) {
      sender.postpone(() => this.post(from, to, message));
      return;
    }
    const receiver = this.listeners.get(to);
    if (receiver === undefined || !this.#getsThrough(from, to)) return;
    this.messages++;
    const event = new SimEvent("datagram", receiver, undefined, message);
    this.queue.schedule(event, this.#paths.arrival(this.queue.now, from, to));
  }

  /** Handles an event from the queue. */
  dispatch(event: SimEvent<Message>): void {
    switch (event.kind) {
      case "message":
      case "slice":
      case "fragment":
      case "fragment-ack":
      case "up":
      case "ended":
      case "down":
      case "flight":
        this.#arrive(event, event.end!);
        break;
      case "congested":
      case "eased":
      case "drain":
      case "datagram":
      case "repair":
      case "repair-timeout":
        event.owner.input(event);
        break;
      case "wake":
        this.alarms.dispatch(event);
        break;
      case "syn":
        this.#answerSyn(event.end!);
        break;
      case "syn-retry":
        this.#sendSyn(event.end!);
        break;
      case "retransmit":
        this.#retransmit(event.end!);
        break;
      case "through":
        this.uplinks.dispatch(event);
        break;
      case "flight-limit":
        if (event.end!.seen === "dialing") event.owner.input(event);
        break;
      case "machine":
        this.runMachine!(event.process);
        break;
      case "keep-alive":
        this.sendRaw(event.owner, event.end!.id, "slice");
        break;
      case "overfull":
        if (event.end!.socket === "open") this.#breakLink(event.end!, "reset");
        break;
    }
  }

  /** The link of a process. Undefined if it is gone. Throws a SimulationError if it never existed. */
  #find(owner: Endpoint<Message>, link: LinkId): LinkEnd<Message> | undefined {
    const end = this.links.get(link);
    if (end !== undefined && end.owner === owner) return end;
    if (!(link <= this.#lastLink && link > 0)) {
      throw new SimulationError("link-unknown", `${owner.address} speaks of link ${link}, which never was`);
    }
    return undefined;
  }

  #assertUp(end: LinkEnd<Message>): void {
    if (end.seen !== "dialing") return;
    throw new SimulationError("link-not-up", `${end.owner.address} uses link ${end.id} before it is up`);
  }

  #sendFin(end: LinkEnd<Message>): void {
    this.#transmit(end, new SimEvent("ended", end.other!.owner, end.other));
  }

  /** Removes a link from the core's view. The kernel still retransmits the link's lost data. */
  #forget(end: LinkEnd<Message>): void {
    this.links.remove(end);
    end.seen = "gone";
    end.socket = "shut";
  }

  // Opening

  #sendSyn(end: LinkEnd<Message>): void {
    if (end.socket !== "opening") return;
    end.hasSentSyn = true;
    if (this.queue.now - end.since >= giveUpMs) this.#breakLink(end, "timeout");
    else if (this.#getsThrough(end.owner.address, end.remote)) {
      this.queue.schedule(new SimEvent("syn", end.owner, end), this.#arrivalFrom(end));
    } else this.#retrySyn(end);
  }

  #retrySyn(end: LinkEnd<Message>): void {
    const elapsed = this.queue.now - end.since;
    this.queue.schedule(new SimEvent("syn-retry", end.owner, end), end.since + synAfter(elapsed));
  }

  /** A SYN has arrived at its destination. */
  #answerSyn(dialer: LinkEnd<Message>): void {
    if (dialer.socket !== "opening") return;
    const rule = this.undialable.size === 0 ? undefined : this.undialable.get(dialer.remote);
    const barrier = rule?.by === undefined || rule.by === dialer.owner.address ? rule?.how : undefined;
    const acceptor = barrier === undefined ? this.listeners.get(dialer.remote) : undefined;
    if (
      barrier === "drop" ||
      !this.#getsThrough(dialer.remote, dialer.owner.address) ||
      acceptor?.isAccepting === false
    ) {
      this.#retrySyn(dialer);
    } else if (acceptor === undefined) {
      const refusal = new SimEvent<Message>("down", dialer.owner, dialer, undefined, "refused");
      this.queue.schedule(refusal, this.#paths.arrival(this.queue.now, dialer.remote, dialer.owner.address));
    } else {
      const { ip } = dialer.owner;
      const remote = joinAddress(ip, dialer.owner.takePort())!;
      const accepted = new LinkEnd(this.takeLinkId(), acceptor, remote, false, this.queue.now, dialer.dialect);
      accepted.meeting = dialer.meeting;
      accepted.join(dialer);
      dialer.join(accepted);
      this.links.add(accepted);
      // Send the SYN-ACK first, because the acceptor's core may send data at once.
      this.queue.schedule(new SimEvent("up", dialer.owner, dialer), this.#arrivalFrom(accepted));
      acceptor.input(new SimEvent("up", acceptor, accepted));
    }
  }

  // Sending and arriving

  /** Sends an event after all earlier ones. While lost data must be sent again, the event waits behind it. */
  #transmit(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    if (end.unacknowledged !== undefined && end.unacknowledged.held.length > 0) {
      end.unacknowledged.held.push(event);
    } else if (this.uplinks.isOn) this.uplinks.send(end, event);
    else this.#launch(end, event);
  }

  /** Sends an event now. If it is lost or the path is closed, it is kept for {@link #retransmit}. */
  #launch(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    if (event.kind === "repair") {
      const [here, { now }] = [end.owner.address, this.queue];
      if (this.#getsThrough(here, end.to))
        this.queue.schedule(event, Math.max(end.repairedFrom, this.#paths.arrival(now, here, end.to)));
      return;
    }
    if (this.#paths.arePlain && event.bytes === 0 && end.sureLeft === 0) {
      this.#depart(end, event);
      return;
    }
    const here = end.owner.address;
    const there = end.to;
    const isOpen = this.#paths.isOpen(here, there);
    if (isOpen && !this.#drawLoss(end, there)) {
      if (event.bytes > 0) this.#uncount(end, event);
      this.#depart(end, event);
      if (!this.#paths.isOpen(there, here)) this.#awaitAcknowledgement(end);
    } else {
      const waiting = this.#awaitAcknowledgement(end);
      waiting.held.push(event);
      waiting.lossesInARow = isOpen ? 1 : 0;
      end.sureLeft = 0;
      if (!this.uplinks.isOn) return;
      for (const later of this.uplinks.takeBack(end)) {
        if (later.kind === "repair") this.uplinks.send(end, later);
        else waiting.held.push(later);
      }
    }
  }

  #depart(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    const at = this.#arrivalFrom(end);
    this.queue.schedule(event, at);
    if (this.departed !== undefined && event.kind === "message") this.departed(event, at);
  }

  #drawLoss(end: LinkEnd<Message>, there: Address): boolean {
    if (end.sureLeft === 0) return this.#paths.drawLoss(there);
    end.sureLeft--;
    return false;
  }

  /**
   * Counts data that waits on a link. Above `queueMaxBytes` the link is congested, and above the hard limit it breaks.
   */
  #count(end: LinkEnd<Message>, event: SimEvent<Message>): void {
    const before = end.waitingBytes;
    end.waitingBytes += event.bytes;
    const { now } = this.queue;
    if (end.waitingBytes > queueMaxBytes && !end.isCongested) {
      end.isCongested = true;
      this.queue.schedule(new SimEvent<Message>("congested", end.owner, end), now);
    }
    if (before <= queueHardMaxBytes && end.waitingBytes > queueHardMaxBytes) {
      this.queue.schedule(new SimEvent<Message>("overfull", end.owner, end), now);
    }
  }

  #uncount(end: LinkEnd<Message>, { bytes }: SimEvent<Message>): void {
    end.waitingBytes -= bytes;
    if (!end.isCongested || end.waitingBytes >= queueMaxBytes / 4) return;
    end.isCongested = false;
    this.queue.schedule(new SimEvent<Message>("eased", end.owner, end), this.queue.now);
  }

  /** Drops all data that this side has not sent yet. */
  #discard(end: LinkEnd<Message>): void {
    end.unacknowledged = undefined;
    if (this.uplinks.isOn) this.uplinks.takeBack(end);
    end.waitingBytes = 0;
    end.sureLeft = 0;
  }

  #arrive(event: SimEvent<Message>, end: LinkEnd<Message>): void {
    if (end.socket === "shut") {
      if (event.kind !== "down") this.#answerWithReset(end);
      return;
    }
    if (event.kind === "up") end.socket = "open";
    else if (event.kind === "ended") {
      end.isEndedByOther = true;
      if (end.hasEnded) {
        this.#arrive(new SimEvent<Message>("down", event.owner, end, undefined, "closed"), end);
        return;
      }
    } else if (event.kind === "down") {
      end.socket = "shut";
      // After a close by both sides, remaining data and the FIN of this side are still sent.
      if (event.reason !== "closed") {
        end.isSettled = true;
        this.#discard(end);
      }
    }
    end.owner.input(event);
  }

  /** Answers a packet for a closed or crashed side with a reset, after all data that this side has sent before. */
  #answerWithReset(end: LinkEnd<Message>): void {
    const { other } = end;
    if (end.isSettled || other === undefined || other.socket === "shut") return;
    if (end.unacknowledged !== undefined && end.unacknowledged.held.length > 0) return;
    if (this.#paths.isOpen(end.owner.address, other.owner.address)) {
      end.isSettled = true;
      const reset = new SimEvent<Message>("down", other.owner, other, undefined, "reset");
      if (this.uplinks.isOn) this.uplinks.send(end, reset);
      else this.queue.schedule(reset, this.#arrivalFrom(end));
    } else this.#awaitAcknowledgement(other);
  }

  // Retransmission

  #awaitAcknowledgement(end: LinkEnd<Message>): Unacknowledged<Message> {
    if (end.unacknowledged !== undefined) return end.unacknowledged;
    const { now } = this.queue;
    end.unacknowledged = { since: now, timeoutMs: retransmitFirstMs, lossesInARow: 0, held: [] };
    this.queue.schedule(new SimEvent("retransmit", end.owner, end), now + retransmitFirstMs);
    return end.unacknowledged;
  }

  /**
   * Sends held data again after 200, 400, 800 … ms. When it gets through, it arrives in order. Six random losses in a
   * row break the link, with a reset for both sides. After 120 s without success, this side gets `timeout`, and the
   * other side notices nothing. This also happens if data arrives, but no acknowledgement gets back.
   */
  #retransmit(end: LinkEnd<Message>): void {
    const waiting = end.unacknowledged;
    if (waiting === undefined) return;
    this.retransmissions++;
    const other = end.other!;
    const here = end.owner.address;
    const there = other.owner.address;
    if (!this.#paths.isOpen(here, there)) waiting.lossesInARow = 0;
    else if (this.#paths.drawLoss(there)) {
      if (++waiting.lossesInARow >= lossesMax) {
        this.#breakLink(end, "reset");
        return;
      }
    } else {
      waiting.lossesInARow = 0;
      const { held } = waiting;
      const isAnswered = held.length > 0;
      waiting.held = [];
      if (this.uplinks.isOn || end.waitingBytes > 0) this.#sendAgain(end, held);
      else for (const event of held) this.#depart(end, event);
      if (this.#paths.isOpen(there, here)) {
        end.unacknowledged = undefined;
        // The reset that answered an earlier packet was lost, so this retransmission gets a reset too.
        if (!isAnswered && other.socket === "shut") this.#answerWithReset(other);
        return;
      }
    }
    const { now } = this.queue;
    if (now - waiting.since >= giveUpMs) {
      this.#breakLink(end, "timeout");
      return;
    }
    waiting.timeoutMs *= 2;
    const at = Math.min(now + waiting.timeoutMs, waiting.since + giveUpMs);
    this.queue.schedule(new SimEvent("retransmit", end.owner, end), at);
  }

  /** Retransmits data through the bandwidth limits, without further random loss. */
  #sendAgain(end: LinkEnd<Message>, held: readonly SimEvent<Message>[]): void {
    end.sureLeft = held.length;
    for (const event of held) this.uplinks.send(end, event);
  }

  /** Breaks a link and drops its unsent data. The core is notified unless it has already closed the link. */
  #breakLink(end: LinkEnd<Message>, reason: "timeout" | "reset"): void {
    end.socket = "shut";
    end.isSettled = false;
    this.#discard(end);
    if (reason === "reset") this.#answerWithReset(end);
    if (end.seen !== "gone") end.owner.input(new SimEvent<Message>("down", end.owner, end, undefined, reason));
  }

  #getsThrough(from: Address, to: Address): boolean {
    return this.#paths.isOpen(from, to) && !this.#paths.drawLoss(to);
  }

  /**
   * Arrival time of a packet that leaves now. Packets sent in the same millisecond arrive together, so a FIN arrives
   * with the data just before it.
   */
  #arrivalFrom(end: LinkEnd<Message>): number {
    const { now } = this.queue;
    if (end.lastSentAt === now) return end.lastArrival;
    end.lastSentAt = now;
    const paths = this.#paths;
    // Fast path: without faults on any path, the addresses need not be loaded from the processes.
    const arrival = paths.arePlain ? paths.plainArrival(now) : paths.arrival(now, end.owner.address, end.to);
    end.lastArrival = Math.max(arrival, end.lastArrival);
    return end.lastArrival;
  }
}
