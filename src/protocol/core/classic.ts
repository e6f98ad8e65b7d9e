/**
 * The classic dialect: its messages and defaults, and the interface of the component that speaks it. That component is
 * in `src/protocol/classic`, and is passed to the peer at construction.
 *
 * On the wire, messages are plain text, one per connection. A gossip is relayed byte for byte, because the hash of the
 * whole text identifies it. So fields that are relayed are kept as text.
 */

import type { Core, Effects, LinkId } from "./effects.ts";
import type { Address } from "./model/address.ts";
import type { Batch } from "./model/batch.ts";
import type { NeighborState, PeerEvent } from "./peer-events.ts";
import type { Random } from "./random.ts";

/** Peer → seed: `ip:port`. Registers the peer, and asks for others. The seed takes the IP from the connection. */
export interface Registration {
  readonly type: "registration";
  readonly address: Address;
}

/** Seed → peer, the answer to a registration: `a:p,b:p,…,own:p`. The registering peer comes last. */
export interface PeerList {
  readonly type: "peer-list";
  /** Never empty. The last address is that of the registering peer, as the seed sees it. */
  readonly peers: readonly Address[];
}

/** Peer → peer: `New Connect Request From:ip:port`. */
export interface ConnectRequest {
  readonly type: "connect-request";
  readonly from: Address;
}

/** Peer → peer, the answer to a connect request: `New Connect Accepted`. For a refusal, the connection is closed. */
export interface ConnectAccepted {
  readonly type: "connect-accepted";
}

/** Peer or seed → peer: `Liveness Request:ts:ip`. */
export interface LivenessRequest {
  readonly type: "liveness-request";
  /** Seconds since 1970, as text. */
  readonly timestamp: string;
  /** The IP of the request's sender. */
  readonly ip: string;
}

/** The answer to a liveness request: `Liveness Reply:ts:ip:own-ip`. The request's `ts` and `ip` are repeated. */
export interface LivenessReply {
  readonly type: "liveness-reply";
  /** The timestamp of the request that this answers. */
  readonly timestamp: string;
  /** The IP of the peer that has asked. */
  readonly ip: string;
  /** The IP of the peer that answers. */
  readonly ownIp: string;
}

/** Peer → peer: `ts:ip:port:GOSSIPn`. */
export interface Gossip {
  readonly type: "gossip";
  /**
   * The whole text as it came, byte for byte. It identifies the gossip, and is what peers relay. Only a text without a
   * port is completed first: `ts:ip:1` becomes `ts:ip:9:GOSSIP1`.
   */
  readonly text: string;
  /** Seconds since 1970, as text. */
  readonly timestamp: string;
  /** The peer that first sent this gossip. */
  readonly origin: Address;
  /** The text from the fourth field on: `GOSSIP1` … `GOSSIP10`, or `GOSSIP ` followed by what a user typed. */
  readonly body: string;
}

/** Peer → seed: `Dead Node:ip:port:ts:reporter-ip`. */
export interface DeathReport {
  readonly type: "death-report";
  /** The address of the peer that is reported dead. */
  readonly dead: Address;
  /** True for `Dead Node:ip:ts:reporter-ip`. Then only the IP of `dead` is known, and its port is 9. */
  readonly lacksPort?: true;
  /** Seconds since 1970, as text. Empty if the report has its time in another form. */
  readonly timestamp: string;
  /** The IP of the peer that reports the death. */
  readonly reporterIp: string;
  /** The report as it arrived, if the other fields don't reproduce it. A seed logs this text. */
  readonly text?: string;
}

/** Stands for the port in a message that names only an IP. Port 9 is reserved for "discard", so no peer has it. */
export const unknownPort = 9;

/** Every message of the classic protocol. */
export type ClassicMessage =
  Registration | PeerList | ConnectRequest | ConnectAccepted | LivenessRequest | LivenessReply | Gossip | DeathReport;

/**
 * Formats a time as seconds since 1970 with six decimals, as the original programs do. `sequence` (0–999) distinguishes
 * messages that are created in the same millisecond.
 */
export function classicTimestamp(now: number, sequence = 0): string {
  const seconds = Math.floor(now / 1000);
  return `${seconds}.${String(now % 1000).padStart(3, "0")}${String(sequence % 1000).padStart(3, "0")}`;
}

/** An IP as a field of a colon-separated text. IPv6 is in brackets, or its colons would split the field. */
export function ipField(ip: string): string {
  return ip.includes(":") ? `[${ip}]` : ip;
}

/** The topic of messages that come from classic peers. Applications can't publish on it. */
export const classicTopic = "classic";

/** Settings of a classic peer. Times are milliseconds; counts are plain numbers. */
export interface ClassicPeerConfig {
  /** Time between two liveness tests of a neighbor. The original waits 13 s. Default: 13,000. */
  readonly probeIntervalMs: number;
  /**
   * Time between two registrations with a seed. A restarted seed knows all peers after this time. A peer whose first
   * list is empty renews after a second. Default: 10,000.
   */
  readonly renewIntervalMs: number;
  /** The first pause before a failed search for seeds or neighbors is repeated. It doubles each time. Default: 500. */
  readonly retryMinMs: number;
  /** The longest pause before a failed search is repeated. Default: 15,000. */
  readonly retryMaxMs: number;
  /**
   * Limit for messages remembered to detect duplicates. The oldest messages are dropped first. A flood takes seconds,
   * so 10,000 are enough. Default: 10,000.
   */
  readonly seenMax: number;
  /**
   * How many GOSSIP messages the peer generates, starting when it gets its first link. The original program generates
   * 10, and 0 disables them. Default: 10.
   */
  readonly messages: number;
  /** Time between two generated messages. The original waits 5 s. Default: 5,000. */
  readonly messageIntervalMs: number;
}

/** Default intervals, timeouts and limits of the classic protocol. */
export const classicPeerDefaults: ClassicPeerConfig = {
  probeIntervalMs: 13_000,
  renewIntervalMs: 10_000,
  retryMinMs: 500,
  retryMaxMs: 15_000,
  seenMax: 10_000,
  messages: 10,
  messageIntervalMs: 5_000,
};

/**
 * The classic side of a peer: its links to classic peers and seeds, and the messages that cross between the dialects.
 *
 * It is a core within the peer's core. It gets the inputs of its own links, and has its own `nextWake`, which is
 * `Infinity` while no classic program is known.
 */
export interface ClassicSide extends Core<ClassicMessage> {
  /** Whether any classic peer is known, linked or not. */
  readonly knowsPeers: boolean;
  /** Whether a batch wraps a message from a classic peer. Such a batch is unsigned, and its origin is not a member. */
  isText(batch: Batch): boolean;
  neighbors(): NeighborState[];
  /** Whether a link belongs to this side: it was dialed here, or passed to `linkUp`. */
  owns(link: LinkId): boolean;
  /** @param seeds - all seeds of the peer, of either dialect. Deaths are reported to them */
  start(now: number, seeds: readonly Address[]): void;
  /** Ends all links. The classic protocol has no goodbye. */
  leave(): void;
  /**
   * Sends a message to all classic neighbors, unless they have had it.
   *
   * @param ageMs - how long ago it was published. Messages from before this peer's start are not sent
   */
  spread(now: number, batch: Batch, ageMs: number): void;
  /**
   * A seed has named these classic peers. Call this after each answer of a seed, even with an empty list. Pass the
   * answer's Hearsay peers to the overlay first, because both lists decide which classic peers this one links to.
   */
  know(now: number, addresses: readonly Address[]): void;
  /** A peer or seed has answered in Hearsay's own protocol. A classic link or registration with it ends. */
  becameNative(now: number, address: Address): void;
  /** Registers with a seed that speaks the classic dialect only. */
  registerWith(now: number, seed: Address): void;
  reportDeath(now: number, peer: Address): void;
}

/** Events of the classic side. */
export type ClassicSideEvent =
  /** A classic peer's message that is new here. The classic neighbors have it already. */
  | { readonly type: "classic-message"; readonly batch: Batch }
  /** A classic neighbor is a Hearsay program, and may also speak the native protocol. */
  | { readonly type: "may-be-native"; readonly address: Address };

/** The effects and queries that the peer provides to its classic side. */
export interface ClassicIo {
  readonly effects: Effects<ClassicMessage, PeerEvent>;
  readonly random: Random;
  /** The Hearsay peers that this one knows: its neighbors and its passive view. */
  hearsayPeers(): Iterable<Address>;
  /** The live peers in the member list. They get all messages without a classic link. */
  members(): Iterable<Address>;
  emit(now: number, event: ClassicSideEvent): void;
}

/** Makes the classic side of a peer. `own`: the peer's address. */
export type MakeClassicSide = (own: Address, io: ClassicIo) => ClassicSide;
