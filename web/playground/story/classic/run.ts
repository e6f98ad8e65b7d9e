/** Three seeds and some classic peers on the virtual network. They run the code of `npm run seed` and `npm run peer`. */
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../../src/classic/classic-peer-core.js";
import { type ClassicMessage, classicPeerDefaults } from "../../../../src/core/classic.js";
import type { Effects } from "../../../../src/core/effects.js";
import { type Address, joinAddress } from "../../../../src/core/model/address.js";
import { parsePeerId } from "../../../../src/core/model/identity.js";
import { SeedCore, type SeedEvent, seedDefaults } from "../../../../src/seed/seed-core.js";
import { VirtualNetwork } from "../../../../src/sim/network.js";
import type { VirtualProcess } from "../../../../src/sim/process.js";
import type { AnyMessage } from "../../../../src/sim/virtual-peer.js";

/** A text that has arrived. Seeds are named `A` to `C`, and peers `1` and so on. */
export interface Arrival {
  readonly from: string;
  readonly to: string;
  readonly message: ClassicMessage;
}

/** What the programs know at one moment. */
export interface Knowledge {
  readonly seeds: readonly { readonly name: string; readonly list: readonly string[] }[];
  readonly peers: readonly {
    readonly name: string;
    readonly isKilled: boolean;
    readonly neighbors: readonly { readonly name: string; readonly misses: number }[];
    /** The body of each message in the Message List. */
    readonly messageList: readonly string[];
  }[];
}

/** With this seed, a message needs more than one hop, and the last peer gets two neighbors. */
const randomSeed = 1;
/** Every path takes equally long, so that the copies of one hop arrive together. */
const latencyMs = 10;

/** One run. */
export class ClassicRun {
  /** The events of all peers so far. */
  readonly events: (ClassicPeerEvent & { readonly by: string })[] = [];
  readonly #network: VirtualNetwork<AnyMessage>;
  readonly #seeds = new Map<string, VirtualProcess<SeedCore>>();
  readonly #peers = new Map<string, VirtualProcess<ClassicPeerCore>>();
  readonly #names = new Map<Address, string>();
  #arrivals: Arrival[] = [];

  /** Starts the seeds and this many peers, and lets them link. */
  constructor(peers: number) {
    this.#network = new VirtualNetwork<AnyMessage>({
      randomSeed,
      latencyMs: [latencyMs, latencyMs],
      travelled: ({ from, to, message }) =>
        void this.#arrivals.push({ from: this.nameOf(from), to: this.nameOf(to), message: message as ClassicMessage }),
    });
    for (const [index, name] of ["A", "B", "C"].entries()) this.#startSeed(name, index + 1);
    for (let count = 0; count < peers; count++) {
      this.startPeer();
      this.#network.run(300);
    }
    // Until then, a new neighbor would get the messages of the last two seconds, and the first peer renews early.
    this.#network.run(2_000);
  }

  nameOf(address: Address): string {
    return this.#names.get(address)!;
  }

  startPeer(): void {
    const name = String(this.#peers.size + 1);
    const ip = `10.0.0.${name}`;
    const address = joinAddress(ip, 6000)!;
    const config = { ...classicPeerDefaults, messages: 0 };
    const peer = this.#network.start<ClassicPeerCore, ClassicPeerEvent>(
      address,
      (effects, random) => new ClassicPeerCore({ port: 6000, advertiseIp: ip }, config, random, effects),
      (event) => void this.events.push({ ...event, by: name }),
    );
    this.#names.set(address, name);
    this.#peers.set(name, peer);
    const seeds = [...this.#seeds.values()].map((seed) => seed.address);
    peer.call((core, now) => core.start(now, seeds));
  }

  publish(name: string): void {
    this.#peers.get(name)!.call((core, now) => core.publish(now, "GOSSIP1"));
  }

  kill(name: string): void {
    this.#peers.get(name)!.crash();
  }

  /** Runs until the condition holds, for a minute at most. */
  until(isDone: () => boolean): void {
    this.#network.runUntil(isDone, 60_000);
  }

  /** Runs until a wanted text arrives. Returns it with those that arrive at the same time, or none after a minute. */
  next(isWanted: (arrival: Arrival) => boolean): Arrival[] {
    this.#arrivals = [];
    this.until(() => this.#arrivals.some(isWanted));
    this.#network.run(latencyMs / 2);
    return this.#arrivals.filter(isWanted);
  }

  knowledge(): Knowledge {
    return {
      seeds: [...this.#seeds].map(([name, { core }]) => ({ name, list: core.peers().map((one) => this.nameOf(one)) })),
      peers: [...this.#peers].map(([name, { core, alive }]) => ({
        name,
        isKilled: !alive,
        neighbors: (alive ? core.allNeighbors() : [])
          .map(({ address, silences }) => ({ name: this.nameOf(address), misses: silences }))
          .sort((a, b) => Number(a.name) - Number(b.name)),
        messageList: [...core.messageList.all()].map(({ gossip }) => gossip.body),
      })),
    };
  }

  #startSeed(name: string, number: number): void {
    const address = joinAddress(`10.0.1.${number}`, 5000)!;
    const self = { contact: { id: parsePeerId(String(number).repeat(32))!, address }, epoch: 1, network: "story" };
    const seed = this.#network.start(
      address,
      (effects: Effects<AnyMessage, SeedEvent>, random) => new SeedCore(self, seedDefaults, random, effects),
      () => {},
    );
    this.#names.set(address, name);
    this.#seeds.set(name, seed);
  }
}
