/** Classic peers on the virtual network, and what a test wants to know about them. */
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import { type ClassicPeerConfig, classicPeerDefaults } from "../../../src/protocol/core/classic.ts";
import { type Address, parseAddress, splitAddress } from "../../../src/protocol/core/model/address.ts";
import { type Member, World, type WorldOptions } from "../../support/core/world.ts";
import { componentsOf, type Graph, oneWayLinks } from "../../support/graph.ts";

export type SimPeer = Member<ClassicPeerCore, ClassicPeerEvent>;

export class ClassicWorld extends World<SimPeer> {
  readonly #config: ClassicPeerConfig;
  #addresses = 0;

  constructor(randomSeed: number, options: WorldOptions & { readonly peer?: Partial<ClassicPeerConfig> } = {}) {
    super(randomSeed, options);
    this.#config = { ...classicPeerDefaults, messages: 0, ...options.peer };
  }

  /** A new address. Addresses are deliberately not ordered by the time of joining. */
  newAddress(): Address {
    const index = this.#addresses++;
    const shuffled = (index * 7919 + this.randomSeed * 104_729) % 60_000;
    return parseAddress(`10.2.${1 + (shuffled % 200)}.${1 + (index % 250)}:${1_000 + shuffled}`)!;
  }

  /** Starts a peer, or starts a crashed one again. */
  startPeer(address: string = this.newAddress(), more: { readonly advertiseIp?: string } = {}): SimPeer {
    const self = { port: splitAddress(address as Address).port, ...more };
    const peer: SimPeer = this.launch(
      address,
      (effects, random) => new ClassicPeerCore(self, this.#config, random, effects),
    );
    this.place(peer);
    peer.call((core, now) => core.start(now, [...this.seedAddresses]));
    return peer;
  }

  /** Starts peers with random pauses between them, up to `gapMaxMs`. */
  startPeers(count: number, gapMaxMs: number): this {
    for (let i = 0; i < count; i++) {
      this.startPeer();
      if (gapMaxMs > 0) this.run(this.random.below(gapMaxMs + 1));
    }
    return this;
  }

  /** Returns the text of the message. */
  publish(by: SimPeer, body = "GOSSIP1"): string {
    return by.call((core, now) => core.publish(now, body)).text;
  }

  allJoined(): boolean {
    return this.alive.every(({ core }) => core.joined);
  }

  /** The links as the live peers see them. */
  graph(): Graph<Address> {
    return new Map(this.alive.map(({ address, core }) => [address, core.neighbors()]));
  }

  /** The number of groups that two-way links connect. */
  components(): number {
    return componentsOf(this.graph()).length;
  }

  /** Whether there is one group, and all links are two-way. */
  whole(): boolean {
    return this.components() === 1 && oneWayLinks(this.graph()).length === 0;
  }

  /** All links, for the message of a failed test. */
  describe(): string {
    return [`${this.components()} parts`, ...[...this.graph()].map(([one, others]) => `${one}: ${others}`)].join("\n");
  }

  get published(): { readonly text: string; readonly at: number; readonly by: SimPeer }[] {
    return this.peers.flatMap((by) =>
      by.eventsOf("gossip").flatMap(({ own, gossip: { text }, at }) => (own ? [{ text, at, by }] : [])),
    );
  }

  /** Which living peers lack which messages, of those published while they were in the network. */
  missing(): string[] {
    const { published } = this;
    return this.alive.flatMap((peer) => {
      const joinedAt = peer.eventsOf("joined")[0]?.at ?? Number.POSITIVE_INFINITY;
      const delivered = new Set(deliveredTo(peer));
      const due = published.filter(({ by, at }) => by !== peer && joinedAt <= at);
      return due.filter(({ text }) => !delivered.has(text)).map(({ text }) => `${peer.address} lacks ${text}`);
    });
  }

  /** Messages that an application got more than once. */
  repeated(): string[] {
    return this.peers.flatMap((peer) => deliveredTo(peer).filter((text, index, all) => all.indexOf(text) < index));
  }
}

/** The messages that the application received from other peers, including duplicates. */
export function deliveredTo(peer: SimPeer): string[] {
  return peer.eventsOf("gossip").flatMap(({ own, gossip }) => (own ? [] : [gossip.text]));
}
