/** The kernel's state of each side of a link, and the events in the kernel's queue. */

import type { ByteCounter, Dialect, DownReason, LinkId } from "../protocol/core/effects.ts";
import type { LossWatch } from "../protocol/core/links/loss-watch.ts";
import type { Datagram } from "../protocol/core/links/stream-repair.ts";
import type { Address } from "../protocol/core/model/address.ts";
import type { AckTiming } from "../protocol/core/timing/ack-delay.ts";
import type { Pipe, PipeItem } from "./pipe.ts";
import type { Queued } from "./queue.ts";

/** Kinds of events. Those up to `eased` are inputs of a core. The others stay inside the kernel. */
export type EventKind =
  | "message"
  | "slice"
  | "fragment"
  | "fragment-ack"
  | "up"
  | "ended"
  | "down"
  | "wake"
  | "drain"
  | "datagram"
  | "repair"
  | "repair-timeout"
  | "congested"
  | "eased"
  | "syn"
  | "syn-retry"
  | "retransmit"
  | "through"
  | "overfull"
  | "keep-alive"
  | "flight"
  | "flight-limit"
  | "machine";

/** What the kernel of a crashed process sends to the other sides: a reset, or a normal end. */
export type CloseMode = "reset" | "end";

/** A scheduled event. All kinds have the same fields, so that the JavaScript engine compiles one fast path. */
export class SimEvent<Message> implements Queued<SimEvent<Message>> {
  at = 0;
  next: SimEvent<Message> | undefined = undefined;
  /** Size of a `slice`, or of a `message` or `fragment` without the slices before it. Set only if bandwidth is limited. */
  bytes = 0;
  /** Like `bytes`, but set only if CPU time is simulated. */
  frameBytes = 0;
  /** Process number of a `wake`, or the number of a `machine`. */
  process = 0;
  /** Set for `fragment-ack`. */
  timing: AckTiming | undefined = undefined;
  /** On a link with repair, the offset after this event in the stream. 0 if the repair does not know the event. */
  streamEnd = 0;
  /** Set for `repair`. */
  packet: { readonly number: number; readonly datagram: Datagram } | undefined = undefined;
  readonly kind: EventKind;
  readonly owner: Endpoint<Message>;
  /** The affected side of a link. Undefined for `wake`, `drain` and `datagram`. */
  readonly end: LinkEnd<Message> | undefined;
  /** Set for `message` and `datagram`. */
  readonly message: Message | undefined;
  /** Set for `down`. */
  readonly reason: DownReason | undefined;

  constructor(
    kind: EventKind,
    owner: Endpoint<Message>,
    end?: LinkEnd<Message>,
    message?: Message,
    reason?: DownReason,
  ) {
    this.kind = kind;
    this.owner = owner;
    this.end = end;
    this.message = message;
    this.reason = reason;
  }
}

/** A process, as seen by the kernel. */
export interface Endpoint<Message> {
  readonly address: Address;
  readonly ip: string;
  /** The links that the core has not seen close yet, oldest first. Only the kernel changes the list. */
  readonly links: LinkEnd<Message>[];
  /** Undefined if the process takes no datagrams for repairs. */
  readonly lossWatch: LossWatch | undefined;
  /** Whether the listen backlog has capacity for another connection. */
  readonly isAccepting: boolean;
  /** Whether the process can't send. Its output then goes to {@link postpone}. */
  readonly blocked: boolean;
  /** Keeps an output until the process can send again. The order is kept. */
  postpone(send: () => void): void;
  /** The port of the next outgoing connection. */
  takePort(): number;
  /** Gives the process an event. */
  input(event: SimEvent<Message>): void;
  freeze(): void;
  thaw(): void;
}

/** Repairs the lost packets of one side of a link: see `repaired-link.ts`. */
export interface LinkRepair<Message> {
  /** This side has sent an event of this size. */
  wrote(event: SimEvent<Message>, bytes: number): void;
  /** Takes a `repair`, a `repair-timeout`, or data from TCP. Yields the data that the core gets now. */
  take(event: SimEvent<Message>): Iterable<SimEvent<Message>>;
  close(): void;
}

/** Sent data that the other side has not acknowledged. */
export interface Unacknowledged<Message> {
  readonly since: number;
  timeoutMs: number;
  lossesInARow: number;
  /** Data to send again, in order. Empty if only the acknowledgement is missing. */
  held: SimEvent<Message>[];
}

/** One side of a link. Fields that each message needs come first, to be close together in memory. */
export class LinkEnd<Message> {
  /** Changes only if another dial takes the connection over. */
  id: LinkId;
  readonly owner: Endpoint<Message>;
  /** State of the link in the kernel. */
  socket: "opening" | "open" | "shut";
  /** State of the link as the core has seen it. It lags behind `socket` while the process is frozen. */
  seen: "unseen" | "dialing" | "up" | "gone";
  /** The other side. Undefined until a SYN has been accepted. */
  other: LinkEnd<Message> | undefined = undefined;
  /** The process at the other side: a copy of `other.owner`, which saves a memory access. */
  there: Endpoint<Message> | undefined = undefined;
  /** The address that the other process listens at, or that was dialed. */
  to: Address;
  /** Whether the core has ended its side. */
  hasEnded = false;
  lastSentAt = -1;
  /** Arrival time of the last packet from here. Later packets may not overtake it. */
  lastArrival = 0;
  unacknowledged: Unacknowledged<Message> | undefined = undefined;
  repair: LinkRepair<Message> | undefined = undefined;
  /** When the last data arrives that was sent before the link had a repair. No datagram may overtake it. */
  repairedFrom = 0;
  /** Number of events in the current retransmission. They are exempt from random loss. */
  sureLeft = 0;
  /** Whether the FIN of the other side has arrived. */
  isEndedByOther = false;
  /** For a shut socket: whether a reset was sent or received, so that further packets need no answer. */
  isSettled = false;
  /** The address of the other side, as the owner sees it. */
  readonly remote: Address;
  /** See `Effects.countBytes`. */
  counter: ByteCounter | undefined = undefined;
  /** Data that waits for bandwidth. Undefined if none has waited yet. */
  pipe: Pipe<LinkEnd<Message>, SimEvent<Message>> | undefined = undefined;
  /**
   * The bytes that this side has queued in its peer's uplink. While they fill the link's window, further data waits in
   * `backlog`.
   */
  uplinkBytes = 0;
  backlog: PipeItem<LinkEnd<Message>, SimEvent<Message>>[] | undefined = undefined;
  /**
   * Bytes that have arrived since the core's last `receiving` input for this link. Counted only if bandwidth is
   * limited.
   */
  unreportedBytes = 0;
  /** Bytes that the core has sent and that have not left yet. Counted only if bandwidth is limited. */
  waitingBytes = 0;
  /** Whether the core was told that the link is congested, or is about to be told. */
  isCongested = false;
  /** Time of the dial or of the accept. */
  readonly since: number;
  readonly dialect: Dialect;
  /** For a link to a relay, the name by which the relay pairs it with another link. Both sides have it. */
  meeting: string | undefined = undefined;
  readonly isDialer: boolean;
  /** The link's unread inputs, and the last event loop turn that wrote to it. Used only if CPU time is simulated. */
  unread: SimEvent<Message>[] | undefined = undefined;
  writtenInTurn = 0;
  /** Whether the dial has sent its SYN. It may wait for another handshake with the same address instead. */
  hasSentSyn = false;
  /** Whether this side has begun its part of a TLS handshake. */
  hasSentFlight = false;

  constructor(id: LinkId, owner: Endpoint<Message>, remote: Address, isDialer: boolean, now: number, dialect: Dialect) {
    this.dialect = dialect;
    this.isDialer = isDialer;
    this.id = id;
    this.owner = owner;
    this.remote = remote;
    this.to = remote;
    this.socket = isDialer ? "opening" : "open";
    this.seen = isDialer ? "dialing" : "unseen";
    this.since = now;
  }

  /** Connects the two sides after a SYN has been accepted. */
  join(other: LinkEnd<Message>): void {
    this.other = other;
    this.there = other.owner;
    this.to = other.owner.address;
  }
}
