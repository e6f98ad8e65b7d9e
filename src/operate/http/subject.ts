/**
 * What an endpoint shows: one peer, one seed, or a whole network in one process. The endpoint knows them only through
 * these interfaces.
 */

import type { TopicsOptions } from "../../peer/api/outbound/call-options.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { PeerTopics } from "../../peer/api/topic-survey.ts";
import type { TopicState } from "../../peer/api/topics/topic-counts.ts";
import { hasExpired } from "../../peer/net/security/security.ts";
import type { CustomMetrics } from "../../peer/observe/custom-metrics.ts";
import type { ReportRequest } from "../../peer/observe/peer-report.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerCounters } from "../../protocol/core/peer-events.ts";
import type { MapPages } from "./map-pages.ts";
import type { RecentMessage } from "./recent-messages.ts";
import type {
  AddPeersRequest,
  AnswersAnswer,
  AskRequest,
  ClassicPeerAnswer,
  CountersAnswer,
  CutRequest,
  DirectoryEntryAnswer,
  NeighborAnswer,
  NetworkAnswer,
  OverviewPeer,
  PartitionRequest,
  PeerRef,
  PublishedAnswer,
  PublishRequest,
  RegistrationAnswer,
  SelfAnswer,
  StreamEvent,
  TreeAnswer,
  WatermarkAnswer,
} from "./schemas.ts";

/** What the endpoint reads of one native peer. All results are snapshots. */
export interface PeerPages {
  readonly who: PeerRef;
  /** The peer itself. The queue routes need it, because they use the public API. */
  readonly peer: Peer;
  readonly connections: number;
  /** The peer's member list, sorted by id; classic ones come last, sorted by address. */
  directory(): DirectoryEntryAnswer[];
  neighbors(): NeighborAnswer[];
  trees(): TreeAnswer[];
  /** Whether the peer publishes by direct fan-out instead of a tree. */
  sendsStraight(): boolean;
  /** Number of messages in the history, and their size. */
  kept(): { readonly messages: number; readonly bytes: number };
  /** The history watermark of each publishing process, sorted by origin and epoch. */
  marks(): WatermarkAnswer[];
  readonly maps: MapPages;
  /** What the peer's application does with each topic. */
  topics(): TopicState[];
  /** Asks all peers for their topics. */
  askTopics(options: TopicsOptions): Promise<PeerTopics[]>;
  /** Counts since the start. */
  counters(): PeerCounters;
  /** Number of refused connections since the start, by reason. */
  refusals(): ReadonlyMap<string, number>;
  config(): Record<string, unknown>;
}

/** What the endpoint reads of one classic peer. */
export interface ClassicPages {
  readonly who: PeerRef;
  neighbors(): ClassicPeerAnswer["neighbors"];
  /** The size of the Message List, and at most `count` of its latest entries. */
  messageList(count: number): ClassicPeerAnswer["messageList"];
}

/** What the endpoint reads of one seed. */
export interface SeedPages {
  readonly who: PeerRef;
  /** See {@link PeerPages.refusals}. */
  refusals(): ReadonlyMap<string, number>;
  /** The registered peers, sorted by address. */
  registrations(): RegistrationAnswer[];
  config(): Record<string, unknown>;
}

/**
 * Actions on a network in one process. An action returns false if there was nothing to do. Unknown names throw a
 * RequestFailure.
 */
export interface NetworkActions {
  /** Starts peers, and returns their names. */
  addPeers(request: AddPeersRequest): Promise<string[]>;
  /** Ends a peer, like SIGKILL. */
  kill(name: string): boolean;
  /** Stops a peer, like SIGSTOP. */
  freeze(name: string): boolean;
  /** Continues a frozen peer. */
  thaw(name: string): boolean;
  /** Makes a peer leave gracefully. */
  leave(name: string): Promise<boolean>;
  cut(request: CutRequest): boolean;
  partition(request: PartitionRequest): boolean;
  heal(): boolean;
}

/** The reasons why a certificate with this expiry makes its peer or seed unready. Empty if there are none. */
export function certificateFaults(expiresAt: number | undefined): string[] {
  return hasExpired(expiresAt) ? ["its certificate has expired"] : [];
}

/** A value for a key of a `latest` map; undefined deletes it. */
export interface WriteRequest {
  readonly map: string;
  readonly key: string;
  readonly payload: Uint8Array | string | undefined;
  /** In a network: the name of the peer that writes it. */
  readonly peer?: string | undefined;
}

/** What stands behind an endpoint: a peer, a seed or a network. Members that do not apply to its kind are left out. */
export interface Subject {
  readonly kind: SelfAnswer["kind"];
  self(): Omit<SelfAnswer, "version" | "now" | "isReady" | "notReady" | "kind" | "hasPlayground">;
  /** The reasons why the subject is not ready. Empty if it is ready. */
  notReady(): string[];
  /** Resolves when {@link notReady} is worth reading. It takes less than a second. */
  settleReadiness?(): Promise<void>;
  counters(): CountersAnswer;
  /** The living native peers, in order of start; frozen ones come last. */
  peers(): PeerPages[];
  /** The living classic peers, in order of start. */
  classicPeers?(): ClassicPages[];
  /** The living seeds, in order of start. */
  seeds(): SeedPages[];
  /** Publishes a message. Throws a RequestFailure if that fails. */
  publish?(request: PublishRequest): Promise<PublishedAnswer>;
  /** Writes or deletes a value. False if there was nothing to delete. Throws a RequestFailure if that fails. */
  write?(request: WriteRequest): Promise<boolean>;
  /** Asks all other peers. Throws a RequestFailure if that fails. */
  ask?(request: AskRequest): Promise<AnswersAnswer>;
  /** Asks a peer for its report as JSON, on behalf of `observer`. Undefined when it does not answer. */
  askReport?(peer: PeerId, request: ReportRequest, observer: PeerRef): Promise<string | undefined>;
  /** The whole network in one process, with at most `messagesMax` of its latest messages. */
  network?(messagesMax: number): NetworkAnswer;
  readonly actions?: NetworkActions;
  /** What other code has added with `addMetrics`. */
  readonly customMetrics?: CustomMetrics;
  /** Calls `emit` for each event from now on, without messages. Returns a function that unsubscribes. */
  listen(emit: (event: StreamEvent) => void): () => void;
  /**
   * Calls `emit` for each message and hop. There may be thousands a second, so this is used only while the stream has
   * clients.
   */
  listenToMessages?(emit: (event: StreamEvent) => void): () => void;
  /** A message of {@link listenToMessages}, if it is still kept. */
  message?(id: string): RecentMessage | undefined;
  /**
   * What `observer` would find at a peer's port, if the subject knows that better than a probe does. Null: nothing is
   * wrong with the port.
   */
  portOf?(address: string, observer: PeerRef): OverviewPeer["port"] | undefined;
}
