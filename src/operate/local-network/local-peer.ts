/** One peer of a local network, of either dialect, behind one interface. */
import { HearsayError } from "../../peer/api/errors.ts";
import { printMessageId, type ReceivedMessage } from "../../peer/api/messages/received-message.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Wires } from "../../peer/net/faults/wires.ts";
import { now } from "../../peer/net/platform/clock.ts";
import type { LoggedEvent } from "../../peer/observe/events.ts";
import { textOf } from "../../peer/observe/format.ts";
import { journalOf } from "../../peer/observe/peer-journal.ts";
import type { ClassicPeerEvent } from "../../protocol/classic/classic-peer-core.ts";
import { nativeIdOf } from "../../protocol/classic/texts.ts";
import { classicPeerDefaults, classicTopic, type Gossip, type LivenessRequest } from "../../protocol/core/classic.ts";
import type { PeerTuning } from "../../protocol/core/config.ts";
import { peerDefaults } from "../../protocol/core/config.ts";
import { type Address, joinAddress, splitAddress } from "../../protocol/core/model/address.ts";
import type { Envelope } from "../../protocol/core/model/batch.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import { type ClassicNeighbor, ClassicPeer } from "../../runtime/classic-peer.ts";
import { type StartedPeer, startPeer } from "../../runtime/start/start-peer.ts";

/** All seeds and peers of a local network listen here. */
export const loopback = "127.0.0.1";

/** A change of a peer's status in a member list. */
export type StatusChange = "join" | "suspect" | "alive" | "dead" | "leave";

/** An event about the neighbor `peer`. The results of probes come from classic peers only. */
export type NeighborEvent =
  | { readonly type: "linked"; readonly peer: Address }
  | { readonly type: "unlinked"; readonly peer: Address; readonly reason: string }
  | Extract<ClassicPeerEvent, { readonly type: "alive" | "dead" }>
  /** `request` has got no reply. */
  | { readonly type: "silent"; readonly peer: Address; readonly silences: number; readonly request: LivenessRequest };

/** An event at one peer. */
export type LocalPeerEvent =
  /** The peer is part of the network. */
  | { readonly type: "joined" }
  | NeighborEvent
  /** The peer received a message, or published it (`own`). `id` is the same at all peers. */
  | {
      readonly type: "heard";
      readonly id: string;
      readonly origin: Address;
      readonly topic: string;
      /** The payload as text, or empty if it is none. */
      readonly body: string;
      readonly payload: Uint8Array;
      readonly own: boolean;
      readonly at: number;
      /** Hops from the origin, and the peer that sent it. Undefined if the dialect does not tell. */
      readonly round?: number | undefined;
      readonly from?: Address | undefined;
    }
  /** A peer's status changed in the member list. Native peers only. */
  | { readonly type: "status"; readonly change: StatusChange; readonly peer: PeerState };

/** How to run a peer on loopback. */
export interface LocalPeerOptions {
  /** 0 takes any free port. */
  readonly port: number;
  readonly seeds: readonly Address[];
  /** Milliseconds between two probes of a neighbor. Undefined: the dialect's default. */
  readonly livenessMs: number | undefined;
  /** Whether a native peer exchanges messages with classic ones. */
  readonly isBridge: boolean;
  /** Tunables of a native peer. */
  readonly config: PeerTuning | undefined;
  /** Folder for the log. Undefined: no log. */
  readonly logDir: string | undefined;
  readonly randomSeed: number | undefined;
  readonly onEvent: (event: LocalPeerEvent) => void;
  /** Called as soon as a message reaches a native peer. The event `heard` comes later, when its handlers run. */
  readonly onArrival: ((id: string, from: Address | undefined) => void) | undefined;
  /** Cuts paths between peers on request. */
  readonly wires: Wires;
  readonly onWarning: (line: string) => void;
}

/** What a classic peer knows. */
export interface ClassicState extends Pick<ClassicPeer, "messageList"> {
  /** All neighbors, including those that have missed tests. */
  neighbors(): ClassicNeighbor[];
}

/** A running peer. */
export interface LocalPeer {
  readonly address: Address;
  /** Whether it is part of the network. */
  readonly isJoined: boolean;
  /** The longest of the last round trips to its neighbors. Undefined before the first one, and for classic peers. */
  readonly roundTripMs: number | undefined;
  /** The peer itself. Undefined for a classic one. */
  readonly native: StartedPeer | undefined;
  /** The state of a classic peer. Undefined for a native one. */
  readonly classic: ClassicState | undefined;
  neighbors(): readonly Address[];
  /** Publishes this peer's message number `count`. */
  publish(count: number): void;
  /** Publishes a string, and returns the whole message. Classic peers only. Throws like `ClassicPeer.say`. */
  readonly say: ((text: string) => string) | undefined;
  /** Stops the peer, like SIGSTOP. */
  freeze(): void;
  /** Lets a stopped peer continue. */
  thaw(): void;
  /** Ends the peer without a goodbye, like SIGKILL. */
  crash(): void;
  /** Leaves the network, and ends the peer. */
  close(): Promise<void>;
}

/** Starts a peer of Hearsay's own protocol. Throws like {@link startPeer}. */
export async function startNativeLocalPeer(options: LocalPeerOptions): Promise<LocalPeer> {
  const { port, seeds, logDir, randomSeed, onEvent, onWarning } = options;
  const arrivals = new Map<string, Arrival>();
  const native = await startPeer(
    {
      seeds,
      listen: { port, host: loopback },
      classic: options.isBridge,
      config: { ...paceOf(options.livenessMs), ...options.config },
      ...(randomSeed === undefined ? {} : { randomSeed }),
    },
    {
      wires: options.wires,
      onArrival: ({ batch, round, from }) => {
        const arrival = { at: now(), round, from: from?.address };
        for (const message of batch.messages) {
          arrivals.set(keyOf(message), { ...arrival, deliveries: [] });
          options.onArrival?.(idOf(message), arrival.from);
        }
      },
    },
  );
  const { peer, join, crash, watch } = native;
  let isJoined = false;
  const journal = journalOf(peer, {
    logDir,
    onWarning,
    onEvent(event) {
      if (event.type === "joined") isJoined = true;
      const localEvent = fromNative(event);
      if (localEvent !== undefined) onEvent(localEvent);
    },
  });
  await journal.open(`peerlog_${splitAddress(peer.address).port}.txt`);
  void readMessages(peer, arrivals, onEvent);
  join().catch((error: unknown) => onWarning(error instanceof Error ? error.message : String(error)));
  return {
    address: peer.address,
    native,
    classic: undefined,
    say: undefined,
    freeze: () => watch.freeze(),
    thaw: () => watch.thaw(),
    get isJoined() {
      return isJoined;
    },
    get roundTripMs() {
      const times = peer.neighbors().flatMap(({ rttMs }) => (rttMs === undefined ? [] : [rttMs]));
      return times.length === 0 ? undefined : Math.max(...times);
    },
    neighbors: () => peer.neighbors().map(({ address }) => address),
    publish: (count) => void publish(peer, `message ${count}`, onWarning),
    crash() {
      crash();
      void journal.close();
    },
    async close() {
      await peer.close();
      await journal.close();
    },
  };
}

/** Time, hops and sender of an arrived message. Kept until the subscription delivers the message. */
interface Arrival {
  readonly at: number;
  readonly round: number;
  readonly from: Address | undefined;
  /**
   * Used only at the publisher: other peers' delivery reports, which are held until the publication has been reported.
   */
  readonly deliveries: (() => void)[];
}

/**
 * The arrivals of each peer of this process, by id. Each peer runs its handlers in its own time slices, so a subscriber
 * may see a message before its publisher does. The delivery counts need the publication first, so the subscriber looks
 * here to see whether it must wait.
 */
const arrivalsByPeer = new Map<string, ReadonlyMap<string, Arrival>>();

function keyOf({ origin, epoch, seq }: Pick<ReceivedMessage, "origin" | "epoch" | "seq">): string {
  return `${origin} ${epoch} ${seq}`;
}

/** The id of a classic message is its whole text. */
function idOf(message: Pick<Envelope, "topic" | "payload" | "publishedAt" | "address" | "seq">): string {
  return message.topic === classicTopic ? new TextDecoder().decode(message.payload) : printMessageId(message);
}

function paceOf(livenessMs: number | undefined): PeerTuning {
  if (livenessMs === undefined) return {};
  const probeTimeoutMs = Math.min(peerDefaults.links.probeTimeoutMs, livenessMs);
  return { links: { probeIntervalMs: livenessMs, probeTimeoutMs } };
}

/** Reads all messages with an unlimited buffer, so that the counts are complete. */
async function readMessages(
  peer: Peer,
  arrivals: Map<string, Arrival>,
  onEvent: (event: LocalPeerEvent) => void,
): Promise<void> {
  const limits = { bufferMax: Number.POSITIVE_INFINITY, bufferMaxBytes: Number.POSITIVE_INFINITY };
  arrivalsByPeer.set(peer.id, arrivals);
  for await (const message of peer.subscribe("*", { order: "any", ...limits })) {
    const body = textOf(message) ?? "";
    const id = idOf(message);
    const name = keyOf(message);
    const { at = now(), round, from, deliveries = [] }: Partial<Arrival> = arrivals.get(name) ?? {};
    arrivals.delete(name);
    const { address: origin, topic, payload } = message;
    const own = message.origin === peer.id;
    const report = (): void => onEvent({ type: "heard", id, origin, topic, body, payload, own, at, round, from });
    const publication = arrivalsByPeer.get(message.origin)?.get(name);
    if (publication === undefined) report();
    else publication.deliveries.push(report);
    for (const reportDelivery of deliveries) reportDelivery();
  }
  arrivalsByPeer.delete(peer.id);
  for (const { deliveries } of arrivals.values()) for (const reportDelivery of deliveries) reportDelivery();
}

async function publish(peer: Peer, text: string, onWarning: (line: string) => void): Promise<void> {
  try {
    await peer.publish("demo", text, { allowAlone: true });
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    if (error.code !== "closed") onWarning(`not published: ${error.message}`);
  }
}

function fromNative(event: LoggedEvent): LocalPeerEvent | undefined {
  switch (event.type) {
    case "joined":
      return { type: "joined" };
    case "link":
      return { type: "linked", peer: event.neighbor.address };
    case "unlink":
      return { type: "unlinked", peer: event.neighbor.address, reason: event.reason };
    case "join":
    case "suspect":
    case "alive":
    case "dead":
    case "leave":
      return { type: "status", change: event.type, peer: event.peer };
    default:
      return undefined;
  }
}

/** Starts a peer of the classic dialect. Throws like {@link ClassicPeer.start}. */
export async function startClassicLocalPeer(options: LocalPeerOptions): Promise<LocalPeer> {
  const { port, seeds, logDir, randomSeed, onEvent, onWarning } = options;
  const lastRequests = new Map<Address, LivenessRequest>();
  const peer = await ClassicPeer.start({
    port,
    host: loopback,
    seeds,
    // Turn off the peer's own messages, because the `Publisher` of `hearsay up` decides when it publishes.
    config: { probeIntervalMs: options.livenessMs ?? classicPeerDefaults.probeIntervalMs, messages: 0 },
    logDir,
    wires: options.wires,
    ...(randomSeed === undefined ? {} : { randomSeed }),
    onEvent(event) {
      if (event.type === "testing") lastRequests.set(event.peer, event.request);
      if (event.type === "unlinked") lastRequests.delete(event.peer);
      const localEvent = fromClassic(event, lastRequests);
      if (localEvent !== undefined) onEvent(localEvent);
    },
    onWarning,
  });
  return {
    address: joinAddress(loopback, peer.port)!,
    native: undefined,
    classic: { neighbors: () => peer.neighborStates(), messageList: (count) => peer.messageList(count) },
    say: (text) => peer.say(text).text,
    freeze: () => peer.freeze(),
    thaw: () => peer.thaw(),
    get isJoined() {
      return peer.joined;
    },
    roundTripMs: undefined,
    neighbors: () => peer.neighbors(),
    publish: (count) => void peer.publish(`GOSSIP${count}`),
    crash: () => peer.crash(),
    close: () => peer.close(),
  };
}

/** The id under which native peers know this message. For a message from a classic peer, that is its whole text. */
export function classicMessageId(gossip: Gossip): string {
  const native = nativeIdOf(gossip);
  if (native === undefined) return gossip.text;
  const publishedAt = Math.round(Number(gossip.timestamp) * 1_000);
  return printMessageId({ publishedAt, address: gossip.origin, seq: native.seq });
}

function fromClassic(
  event: ClassicPeerEvent,
  lastRequests: ReadonlyMap<Address, LivenessRequest>,
): LocalPeerEvent | undefined {
  switch (event.type) {
    case "joined":
    case "linked":
    case "unlinked":
    case "alive":
    case "dead":
      return event;
    case "silent":
      return { ...event, request: lastRequests.get(event.peer)! };
    case "gossip": {
      const { gossip, own } = event;
      const { origin, body } = gossip;
      return {
        type: "heard",
        id: classicMessageId(gossip),
        origin,
        topic: classicTopic,
        body,
        payload: Buffer.from(body),
        own,
        at: now(),
      };
    }
    default:
      return undefined;
  }
}
