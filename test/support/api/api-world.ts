/**
 * The base of API-level tests in virtual time. Beyond `createTestNetwork`, a test sees all frames, reaches each core, and
 * restarts a peer with its id and its files.
 */

import { setImmediate as turn } from "node:timers/promises";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type PeerTuning, peerConfig } from "../../../src/protocol/core/config.ts";
import { withZoneTag } from "../../../src/protocol/core/model/reserved-tags.ts";
import { noSignatures, type Signatures } from "../../../src/protocol/core/model/signatures.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { messageBytes } from "../../../src/sim/message-bytes.ts";
import { type Travel, VirtualNetwork } from "../../../src/sim/network.ts";
import type { LatencyRange } from "../../../src/sim/paths.ts";
import { simulatedSignatures } from "../../../src/sim/scenario/forgeries.ts";
import type { Bandwidth } from "../../../src/sim/uplink.ts";
import { type AnyMessage, VirtualPeer } from "../../../src/sim/virtual-peer.ts";
import { addressOf, idOf } from "../numbered.ts";

/** The applications run at least this often while they have something to do. */
const stepMs = 50;
/** The longest wait in virtual time. */
const limitMs = 120_000;

export interface ApiWorldOptions {
  readonly randomSeed?: number;
  readonly tuning?: PeerTuning;
  /** Default: true. */
  readonly isSigning?: boolean;
  /** Default: 1 to 5. */
  readonly latencyMs?: LatencyRange;
  /** Default: 50 MB a second on each link, so that queues can fill. */
  readonly bandwidth?: Bandwidth | "unlimited";
  /** Whether `await peer.close()` lets time pass by itself. No application runs meanwhile. Default: true. */
  readonly isSettlingByItself?: boolean;
  /** Changes frames on their way, from the first hello on. Default: none. */
  readonly alter?: (message: AnyMessage) => AnyMessage;
  /** The zone of each place. Default: none. */
  readonly zones?: readonly (string | undefined)[];
  /** The places whose handlers can take time, with {@link ApiWorld.compute}, and so run in slices. Default: none. */
  readonly computingPlaces?: readonly number[];
}

export class ApiWorld {
  readonly network: VirtualNetwork<AnyMessage>;
  /** The last process of each place, dead or alive. A place has one id and one address. */
  readonly members: VirtualPeer[] = [];
  /** By how much the clock of a peer's machine is ahead. */
  readonly aheadMs = new Map<Peer, number>();
  /** All frames that have left on a link. */
  frames: Travel<AnyMessage>[] = [];
  /** Number of checks of a batch's signature. */
  verified = 0;
  /** Changes frames on their way. */
  alter = (message: AnyMessage): AnyMessage => message;
  readonly #tuning: PeerTuning;
  readonly #signatures: Signatures;
  readonly #zones: readonly (string | undefined)[];
  readonly #isSettlingByItself: boolean;
  /** Waits of the applications. They end as time passes in `run` and `until`. */
  readonly #waits = new Set<{ readonly endAt: number; isOver(): boolean; resolve(): void }>();
  /** When the event loop of each computing place is free again. */
  readonly #busyUntil: Map<number, number>;
  #isActive = false;

  constructor(options: ApiWorldOptions = {}) {
    const { randomSeed = 1, tuning = {}, isSigning = true, latencyMs = [1, 5] } = options;
    const { bandwidth = { linkBytesPerS: 50_000_000 } } = options;
    this.network = new VirtualNetwork<AnyMessage>({
      randomSeed,
      latencyMs,
      measure: messageBytes,
      recheck: (message) => this.alter(message),
      departed: (frame) => this.frames.push(frame),
    });
    if (bandwidth !== "unlimited") this.network.setBandwidth(bandwidth);
    this.#tuning = tuning;
    this.alter = options.alter ?? this.alter;
    this.#zones = options.zones ?? [];
    this.#busyUntil = new Map(options.computingPlaces?.map((place) => [place, 0]));
    this.#isSettlingByItself = options.isSettlingByItself ?? true;
    const verify: Signatures["verify"] = (statement) => {
      if ("topics" in statement) this.verified++;
      return simulatedSignatures.verify(statement);
    };
    this.#signatures = isSigning ? { ...simulatedSignatures, verify } : noSignatures;
  }

  get peers(): Peer[] {
    return this.members.map(({ peer }) => peer);
  }

  of(peer: Peer): VirtualPeer {
    return this.members.find((member) => member.peer === peer)!;
  }

  /** Starts the next process of a place, and kills the one before. By default it dials all other places. */
  start(place: number, contacts: Iterable<number> = this.members.keys()): VirtualPeer {
    const { network } = this;
    if (this.members[place] !== undefined) {
      this.members[place].crash();
      // The next process needs a later epoch.
      network.run(1);
    }
    const contact = { id: idOf(place + 1), address: addressOf(place + 1) };
    const peers = [...contacts].filter((other) => other !== place).map((other) => addressOf(other + 1));
    const tags = withZoneTag({}, this.#zones[place]);
    const member = new VirtualPeer(network, {
      self: { contact, epoch: network.now, network: "test", tags, signatures: this.#signatures },
      config: peerConfig(this.#tuning),
      makeClassic: virtualClassicSide,
      beginning: { seeds: [], peers },
      clockMs: () => network.now + (this.aheadMs.get(this.peers[place]!) ?? 0),
      ...(this.#busyUntil.has(place) && {
        eventLoop: {
          monotonicMs: () => this.#clockOf(place),
          nextTurn: () => this.sleep(Math.max(1, this.#clockOf(place) - network.now)),
        },
      }),
      onActivity: () => {
        this.#isActive = true;
      },
      settle: async (isSettled, forMs) => {
        const start = network.now;
        if (!this.#isSettlingByItself) await this.#wait(forMs, () => network.now >= start + forMs || isSettled());
        else while (!isSettled() && network.now - start < Math.min(forMs, limitMs)) network.run(1);
        return network.now - start;
      },
    });
    this.members[place] = member;
    return member;
  }

  /** Lets a handler of a computing place take this long. Its core still reads and writes meanwhile. */
  compute(place: number, forMs: number): void {
    this.#busyUntil.set(place, this.#clockOf(place) + forMs);
  }

  #clockOf(place: number): number {
    return Math.max(this.network.now, this.#busyUntil.get(place)!);
  }

  /** Starts a peer at a new place. It dials only the newest running peer. */
  add(): Peer {
    const running = [...this.members.keys()].filter((place) => this.members[place]!.process.alive);
    return this.start(this.members.length, running.slice(-1)).peer;
  }

  /** Starts a peer at a new place, and waits until it has all maps. */
  async join(): Promise<VirtualPeer> {
    const member = this.start(this.members.length);
    await this.until(member.peer.presence("*").ready());
    return member;
  }

  /** Lets time pass. The applications run before, in between, and after it. */
  async run(forMs: number): Promise<void> {
    await turn();
    for (let leftMs = forMs; leftMs >= 0; leftMs -= stepMs) {
      this.#isActive = false;
      this.network.run(Math.min(leftMs, stepMs));
      this.#endWaits();
      // A callback from the core, as at the end of a poll, continues in a microtask. Only then does it show as
      // activity.
      await undefined;
      if (this.#isActive) await turn();
    }
  }

  /** Lets time pass, and stops in the millisecond in which the promise is settled. */
  async until<Result>(promise: Promise<Result>): Promise<Result> {
    for (const end = this.network.now + limitMs; (await stateOf(promise)) === "pending";) {
      if (this.network.now >= end) throw new Error("the promise hangs");
      let steps = 0;
      const nextEndAt = Math.min(...Array.from(this.#waits, ({ endAt }) => endAt));
      this.network.runUntil(() => steps++ > 0, Math.max(1, Math.min(limitMs, nextEndAt - this.network.now)));
      this.#endWaits();
    }
    return promise;
  }

  /** A pause of an application, in virtual time. It does not end while its member is frozen. */
  sleep(forMs: number, member?: VirtualPeer): Promise<void> {
    const endAt = this.network.now + forMs;
    return this.#wait(forMs, () => this.network.now >= endAt && member?.process.frozen !== true);
  }

  #wait(forMs: number, isOver: () => boolean): Promise<void> {
    return new Promise((resolve) => this.#waits.add({ endAt: this.network.now + forMs, isOver, resolve }));
  }

  #endWaits(): void {
    for (const wait of this.#waits) {
      if (!wait.isOver()) continue;
      this.#waits.delete(wait);
      this.#isActive = true;
      wait.resolve();
    }
  }

  /** All machines sleep for a time. */
  jump(byMs: number): void {
    for (const { process } of this.members) process.freeze();
    this.network.run(byMs);
    for (const { process } of this.members) process.thaw();
  }

  /** Cuts the path between two peers in both directions. */
  separate(one: Peer, other: Peer): void {
    this.network.cut(one.address, other.address);
    this.network.cut(other.address, one.address);
  }

  /** A peer that is not a neighbor of this one. */
  strangerTo(peer: Peer): Peer {
    return this.peers.find((other) => other !== peer && !peer.neighbors().some(({ id }) => id === other.id))!;
  }

  /** Number of {@link frames} of these types. */
  count(types: readonly string[], to?: Peer): number {
    return this.frames.filter((one) => types.includes(one.message.type) && (to === undefined || one.to === to.address))
      .length;
  }
}

/** The value of a promise, or `pending`. */
export function stateOf<Value>(promise: Promise<Value>): Promise<Value | "pending"> {
  return Promise.race([promise, turn("pending" as const)]);
}
