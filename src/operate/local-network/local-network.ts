/**
 * Runs a whole network in this process: seeds and peers on 127.0.0.1, each with its own sockets. Knows all links and
 * deliveries.
 */

import { ListenError } from "../../peer/net/errors.ts";
import { Wiretap } from "../../peer/net/faults/wiretap.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { wireText } from "../../peer/observe/log-lines.ts";
import type { PeerTuning } from "../../protocol/core/config.ts";
import type { Dialect } from "../../protocol/core/effects.ts";
import { type Address, joinAddress, splitAddress } from "../../protocol/core/model/address.ts";
import type { SeedEvent } from "../../protocol/seed/seed-core.ts";
import { Seed } from "../../runtime/create-seed.ts";
import type { RecentMessage } from "../http/recent-messages.ts";
import type { Hop, LivenessAnswer, MessagePath, NetworkPeer, NetworkSeed } from "../http/schemas.ts";
import { ClassicTexts, type OutsideCopy } from "./classic-texts.ts";
import { type Counts, Deliveries, type PublishedMessage } from "./deliveries.ts";
import type { NetworkEvent } from "./events.ts";
import { Faults } from "./faults.ts";
import { reachableFrom, twoWayLinks } from "./link-graph.ts";
import type { NeighborEvent } from "./local-peer.ts";
import {
  type LocalPeer,
  type LocalPeerEvent,
  loopback,
  startClassicLocalPeer,
  startNativeLocalPeer,
} from "./local-peer.ts";
import { OutsidePeers } from "./outside-peers.ts";
import { watchOverload } from "./overload.ts";
import { type StatusTally, StatusViews } from "./status-views.ts";

/** Peers that may run at the same time: all of them share this process. */
export const peersMax = 500;

/** The protocol of the peers. `mixed`: every second peer is a classic one. */
export type NetworkDialect = Dialect | "mixed";

/** How to run a network. */
export interface LocalNetworkOptions {
  readonly seeds: number;
  readonly peers: number;
  /** The ports that the seeds prefer. One that another program has taken is replaced by a free one. */
  readonly seedPorts?: readonly number[] | undefined;
  /** The first of consecutive ports: seeds first, then peers. Default: any free ports. */
  readonly basePort?: number | undefined;
  /** The first of consecutive ports at which native peers serve Redis clients. 0: any free ports. Default: none. */
  readonly redisPort?: number | undefined;
  /** The password of those ports. Without one, every user of this machine can use them. */
  readonly redisPassword?: string | undefined;
  readonly dialect: NetworkDialect;
  /** Milliseconds between two probes of a neighbor. Default: the dialect's. */
  readonly livenessMs?: number | undefined;
  /** Tunables of the native peers. */
  readonly config?: PeerTuning;
  /** Folder for all logs. Default: no logs. */
  readonly logDir?: string | undefined;
  /** Makes all random choices repeatable. The timing of sockets still varies between runs. */
  readonly randomSeed?: number | undefined;
  /** Selects expected warnings, which are not reported because they would hide the real ones. Default: none. */
  readonly isExpectedWarning?: ((line: string) => boolean) | undefined;
  readonly onEvent?: (event: NetworkEvent) => void;
}

/** The state of a peer. Its neighbors are in order of starting. */
export interface PeerState extends NetworkPeer {
  /**
   * The number of messages published through {@link LocalNetwork.publish}. `published` also counts those that were
   * published through the admin endpoint.
   */
  readonly generated: number;
}

/** A peer that was started. Its record is kept after it has ended. */
export interface RunningPeer {
  readonly name: string;
  readonly address: Address;
  readonly peer: LocalPeer;
  readonly startedAt: number;
  /** When the peer joined. Infinity until then. */
  joinedAt: number;
  /** Whether the peer was killed or has left. */
  hasEnded: boolean;
  hasLeft: boolean;
  isFrozen: boolean;
  /** When the peer ended. Infinity until then. */
  endedAt: number;
  /** Whether the event `dead` was sent. */
  isReportedDead: boolean;
  generated: number;
  liveness: LivenessAnswer;
}

/** A running seed. */
export interface RunningSeed {
  readonly name: string;
  readonly address: Address;
  readonly seed: Seed;
}

/** Seeds and peers on 127.0.0.1. */
export class LocalNetwork {
  /** Cut paths and partitions. */
  readonly faults = new Faults((event) => this.#emit(event));
  readonly #options: LocalNetworkOptions;
  readonly #seeds: RunningSeed[] = [];
  readonly #peers = new Map<string, RunningPeer>();
  readonly #names = new Map<string, string>();
  readonly #deliveries = new Deliveries();
  /** Undefined if all peers are native. */
  readonly #texts: ClassicTexts | undefined;
  /** Undefined if all peers are native. */
  readonly #outside: OutsidePeers | undefined;
  readonly #stopWatching: (() => void) | undefined;
  readonly #statusViews = new StatusViews();
  readonly #listeners = new Set<(event: NetworkEvent) => void>();
  #nextPort: number | undefined;
  readonly #redisPorts = new Map<string, number>();
  #redisCount = 0;
  #started = 0;
  #closed = false;

  private constructor(options: LocalNetworkOptions) {
    this.#options = options;
    this.#nextPort = options.basePort;
    if (options.dialect === "native") return;
    const texts = new ClassicTexts(
      (address) => this.nameOf(address),
      (ip, message, receiver) => this.#outsideSender(ip, message, receiver),
    );
    this.#texts = texts;
    this.#outside = new OutsidePeers();
    this.#stopWatching = watchOverload((isOverloaded) => this.#emit({ type: "overloaded", isOverloaded }));
    this.faults.wires.tap = new Wiretap(({ from, toPort, message }) => {
      if (!this.#closed) this.#emit(texts.received(from, `${loopback}:${toPort}`, message));
    });
  }

  /** Starts all seeds and peers. Resolves when they listen. Throws a {@link ListenError} if a port is not available. */
  static async start(options: LocalNetworkOptions): Promise<LocalNetwork> {
    const network = new LocalNetwork(options);
    try {
      for (let i = 0; i < options.seeds; i++) await network.#addSeed();
      for (let i = 0; i < options.peers; i++) await network.addPeer();
    } catch (error) {
      await network.close();
      throw error;
    }
    return network;
  }

  /** Starts one more peer, on the next port. Resolves with its name when it listens. Throws like {@link start}. */
  async addPeer(): Promise<string> {
    const name = `p${++this.#started}`;
    const early: LocalPeerEvent[] = [];
    const onEvent = (event: LocalPeerEvent) => {
      const running = this.#peers.get(name);
      if (running === undefined) early.push(event);
      else this.#peerEvent(running, event);
    };
    const { dialect } = this.#options;
    const isNative = dialect === "native" || (dialect === "mixed" && this.#started % 2 === 1);
    const peer = await (isNative ? startNativeLocalPeer : startClassicLocalPeer)({
      port: this.#port(),
      seeds: this.#seeds.map(({ address }) => address),
      livenessMs: this.#options.livenessMs,
      isBridge: dialect === "mixed",
      config: this.#options.config,
      logDir: this.#options.logDir,
      randomSeed: this.#randomSeed(),
      wires: this.faults.wires,
      onEvent,
      onArrival: this.#texts && ((id, from) => this.#texts?.floods.arrived(id, name, from && this.nameOf(from))),
      onWarning: (line) => this.#warning(name, line),
    });
    const { address } = peer;
    this.faults.add(name, splitAddress(address).port);
    const running: RunningPeer = {
      name,
      address,
      peer,
      startedAt: now(),
      joinedAt: Number.POSITIVE_INFINITY,
      hasEnded: false,
      hasLeft: false,
      isFrozen: false,
      endedAt: Number.POSITIVE_INFINITY,
      isReportedDead: false,
      generated: 0,
      liveness: { type: "untested" },
    };
    this.#peers.set(name, running);
    this.#names.set(address, name);
    if (this.#closed) peer.crash();
    this.#emit({ type: "peer-started", peer: name, address });
    for (const event of early) this.#peerEvent(running, event);
    await this.#serveRedis(running);
    return name;
  }

  /** Ends a peer without a goodbye, like SIGKILL. Returns false if no running peer has this name. */
  kill(name: string): boolean {
    const running = this.#peers.get(name);
    if (running === undefined || running.hasEnded) return false;
    this.#end(running);
    running.peer.crash();
    this.#emit({ type: "killed", peer: name });
    for (const other of this.#peers.values()) this.#reportDeath(other);
    return true;
  }

  /**
   * Makes a peer leave gracefully, and resolves when it has ended. The result is false if no running peer has this
   * name.
   */
  async leave(name: string): Promise<boolean> {
    const running = this.#peers.get(name);
    if (running === undefined || running.hasEnded) return false;
    running.hasLeft = true;
    this.#end(running);
    this.#emit({ type: "left", peer: name });
    for (const other of this.#peers.values()) this.#reportDeath(other);
    await running.peer.close();
    return true;
  }

  /** Stops a peer, like SIGSTOP. Returns false if no running peer has this name. */
  freeze(name: string): boolean {
    const running = this.#peers.get(name);
    if (running === undefined || running.hasEnded || running.isFrozen) return false;
    running.isFrozen = true;
    running.peer.freeze();
    this.#emit({ type: "frozen", peer: name });
    return true;
  }

  /** Lets a frozen peer continue. Returns false if no frozen peer has this name. */
  thaw(name: string): boolean {
    const running = this.#peers.get(name);
    if (running === undefined || running.hasEnded || !running.isFrozen) return false;
    running.isFrozen = false;
    running.peer.thaw();
    this.#emit({ type: "thawed", peer: name });
    return true;
  }

  /** The peer with this name, even after its end. */
  peerNamed(name: string): RunningPeer | undefined {
    return this.#peers.get(name);
  }

  /** The peer or seed with this name, even after its end. */
  find(name: string): RunningPeer | RunningSeed | undefined {
    return this.#peers.get(name) ?? this.#seeds.find((seed) => seed.name === name);
  }

  /** Whether any member list has a peer as suspect, dead or left. */
  isSuspected(name: string): boolean {
    return this.#statusViews.of(name, () => []) !== undefined;
  }

  /** Peers that have not ended, and all seeds, in order of starting. */
  get running(): { readonly peers: readonly RunningPeer[]; readonly seeds: readonly RunningSeed[] } {
    return { peers: [...this.#peers.values()].filter(({ hasEnded }) => !hasEnded), seeds: this.#seeds };
  }

  /** The name and Redis port of each running peer that serves Redis clients. */
  redisPorts(): [peer: string, port: number][] {
    return [...this.#redisPorts];
  }

  /** The latest messages, newest first, and how they spread. */
  latestMessages(count: number): MessagePath[] {
    return this.#deliveries.latest(count);
  }

  /** The topic and payload of a message, if they are still kept. */
  recentMessage(id: string): RecentMessage | undefined {
    return this.#deliveries.recent.get(id);
  }

  /** The name of the peer or seed at an address, or the address itself if it is unknown. */
  nameOf(address: string): string {
    return this.#names.get(address) ?? address;
  }

  /** Adds a listener, in addition to {@link LocalNetworkOptions.onEvent}. The returned function removes it. */
  listen(listener: (event: NetworkEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Tells all listeners what the application of `--demo` does on a peer. */
  announce(peer: string, line: string): void {
    this.#emit({ type: "demo", peer, line });
  }

  /** Lets a peer publish its next message. Returns false if no running peer has this name, or it has not joined yet. */
  publish(name: string): boolean {
    const running = this.#peers.get(name);
    if (running === undefined || running.hasEnded || running.isFrozen || !running.peer.isJoined) return false;
    running.peer.publish(++running.generated);
    return true;
  }

  /** The names of peers that have not ended, in order of starting. */
  living(): string[] {
    return this.running.peers.map(({ name }) => name);
  }

  /** Whether a peer has joined, and has not ended. */
  joined(name: string): boolean {
    const running = this.#peers.get(name);
    return running !== undefined && !running.hasEnded && running.peer.isJoined;
  }

  /** Links that both sides know: each once, as a pair of names. */
  links(): [string, string][] {
    return twoWayLinks(new Map(this.living().map((name) => [name, new Set(this.#neighborsOf(name))])));
  }

  /** Links to peers in other processes, which have joined through the seeds: a name and an address each. */
  outsideLinks(): [string, string][] {
    return this.running.peers.flatMap(({ name, peer }) =>
      peer.neighbors().flatMap((address): [string, string][] => (this.#names.has(address) ? [] : [[name, address]])),
    );
  }

  /** The number of peers that the first running peer reaches over two-way links, itself included. */
  reachable(): number {
    // The only path between two peers may lead through other processes, whose own links can't be seen from here.
    const gateways = this.outsideLinks().map(([name]) => name);
    const throughOutside = gateways.map((name): [string, string] => [gateways[0]!, name]);
    return reachableFrom(this.living()[0], [...this.links(), ...throughOutside]);
  }

  /** Whether all peers have joined, and two-way links connect all of them. */
  get connected(): boolean {
    const living = this.living();
    return living.every((name) => this.joined(name)) && this.reachable() === living.length;
  }

  /** Number of peers started so far, including ended ones. */
  get peerCount(): number {
    return this.#peers.size;
  }

  /** Messages, deliveries, and what is missing. */
  counts(): Counts {
    return this.#deliveries.counts();
  }

  /** The state of all peers, including ended ones. */
  peers(): PeerState[] {
    return [...this.#peers.values()].map((running) => {
      const { name, address, generated, hasEnded, startedAt } = running;
      const native = running.peer.native?.peer;
      return {
        name,
        id: native?.id ?? null,
        address,
        dialect: native === undefined ? "classic" : "native",
        status: statusOf(running),
        startedAt,
        endedAt: hasEnded ? running.endedAt : null,
        neighbors: hasEnded ? [] : this.#neighborsOf(name),
        generated,
        published: Math.max(generated, native?.counters().published ?? 0),
        ...this.#deliveries.countsOf(name),
        liveness: this.#livenessOf(running),
        group: this.faults.groupOf(name) ?? null,
      };
    });
  }

  /** The state of the peers that have joined from other processes. Empty if all peers of this one are native. */
  outsidePeers(): PeerState[] {
    return (this.#outside?.states(this.outsideLinks()) ?? []).map((peer) => ({ ...peer, generated: peer.published }));
  }

  seeds(): NetworkSeed[] {
    const groupOf = (name: string) => this.faults.groupOf(name) ?? null;
    return this.#seeds.map(({ name, address, seed }) => ({
      name,
      address,
      registered: seed.size,
      group: groupOf(name),
    }));
  }

  /** Ends all peers, then all seeds. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#stopWatching?.();
    await Promise.all(this.running.peers.map(({ peer }) => peer.close()));
    await Promise.all(this.#seeds.map(({ seed }) => seed.close()));
  }

  async #addSeed(): Promise<void> {
    const name = `s${this.#seeds.length + 1}`;
    const randomSeed = this.#randomSeed();
    const preferred = this.#options.seedPorts?.[this.#seeds.length];
    const start = (port: number) =>
      Seed.start({
        port,
        host: loopback,
        // Accept both dialects even with HEARSAY_SECRET: only this machine can reach the seed, and classic peers can't
        // encrypt.
        dialects: ["native", "classic"],
        logDir: this.#options.logDir,
        wires: this.faults.wires,
        ...(randomSeed === undefined ? {} : { randomSeed }),
        onEvent: (event) => this.#seedEvent(name, event),
        onWarning: (line) => this.#warning(name, line),
      });
    const seed = await start(preferred ?? this.#port()).catch((error: unknown) => {
      if (preferred === undefined || !(error instanceof ListenError)) throw error;
      this.#warning(name, `uses a free port, because ${error.message}`);
      return start(0);
    });
    const address = joinAddress(loopback, seed.port)!;
    this.#seeds.push({ name, address, seed });
    this.#names.set(address, name);
    this.faults.add(name, seed.port);
    this.#emit({ type: "seed-started", seed: name, address });
  }

  /** Starts a Redis server for a native peer, if the options ask for one. The server closes when the peer ends. */
  async #serveRedis({ name, peer }: RunningPeer): Promise<void> {
    const { redisPort, redisPassword: password } = this.#options;
    if (redisPort === undefined || peer.native === undefined || this.#closed) return;
    const wanted = redisPort === 0 ? 0 : redisPort + this.#redisCount++;
    const { serveRedis } = await import("../../integrations/redis/index.ts");
    const onWarning = (line: string) => this.#warning(name, line);
    const { url, port } = await serveRedis(peer.native.peer, {
      port: wanted,
      password,
      insecure: password === undefined,
      onWarning,
    });
    this.#redisPorts.set(name, port);
    this.#emit({ type: "redis", peer: name, url });
  }

  #port(): number {
    if (this.#nextPort === undefined) return 0;
    return this.#nextPort++;
  }

  #randomSeed(): number | undefined {
    const { randomSeed } = this.#options;
    return randomSeed === undefined ? undefined : randomSeed + this.#started * 101 + this.#seeds.length;
  }

  #neighborsOf(name: string): string[] {
    const neighbors = this.#peers.get(name)?.peer.neighbors() ?? [];
    return neighbors.map((address) => this.nameOf(address)).sort(byNumber);
  }

  #end(running: RunningPeer): void {
    running.hasEnded = true;
    running.endedAt = now();
    running.isFrozen = false;
    this.#redisPorts.delete(running.name);
    this.#deliveries.ended(running.name);
    this.#statusViews.forget(running.name);
    this.faults.end(running.name);
  }

  #peerEvent(running: RunningPeer, event: LocalPeerEvent): void {
    if (running.hasEnded || this.#closed) return;
    const { name } = running;
    if (event.type === "joined") {
      running.joinedAt = Math.min(running.joinedAt, now());
      this.#emit({ type: "joined", peer: name });
    } else if (event.type === "heard") this.#onMessage(name, event);
    else if (event.type === "status") this.#status(name, event);
    else this.#neighborEvent(name, event);
  }

  #neighborEvent(name: string, event: NeighborEvent): void {
    const neighbor = this.nameOf(event.peer);
    switch (event.type) {
      case "linked":
        this.#outsideOf(event.peer)?.seen(event.peer);
        this.#emit({ type: "linked", peer: name, neighbor });
        break;
      case "unlinked": {
        const isKilled = event.reason === "gone" && this.#peers.get(neighbor)?.hasEnded === true;
        const reason = isKilled ? "killed" : event.reason;
        this.#texts?.unlinked(name, neighbor);
        this.#emit({ type: "unlinked", peer: name, neighbor, reason });
        break;
      }
      case "alive":
        this.#onLiveness(neighbor, { type: "ok", roundTripMs: event.roundTripMs });
        break;
      case "silent": {
        const { silences, request } = event;
        const text = wireText(request);
        this.#onLiveness(neighbor, { type: "silent", silences });
        this.#emit({
          type: "text",
          from: name,
          to: neighbor,
          kind: request.type,
          text,
          outcome: "missed",
          misses: silences,
        });
        this.#emit({ type: "silent", peer: neighbor, observer: name, silences });
        break;
      }
      case "dead":
        this.#onLiveness(neighbor, { type: "dead", by: null, of: null });
        this.#emit({ type: "reported", peer: neighbor, observer: name });
        break;
    }
  }

  #status(observer: string, { change, peer: state }: Extract<LocalPeerEvent, { type: "status" }>): void {
    const about = this.nameOf(state.address);
    const { status } = state;
    const isFirst = this.#statusViews.record(observer, about, status);
    this.#emit({ type: "status", peer: about, observer, status, isFirst, change, state });
    if (status === "dead" || status === "left") this.#outside?.ended(about, status === "dead" ? "killed" : "left");
    const running = this.#peers.get(about);
    if (running !== undefined) this.#reportDeath(running);
  }

  /** Sends the event `dead` once, when all peers that knew a killed peer consider it dead. */
  #reportDeath(running: RunningPeer): void {
    const { name, endedAt } = running;
    if (running.isReportedDead || !running.hasEnded || running.hasLeft) return;
    const tally = this.#tallyOf(running);
    if (tally === undefined || tally.dead < tally.of) return;
    running.isReportedDead = true;
    this.#emit({ type: "dead", peer: name, afterMs: now() - endedAt });
  }

  /** Counts how the other running native peers see this peer. Peers that joined after it ended are left out. */
  #tallyOf({ name, endedAt }: RunningPeer): StatusTally | undefined {
    const isAsked = (other: RunningPeer) =>
      other.peer.native !== undefined && !other.hasEnded && other.name !== name && other.joinedAt < endedAt;
    return this.#statusViews.of(name, () => [...this.#peers.values()].filter(isAsked).map((other) => other.name));
  }

  #livenessOf(running: RunningPeer): LivenessAnswer {
    const tally = this.#tallyOf(running);
    if (tally !== undefined && tally.dead > 0) return { type: "dead", by: tally.dead, of: tally.of };
    if (tally !== undefined && tally.suspect > 0) return { type: "suspect" };
    const { hasEnded, liveness, peer } = running;
    // The last answer of an ended peer says nothing, and it may have no neighbor left that would test it again.
    if (hasEnded) return liveness.type === "ok" ? { type: "untested" } : liveness;
    return peer.roundTripMs === undefined ? liveness : { type: "ok", roundTripMs: peer.roundTripMs };
  }

  #onMessage(peer: string, heard: Extract<LocalPeerEvent, { type: "heard" }>): void {
    const { id, topic, body, payload, own, at } = heard;
    const told = { from: heard.from === undefined ? null : this.nameOf(heard.from), round: heard.round ?? null };
    const { from, round } = this.#texts?.floods.arrived(id, peer, told.from ?? undefined) ?? told;
    const origin = own ? peer : this.nameOf(heard.origin);
    const message = { id, origin, topic, body, payload, publishedAt: at };
    if (own) {
      this.#published(message, round);
      return;
    }
    if (!this.#deliveries.has(id) && this.#outsideOf(heard.origin) !== undefined) {
      this.#outside?.count(origin, "published");
      this.#published({ ...message, isOutside: true }, 0);
      // Another outside peer may have passed the message on. Its hop could not be added before the message was known.
      if (from !== null && from !== origin && this.#outside?.has(from)) this.#passedOn(from, message);
    }
    this.#delivered(message, { peer, from, round, at });
  }

  #published(message: PublishedMessage, round: number | null): void {
    const { id, origin: peer, topic, body, payload, publishedAt: at } = message;
    const audience = this.living().filter((other) => other !== peer && this.joined(other));
    this.#deliveries.published(message, audience, round);
    this.#emit({ type: "published", peer, id, topic, body, payload, expected: audience.length, at });
  }

  #delivered({ id, origin, body }: Pick<PublishedMessage, "id" | "origin" | "body">, hop: Hop): void {
    const outcome = this.#deliveries.delivered(id, hop);
    if (outcome === "unknown") return;
    const { peer, from, round, at } = hop;
    this.#emit({ type: "delivered", peer, origin, id, body, outcome, from, round, at });
  }

  /** The outside peers, if the program at this address is one of them or could be. */
  #outsideOf(address: string): OutsidePeers | undefined {
    return this.#names.has(address) ? undefined : this.#outside;
  }

  /**
   * A copy from another process also shows that its sender has received the message. That peer got it from the first
   * of its neighbors here that had it, or else from the origin.
   */
  #outsideSender(ip: string, message: OutsideCopy, receiver: string): string {
    const links = this.outsideLinks();
    const sender = this.#outside!.senderOf(ip, message, receiver, links);
    const { floods } = this.#texts!;
    const { id, body } = message;
    const origin = this.nameOf(message.origin);
    if (sender === ip || sender === origin || floods.has(id, sender)) return sender;
    const neighbors = links.flatMap(([name, address]) => (address === sender ? [name] : []));
    floods.arrived(id, sender, floods.firstOf(id, neighbors) ?? origin);
    this.#outside!.count(sender, "delivered");
    this.#passedOn(sender, { id, origin, body });
    return sender;
  }

  /** Adds the hop to an outside peer that has passed a message on. */
  #passedOn(peer: string, message: Pick<PublishedMessage, "id" | "origin" | "body">): void {
    this.#delivered(message, { peer, ...this.#texts!.floods.arrived(message.id, peer, message.origin), at: now() });
  }

  #onLiveness(name: string, liveness: LivenessAnswer): void {
    const tested = this.#peers.get(name);
    if (tested === undefined && this.find(name) === undefined) this.#outside?.tested(name, liveness);
    // After one neighbor has reported the peer dead, others still report missed probes. Those must not replace `dead`.
    if (tested === undefined || (tested.liveness.type === "dead" && liveness.type === "silent")) return;
    tested.liveness = liveness;
  }

  #seedEvent(seed: string, event: SeedEvent): void {
    if (this.#closed) return;
    if (event.type === "registered" || event.type === "renewed") {
      this.#outsideOf(event.peer)?.seen(event.peer, event.dialect);
    } else if (event.type === "unregistered") {
      this.#outside?.ended(event.peer, "left");
    } else if (event.type === "removed") {
      // If the peer had no classic neighbor in this process, only the seed has noticed its death.
      const name = this.nameOf(event.peer);
      if (this.#peers.get(name)?.peer.native === undefined)
        this.#onLiveness(name, { type: "dead", by: null, of: null });
      this.#emit({ type: "removed", seed, peer: this.nameOf(event.peer), evidence: event.evidence });
    } else if (event.type === "kept") {
      this.#outsideOf(event.peer)?.seen(event.peer);
      this.#emit({ type: "kept", seed, peer: this.nameOf(event.peer) });
    }
  }

  /** Emits a warning, with peer names in place of addresses. Warnings about ended peers are dropped. */
  #warning(source: string, text: string): void {
    if (this.#closed || this.#options.isExpectedWarning?.(text)) return;
    let line = text;
    for (const { name, address, hasEnded } of this.#peers.values()) {
      const whole = new RegExp(`${address.replaceAll(".", "\\.")}(?!\\d)`, "g");
      if (hasEnded && whole.test(line)) return;
      line = line.replace(whole, name);
    }
    this.#emit({ type: "warning", source, line });
  }

  #emit(event: NetworkEvent): void {
    this.#options.onEvent?.(event);
    for (const listener of this.#listeners) listener(event);
  }
}

function statusOf({ hasEnded, hasLeft, isFrozen, peer }: RunningPeer): PeerState["status"] {
  if (hasEnded) return hasLeft ? "left" : "killed";
  if (isFrozen) return "frozen";
  return peer.isJoined ? "joined" : "joining";
}

/** Sorts p2 before p10. */
function byNumber(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}
