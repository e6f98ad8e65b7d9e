/** Three seeds and some classic peers on the virtual network. They run the code of `npm run seed` and `npm run peer`. */
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../../src/protocol/classic/classic-peer-core.ts";
import { type ClassicPeerConfig, classicPeerDefaults } from "../../../../src/protocol/core/classic.ts";
import type { Effects } from "../../../../src/protocol/core/effects.ts";
import { type Address, joinAddress } from "../../../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import { SeedCore, type SeedEvent, seedDefaults } from "../../../../src/protocol/seed/seed-core.ts";
import { VirtualNetwork, type VirtualNetworkOptions } from "../../../../src/sim/network.ts";
import type { VirtualProcess } from "../../../../src/sim/process.ts";
import type { AnyMessage } from "../../../../src/sim/virtual-peer.ts";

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

/** The options of the virtual network, and those of the peers. */
export interface ClassicNetworkOptions extends VirtualNetworkOptions<AnyMessage> {
  readonly config?: Partial<ClassicPeerConfig>;
  /** Gets the events of all peers. `by` is the peer's name. */
  onEvent(event: ClassicPeerEvent, by: string): void;
}

/** The seeds are named `A` to `C`, and start at once. Peers are named `1` and so on, and gossip only when told to. */
export class ClassicNetwork {
  readonly virtual: VirtualNetwork<AnyMessage>;
  readonly #options: ClassicNetworkOptions;
  readonly #seeds = new Map<string, VirtualProcess<SeedCore>>();
  readonly #peers = new Map<string, VirtualProcess<ClassicPeerCore>>();
  readonly #names = new Map<Address, string>();

  constructor(options: ClassicNetworkOptions) {
    this.#options = options;
    this.virtual = new VirtualNetwork(options);
    for (const [index, name] of ["A", "B", "C"].entries()) this.#startSeed(name, index + 1);
  }

  nameOf(address: Address): string {
    return this.#names.get(address)!;
  }

  /** Starts a new peer, or a killed one again. */
  startPeer(name = String(this.#peers.size + 1)): void {
    const ip = `10.0.0.${name}`;
    const address = joinAddress(ip, 6000)!;
    const config = { ...classicPeerDefaults, messages: 0, ...this.#options.config };
    const peer = this.virtual.start<ClassicPeerCore, ClassicPeerEvent>(
      address,
      (effects, random) => new ClassicPeerCore({ port: 6000, advertiseIp: ip }, config, random, effects),
      (event) => this.#options.onEvent(event, name),
    );
    this.#names.set(address, name);
    this.#peers.set(name, peer);
    const seeds = [...this.#seeds.values()].map((seed) => seed.address);
    peer.call((core, now) => core.start(now, seeds));
  }

  /** Returns the text that travels. */
  publish(name: string, body: string): string {
    return this.#peers.get(name)!.call((core, now) => core.publish(now, body)).text;
  }

  kill(name: string): void {
    this.#peers.get(name)!.crash();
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
    const seed = this.virtual.start(
      address,
      (effects: Effects<AnyMessage, SeedEvent>, random) => new SeedCore(self, seedDefaults, random, effects),
      () => {},
    );
    this.#names.set(address, name);
    this.#seeds.set(name, seed);
  }
}
