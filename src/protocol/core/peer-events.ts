/** What a peer reports to its application. */

import type { Dialect } from "./effects.ts";
import type { Address } from "./model/address.ts";
import type { Batch } from "./model/batch.ts";
import type { Contact, PeerId } from "./model/identity.ts";
import type { Direct, Entry } from "./model/message.ts";
import type { PeerProfile, PeerState } from "./model/record.ts";
import type { Signatures } from "./model/signatures.ts";

/** The current state of a neighbor. A snapshot. */
export interface NeighborState {
  /** Undefined for a neighbor of the classic dialect, which has no ids. */
  readonly id: PeerId | undefined;
  /** The address that other peers connect to. */
  readonly address: Address;
  /** The protocol that the neighbor speaks. */
  readonly dialect: Dialect;
  /** The URIs in the neighbor's certificate, such as SPIFFE ids. Empty without `tls`. */
  readonly names: readonly string[];
  /** When the peer became a neighbor, in milliseconds since 1970. */
  readonly since: number;
  /** The last round trip in milliseconds; undefined before the first. */
  readonly rttMs: number | undefined;
  /** Whether the neighbor currently reads too slowly. If so, it is sent announcements instead of messages. */
  readonly isCongested: boolean;
}

/**
 * Messages that this peer missed and that no reachable peer still retains. A gap is reported once, at the position
 * where the messages would have been delivered.
 */
export interface Gap {
  /** Id of the publisher. */
  readonly origin: PeerId;
  /** The origin's epoch: when its process started, in milliseconds since 1970. */
  readonly epoch: number;
  /** The first missing number. */
  readonly first: number;
  /** The last missing number. */
  readonly last: number;
  /**
   * Number of missing messages: `last - first + 1`, or for `retain: false` only those that were meant for this peer. 0
   * if messages may be lost, and no peer knows how many.
   */
  readonly count: number;
}

/**
 * Why a message was not published. `alone`: there is no other peer. `timeout`: no peer confirmed it in time. `busy`:
 * too many messages wait. `left`: this peer has left. `too-large`: the payload is above the network's limit.
 */
export type PublishFailure = "alone" | "timeout" | "busy" | "left" | "too-large";

/**
 * Why a direct message failed. The message may still have arrived. `gone`: the receiver is dead, has left, or is
 * unknown. `busy`: too many messages wait for it. `timeout`: it did not confirm in time. `left`: this peer leaves.
 */
export type DirectFailure = "gone" | "busy" | "timeout" | "left";

/**
 * Why a request has no reply. `dead`, `left`: the peer that was asked has died or left. `timeout`: it did not answer in
 * time. `busy`: too many messages wait for it. `closed`: this peer has left. `recalled`: the peer that was asked is
 * draining or has left, and has certainly not received the request.
 */
export type UnansweredReason = "dead" | "left" | "timeout" | "busy" | "closed" | "recalled";

/** What a peer reports to its application, apart from messages. */
export type PeerEvent =
  /** A peer has joined or restarted. Also emitted for peers that were there first. */
  | { readonly type: "join"; readonly peer: PeerState }
  /** A peer has changed its tags or its address, or whether it can be dialed. */
  | { readonly type: "update"; readonly peer: PeerState }
  /** A peer is accused of being dead, and may still refute. */
  | { readonly type: "suspect"; readonly peer: PeerState }
  /** A suspect or dead peer is alive. */
  | { readonly type: "alive"; readonly peer: PeerState }
  /** A peer is dead: others accused it, and it did not refute. Also emitted for the old process of a restarted peer. */
  | { readonly type: "dead"; readonly peer: PeerState }
  | { readonly type: "leave"; readonly peer: PeerState }
  /** A neighbor has confirmed the batch. `neighbors`: how many it was sent to (0 only with `allowAlone`). */
  | { readonly type: "published"; readonly token: number; readonly batch: Batch; readonly neighbors: number }
  | { readonly type: "publish-failed"; readonly token: number; readonly code: PublishFailure; readonly message: string }
  /** The receiver has confirmed a direct message. */
  | { readonly type: "sent"; readonly token: number }
  | { readonly type: "send-failed"; readonly token: number; readonly code: DirectFailure }
  /** A key of a shared map has a new value: see {@link Entry}. */
  | { readonly type: "entry"; readonly entry: Entry }
  /** This peer has received all entries that existed when it joined. Emitted once. */
  | { readonly type: "state-known" }
  /** This peer has received all messages that the network retained when it joined. Emitted once. */
  | { readonly type: "caught-up" }
  /** Another peer has sent a message to this peer only. Each message comes once, in the order of sending. */
  | { readonly type: "direct"; readonly message: Direct }
  /** The reply to a request, or why there is none. */
  | { readonly type: "answered"; readonly token: number; readonly message: Direct }
  | { readonly type: "unanswered"; readonly token: number; readonly reason: UnansweredReason }
  /** This peer is part of the network. `alone`: there was no other peer. Emitted once. */
  | { readonly type: "joined"; readonly alone: boolean }
  | { readonly type: "link"; readonly neighbor: NeighborState }
  /**
   * `silent`: the neighbor missed three probes. `unresponsive`: it sends messages, but no answers. `slow`: it reads too
   * slowly. `misbehaved`: it sent invalid messages. `left`: this peer leaves.
   */
  | {
      readonly type: "unlink";
      readonly neighbor: NeighborState;
      readonly reason: "gone" | "silent" | "unresponsive" | "slow" | "misbehaved" | "left";
    }
  | ({ readonly type: "gap" } & Gap)
  /** This peer has no neighbor, and only seeds are left to ask. */
  | { readonly type: "alone"; readonly message: string }
  /**
   * Another peer can't dial this one's address. This peer stays a full member, on links that it opens itself. Emitted
   * once.
   */
  | { readonly type: "undialable"; readonly address: Address; readonly message: string }
  /**
   * Another live process has this peer's id. `address` and `epoch` are that process's. Emitted once for each process.
   */
  | {
      readonly type: "duplicate-identity";
      readonly id: PeerId;
      readonly address: Address;
      readonly epoch: number;
      readonly message: string;
    }
  /** Several live members advertise one address. `ids` may include this peer's. Emitted once for each such process. */
  | {
      readonly type: "duplicate-address";
      readonly address: Address;
      readonly ids: readonly PeerId[];
      readonly message: string;
    }
  /** A peer or seed of another network answered, or a peer with another `directory`. Nothing was exchanged with it. */
  | {
      readonly type: "mismatched";
      readonly address: Address;
      readonly ours: string;
      readonly theirs: string;
      /** The other peer's option `directory`. Only set if that is the difference, and the network names are equal. */
      readonly directory?: "full" | "neighbors";
      /** Whether the other peer is an observer. Only set with `directory`. */
      readonly isObserver?: boolean;
    }
  /** A seed answers at an address that was given as a peer's. It is used as a seed. */
  | { readonly type: "seed-found"; readonly address: Address }
  /** `ignoredClassicPeers`: how many classic peers the seed has named, if there are any and this peer is no bridge. */
  | {
      readonly type: "registered";
      readonly seed: Address;
      readonly contacts: number;
      readonly ignoredClassicPeers?: number;
    }
  | { readonly type: "seed-failed"; readonly seed: Address; readonly failure: string; readonly retryInMs: number }
  /** A neighbor has started or stopped to read too slowly. */
  | { readonly type: "slow"; readonly neighbor: NeighborState; readonly isSlow: boolean }
  | CredentialsEvent
  /** A connection was refused: its bytes were invalid or unexpected, or there were too many. Emitted once for each. */
  | { readonly type: "turned-away"; readonly remote: string; readonly reason: string; readonly message: string };

/** Some kinds of {@link PeerEvent}, for the components that emit them. */
export type PeerEventOf<Type extends PeerEvent["type"]> = Extract<PeerEvent, { readonly type: Type }>;

/**
 * The events that listeners get. The other events are consumed by promises, responders and maps. `observe/events.ts`
 * says how each is shown.
 */
export const listenedEvents = {
  join: true,
  update: true,
  suspect: true,
  alive: true,
  dead: true,
  leave: true,
  "caught-up": true,
  joined: true,
  link: true,
  unlink: true,
  gap: true,
  alone: true,
  undialable: true,
  "duplicate-identity": true,
  "duplicate-address": true,
  mismatched: true,
  "seed-found": true,
  registered: true,
  "seed-failed": true,
  slow: true,
  "turned-away": true,
  credentials: true,
} as const satisfies { readonly [Type in PeerEvent["type"]]?: true };

/** The identity of a peer, and what it says about itself. */
export interface PeerSelf extends Partial<PeerProfile> {
  /** The peer's id, and the address at which other peers reach it. */
  readonly contact: Contact;
  /** When this process started, in milliseconds since 1970. Differs after a restart. */
  readonly epoch: number;
  /** The network's name: at most 255 bytes of UTF-8. */
  readonly network: string;
  /** How the peer signs and verifies statements. By default it does neither. */
  readonly signatures?: Signatures;
  /** Whether the peer asks other peers to test its address. Default: false, so it assumes that it can be dialed. */
  readonly testsAddress?: boolean;
  /** Whether the peer refuses the classic dialect. Default: false, so it is a bridge. */
  readonly isNativeOnly?: boolean;
}

/** The addresses with which a peer joins the network. */
export interface Beginning {
  readonly seeds: readonly Address[];
  /** Peers to dial. With these, a peer can join without a seed. */
  readonly peers: readonly Address[];
  /** Whether `PeerCore.discovered` will bring addresses. Until then, this peer does not conclude that it is alone. */
  readonly awaitsDiscovery?: boolean;
  /** How long the peer may take to dial a long list of addresses, before it concludes that it is alone. At least 5 s. */
  readonly joinTimeoutMs?: number;
  /** Peers that are known to run. Unlike `peers`, their addresses are forgotten when they end. Default: none. */
  readonly contacts?: readonly Contact[];
  /** Whether the process has had to wait long for a CPU while it was set up. Default: false. */
  readonly isOverloaded?: boolean;
}

/** Counters of a peer since its start. */
export interface PeerCounters {
  /** Messages of other peers. Each counts once. */
  readonly delivered: number;
  /** Messages that this peer has published. */
  readonly published: number;
  /** Batches that arrived again. */
  readonly duplicates: number;
  /** Messages that were given up. */
  readonly gaps: number;
  /** Connections dialed to peers and seeds, also those that failed. Classic ones do not count. */
  readonly dials: number;
  /** Health checks of other peers that were started. Probes of neighbors do not count. */
  readonly checks: number;
  /** Repair frames received: batches that this peer had to fetch. */
  readonly repairs: number;
  /**
   * Bytes sent to peers that name another zone, without the headers of TLS and TCP. Missing if this peer has no zone.
   */
  readonly crossZoneBytes?: number;
}

/** A problem with the secret or the certificate of this program. It comes from the driver, not from a core. */
export interface CredentialsEvent {
  readonly type: "credentials";
  /**
   * `unread`: the files have changed but can't be used, so the earlier ones stay in use. `expiring`: a third of the
   * certificate's lifetime is left. `expired`: others refuse the certificate. `exposed`: every user of the machine can
   * read the secret or the private key.
   */
  readonly state: "unread" | "expiring" | "expired" | "exposed";
  /** What is wrong and what to do, in words. */
  readonly message: string;
}
