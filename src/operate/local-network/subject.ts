/** Shows a local network to the admin endpoint: state, events and actions. Loaded only if the endpoint is on. */

import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import type { ReportRequest } from "../../peer/observe/peer-report.ts";
import { PeerError } from "../../protocol/classic/classic-peer-core.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import { previewOf } from "../http/message-preview.ts";
import { entryOf, pagesOf } from "../http/peer-pages.ts";
import { ask, publish, write } from "../http/peer-subject.ts";
import type { RecentMessage } from "../http/recent-messages.ts";
import { RequestFailure, unknownNameFailure } from "../http/request-failure.ts";
import type {
  AnswersAnswer,
  AskRequest,
  CountersAnswer,
  OverviewPeer,
  PeerRef,
  PublishedAnswer,
  PublishRequest,
  StreamEvent,
} from "../http/schemas.ts";
import { actionNames } from "../http/schemas.ts";
import { seedPagesOf } from "../http/seed-subject.ts";
import type { ClassicPages, NetworkActions, PeerPages, SeedPages, Subject, WriteRequest } from "../http/subject.ts";
import { eventLine, type NetworkEvent } from "./events.ts";
import { type LocalNetwork, type NetworkDialect, peersMax, type RunningPeer } from "./local-network.ts";
import type { StatusChange } from "./local-peer.ts";
import { networkAnswer } from "./network-answer.ts";

/** How to show a network. */
export interface NetworkSubjectOptions {
  readonly dialect: NetworkDialect;
  /** Called after a request has added a peer. */
  readonly onAdded: (name: string) => void;
}

/** The local network of `hearsay up`, for the admin endpoint. */
export class NetworkSubject implements Subject {
  readonly kind = "network";
  readonly actions: NetworkActions;
  readonly #network: LocalNetwork;
  readonly #dialect: NetworkDialect;
  readonly #startedAt = now();
  /** How many texts each classic peer has published here. Unlike a native peer, it has no counter of its own. */
  readonly #saidCounts = new Map<string, number>();
  readonly #nameOf = (address: Address) => nameAt(this.#network, address);

  constructor(network: LocalNetwork, { dialect, onAdded }: NetworkSubjectOptions) {
    this.#network = network;
    this.#dialect = dialect;
    this.actions = actionsOn(network, onAdded);
  }

  self(): ReturnType<Subject["self"]> {
    return {
      id: null,
      address: null,
      network: this.#network.running.seeds[0]?.seed.network ?? "",
      dialect: this.#dialect,
      tags: {},
      isExposed: false,
      certificateExpiresAt: null,
      startedAt: this.#startedAt,
      actions: [...actionNames],
    };
  }

  notReady(): string[] {
    const { peers } = this.#network.running;
    const joining = peers.filter(({ name, isFrozen }) => !isFrozen && !this.#network.joined(name));
    const reasons = joining.length === 0 ? [] : [`not joined yet: ${joining.map(({ name }) => name).join(", ")}`];
    const reachable = this.#network.reachable();
    if (reachable < peers.length) reasons.push(`only ${reachable} of ${peers.length} peers are linked to each other`);
    return reasons;
  }

  counters(): CountersAnswer {
    const network = this.#network;
    const total = { delivered: 0, published: 0, duplicates: 0, gaps: 0, dials: 0, checks: 0, repairs: 0 };
    for (const pages of this.peers()) {
      const counters = pages.counters();
      for (const name of Object.keys(total) as (keyof typeof total)[]) total[name] += counters[name] ?? 0;
    }
    const { messages, expected, delivered: happened, missing } = network.counts();
    return {
      kind: "network",
      at: now(),
      upMs: now() - this.#startedAt,
      ...total,
      peers: network.living().length,
      seeds: network.running.seeds.length,
      links: network.links().length,
      ...{ messages, expected, happened, missing },
    };
  }

  peers(): PeerPages[] {
    const { peers } = this.#network.running;
    // Awake peers come first, because the member list of a frozen peer is out of date.
    const awakeFirst = [...peers].sort((a, b) => Number(a.isFrozen) - Number(b.isFrozen));
    const natives = awakeFirst.flatMap(({ peer }) => peer.native ?? []);
    return natives.map(({ peer, watch }) => pagesOf(peer, watch, this.#nameOf));
  }

  classicPeers(): ClassicPages[] {
    return this.#network.running.peers.flatMap(({ name, address, peer: { classic } }): ClassicPages[] => {
      if (classic === undefined) return [];
      const neighbors = () =>
        classic.neighbors().map(({ address, misses, rttMs }) => {
          return { name: this.#nameOf(address), address, misses, rttMs: rttMs ?? null };
        });
      const messageList = (count: number) => {
        const { size, entries } = classic.messageList(count);
        const nameOf = (from: string | undefined) => (from === undefined ? null : this.#network.nameOf(from));
        return { size, entries: entries.map(({ text, hash, at, from }) => ({ text, hash, at, from: nameOf(from) })) };
      };
      return [{ who: { id: null, name, address }, neighbors, messageList }];
    });
  }

  seeds(): SeedPages[] {
    return this.#network.running.seeds.map(({ seed }) => seedPagesOf(seed, this.#nameOf));
  }

  async publish(request: PublishRequest): Promise<PublishedAnswer> {
    const running = this.#actingPeer(request.peer);
    const { name, peer } = running;
    if (peer.native !== undefined) return publish(peer.native.peer, name, request);
    if (request.text === undefined)
      throw new RequestFailure(400, "bad-payload", `${name} is a classic peer, which can publish only text`);
    try {
      const id = peer.say!(request.text);
      this.#saidCounts.set(name, (this.#saidCounts.get(name) ?? 0) + 1);
      return { id, peer: name, neighbors: peer.neighbors().length };
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      throw new RequestFailure(error.code === "bad-text" ? 400 : 503, error.code, error.message);
    }
  }

  async write(request: WriteRequest): Promise<boolean> {
    return write(this.#actingNativePeer(request.peer, "has no shared maps"), request);
  }

  async ask(request: AskRequest): Promise<AnswersAnswer> {
    return ask(this.#actingNativePeer(request.peer, "can't ask"), request, this.#nameOf);
  }

  async askReport(id: PeerId, request: ReportRequest, observer: PeerRef): Promise<string | undefined> {
    const asked = this.#network.running.peers.find(({ peer }) => peer.native?.peer.id === id);
    if (asked === undefined || asked.isFrozen || this.#network.faults.isCut(observer.name!, asked.name))
      return undefined;
    return JSON.stringify(asked.peer.native!.watch.report(request));
  }

  #actingNativePeer(wanted: string | undefined, lack: string): Peer {
    const { name, peer } = this.#actingPeer(wanted, ({ peer: one }) => one.native !== undefined);
    if (peer.native !== undefined) return peer.native.peer;
    throw new RequestFailure(409, "classic-peer", `${name} is a classic peer: it ${lack}`);
  }

  network(messagesMax: number): ReturnType<NonNullable<Subject["network"]>> {
    const answer = networkAnswer(this.#network, this.#dialect, messagesMax);
    for (const peer of answer.peers) peer.published += this.#saidCounts.get(peer.name) ?? 0;
    return answer;
  }

  listen(emit: (event: StreamEvent) => void): () => void {
    return this.#listenTo((event) => !isMessage(event), emit);
  }

  listenToMessages(emit: (event: StreamEvent) => void): () => void {
    return this.#listenTo(isMessage, emit);
  }

  message(id: string): RecentMessage | undefined {
    return this.#network.recentMessage(id);
  }

  /** A probe is not subject to the cut paths. It would find the port of a peer behind one open, as if that were frozen. */
  portOf(address: string, observer: PeerRef): OverviewPeer["port"] | undefined {
    const running = this.#network.running.peers.find((peer) => peer.address === address);
    if (running === undefined) return undefined;
    if (this.#network.faults.isCut(observer.name!, running.name)) return "silent";
    return running.isFrozen ? "open" : null;
  }

  #listenTo(isWanted: (event: NetworkEvent) => boolean, emit: (event: StreamEvent) => void): () => void {
    const stream = new EventStream(this.#network);
    return this.#network.listen((event) => {
      const streamed = isWanted(event) ? stream.eventOf(event) : undefined;
      if (streamed !== undefined) emit(streamed);
    });
  }

  /** The peer that acts for a request: the named one, or the first that `isFit` accepts. */
  #actingPeer(name: string | undefined, isFit: (peer: RunningPeer) => boolean = () => true): RunningPeer {
    const { peers } = this.#network.running;
    const canAct = (peer: RunningPeer) => !peer.isFrozen && peer.peer.isJoined;
    const found =
      name === undefined ? peers.find((peer) => canAct(peer) && isFit(peer)) : peers.find((peer) => peer.name === name);
    if (found !== undefined && canAct(found)) return found;
    if (name !== undefined && this.#network.find(name) === undefined) throw unknownNameFailure(name);
    const nobody = name === undefined ? "no peer is" : `${name} is not`;
    throw new RequestFailure(409, "cannot-speak", `${nobody} ready to publish or ask`);
  }
}

/** Whether an event is about a message. The endpoint subscribes to these events separately. */
function isMessage({ type }: NetworkEvent): boolean {
  return type === "published" || type === "delivered";
}

function actionsOn(network: LocalNetwork, onAdded: (name: string) => void): NetworkActions {
  const mustExist = (...names: string[]) => {
    for (const name of names) if (network.find(name) === undefined) throw unknownNameFailure(name);
  };
  const peerNamed = (name: string) => {
    if (network.peerNamed(name) === undefined) throw unknownNameFailure(name);
    return name;
  };
  return {
    async addPeers({ count }) {
      if (network.living().length + count > peersMax) {
        throw new RequestFailure(409, "too-many-peers", `one process can run at most ${peersMax} peers`);
      }
      const names: string[] = [];
      for (let i = 0; i < count; i++) {
        const name = await network.addPeer();
        onAdded(name);
        names.push(name);
      }
      return names;
    },
    kill: (name) => network.kill(peerNamed(name)),
    freeze: (name) => network.freeze(peerNamed(name)),
    thaw: (name) => network.thaw(peerNamed(name)),
    leave: (name) => network.leave(peerNamed(name)),
    cut({ a, b }) {
      mustExist(a, b);
      return network.faults.cut(a, b);
    },
    partition({ groups }) {
      const names = groups.flat();
      mustExist(...names);
      const twice = names.find((name, i) => names.indexOf(name) !== i);
      if (twice !== undefined) throw new RequestFailure(400, "bad-request", `${twice} is in two groups`);
      network.faults.partition(groups);
      return true;
    },
    heal: () => network.faults.heal(),
  };
}

type Status = Extract<NetworkEvent, { readonly type: "status" }>;

/**
 * Translates the events of a local network for the endpoint. Each peer reports the status of every other peer. Only the
 * first report of a status is passed on. `alive` is passed on when no peer reports another status any more.
 */
export class EventStream {
  readonly #network: LocalNetwork;
  /** The last status of each peer that was passed on. */
  readonly #emittedStatuses = new Map<string, StatusChange>();

  constructor(network: LocalNetwork) {
    this.#network = network;
  }

  /** The event for the endpoint. Undefined if it is not passed on. */
  eventOf(event: NetworkEvent): StreamEvent | undefined {
    const at = now();
    switch (event.type) {
      case "text":
        return undefined;
      case "seed-started":
        return { type: "started", at, peer: this.#who(event.seed) };
      case "peer-started":
        return { type: "started", at, peer: this.#who(event.peer) };
      case "joined":
        return { type: "joined", at, observer: this.#who(event.peer), isAlone: false };
      case "linked":
        return { type: "link", at, ...this.#link(event.peer, event.neighbor) };
      case "unlinked":
        return { type: "unlink", at, ...this.#link(event.peer, event.neighbor), reason: event.reason };
      case "published":
        return this.#published(event);
      case "delivered":
        return delivered(event);
      case "status":
        return this.#status(at, event);
      case "dead":
        return { type: "mourned", at, peer: this.#who(event.peer), afterMs: event.afterMs };
      case "removed":
        return { type: "registration", at, ...this.#registration(event), change: "removed", reason: event.evidence };
      case "kept":
        return { type: "registration", at, ...this.#registration(event), change: "kept", reason: null };
      case "killed":
      case "frozen":
      case "thawed":
      case "left":
        return { type: event.type, at, peer: this.#who(event.peer) };
      case "cut":
        return { type: "cut", at, a: event.a, b: event.b };
      case "partitioned": {
        const groups = event.groups.map((names) => [...names]);
        const peerCounts = groups.map((names) => names.filter((name) => this.#network.peerNamed(name)).length);
        return { type: "partitioned", at, groups, peerCounts };
      }
      case "healed":
        return { type: "healed", at };
      case "silent":
      case "reported":
        return {
          type: "notice",
          at,
          observer: this.#who(event.observer),
          code: event.type,
          text: eventLine(event) ?? "",
          about: this.#who(event.peer),
          ...(event.type === "silent" && { misses: event.silences }),
        };
      case "redis":
      case "demo":
        return { type: "notice", at, observer: this.#who(event.peer), code: event.type, text: eventLine(event) ?? "" };
      case "overloaded":
        return { type: "notice", at, observer: this.#who("s1"), code: event.type, text: eventLine(event) ?? "" };
      case "warning":
        return { type: "notice", at, observer: this.#who(event.source), code: "warning", text: event.line };
    }
  }

  #status(at: number, { peer, observer, isFirst, change, state }: Status): StreamEvent | undefined {
    const isChange =
      change === "alive"
        ? !this.#network.isSuspected(peer)
        : change === "join"
          ? !this.#emittedStatuses.has(peer)
          : isFirst;
    const before = this.#emittedStatuses.get(peer);
    if (!isChange || before === change || (change === "alive" && (before === undefined || before === "join"))) {
      return undefined;
    }
    this.#emittedStatuses.set(peer, change);
    const entry = entryOf(state, (address) => nameAt(this.#network, address));
    return { type: change, at, observer: this.#who(observer), peer: entry };
  }

  #published({ peer, id, topic, payload, expected, at }: Extract<NetworkEvent, { type: "published" }>): StreamEvent {
    const origin = this.#who(peer);
    const size = { bytes: payload.length, preview: previewOf(payload) };
    return { type: "message", at, observer: origin, id, origin, topic, publishedAt: at, ...size, expected };
  }

  #link(peer: string, neighbor: string): { observer: PeerRef; neighbor: PeerRef; dialect: "native" | "classic" } {
    const isNative = (name: string) => this.#network.peerNamed(name)?.peer.native !== undefined;
    const dialect = isNative(peer) && isNative(neighbor) ? "native" : "classic";
    return { observer: this.#who(peer), neighbor: this.#who(neighbor), dialect };
  }

  #registration({ seed, peer }: { readonly seed: string; readonly peer: string }): { seed: PeerRef; peer: PeerRef } {
    return { seed: this.#who(seed), peer: this.#who(peer) };
  }

  /** A peer from outside the network has an address, but no name. */
  #who(name: string): PeerRef {
    const found = this.#network.find(name);
    if (found === undefined) return { id: null, name: null, address: name };
    const id = this.#network.peerNamed(name)?.peer.native?.peer.id ?? null;
    return { id, name, address: found.address };
  }
}

function delivered(event: Extract<NetworkEvent, { type: "delivered" }>): StreamEvent | undefined {
  const { id: message, origin, peer: to, from, round, at, outcome } = event;
  if (outcome === "duplicate") return undefined;
  return { type: "hop", at, message, origin, from, to, round, isLast: outcome === "complete" };
}

function nameAt(network: LocalNetwork, address: Address): string | null {
  const name = network.nameOf(address);
  return name === address ? null : name;
}
