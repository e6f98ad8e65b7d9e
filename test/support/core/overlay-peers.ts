/** A network of peers that have an overlay and nothing else, and what a test wants to know about its shape. */

import { type OverlayConfig, peerDefaults } from "../../../src/protocol/core/config.ts";
import type { DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import type { HelloSelf } from "../../../src/protocol/core/links/hello.ts";
import { Overlay } from "../../../src/protocol/core/membership/overlay.ts";
import type { OverlayEvent } from "../../../src/protocol/core/membership/overlay-context.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { Contact, PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { type Random, sample } from "../../../src/protocol/core/random.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { componentsOf, type Graph, oneWayLinks } from "../graph.ts";
import { contactOf } from "../numbered.ts";
import { ToyCore } from "./toy-cores.ts";
import { type Member, World, type WorldOptions } from "./world.ts";

/** A core that runs only the overlay. It drops a neighbor that sends any other message. */
class OverlayCore extends ToyCore<OverlayEvent> {
  readonly overlay: Overlay;
  /** Whether its member list would say that the network is large. */
  isLarge = false;

  constructor(self: HelloSelf, config: OverlayConfig, random: Random, effects: Effects<AnyMessage, OverlayEvent>) {
    super(effects);
    const known = () => [...this.overlay.neighbors.map(({ contact }) => contact), ...this.overlay.passive];
    const questions = {
      answerTo: () => undefined,
      usesOf: () => 0,
      isWaitingForSeeds: () => false,
      known,
      hasFullDirectory: false,
      isLarge: () => this.isLarge,
    };
    const io = this.partIo<OverlayEvent>(random, (_now, event) => effects.notify(event));
    this.overlay = new Overlay(self, config, questions, io);
  }

  override linkUp(now: number, link: LinkId, remote: Address): void {
    this.overlay.linkUp(now, link, remote);
  }

  override linkEnded(now: number, link: LinkId): void {
    super.linkEnded(now, link);
    this.overlay.linkDown(now, link, "closed");
  }

  override linkDown(now: number, link: LinkId, reason: DownReason): void {
    this.overlay.linkDown(now, link, reason);
  }

  override receive(now: number, link: LinkId, message: Message): void {
    if (!this.overlay.receive(now, link, message)) this.overlay.drop(now, this.overlay.neighborOn(link)!, "misbehaved");
  }
}

type OverlayPeer = Member<OverlayCore, OverlayEvent> & { readonly contact: Contact };

interface OverlayOptions extends Pick<WorldOptions, "network"> {
  readonly overlay?: Partial<OverlayConfig>;
  /** Whether a lonely peer is given contacts, as by seeds. Default: true. */
  readonly helpsLonely?: boolean;
}

export class OverlayWorld extends World<OverlayPeer> {
  readonly #config: OverlayConfig;
  readonly #helpsLonely: boolean;
  /** For each peer, how many of its events have been scanned for requests for contacts. */
  readonly #seen = new Map<OverlayPeer, number>();

  constructor(randomSeed: number, { network, overlay, helpsLonely = true }: OverlayOptions = {}) {
    // Skip encoding, which would cost more than the overlay itself.
    super(randomSeed, { network: { recheck: (message) => message, ...network } });
    this.#config = { ...peerDefaults.overlay, ...overlay };
    this.#helpsLonely = helpsLonely;
  }

  /** Starts a peer that joins through one of these. With the contact of a crashed peer, it takes that one's place. */
  startPeer(
    addresses: readonly Address[],
    network = "test",
    contact = contactOf(this.randomSeed, this.peers.length),
  ): OverlayPeer {
    const self = { contact, epoch: this.now, network };
    const member = this.launch<OverlayCore, OverlayEvent>(
      contact.address,
      (effects, random) => new OverlayCore(self, this.#config, random, effects),
    );
    const peer = { ...member, contact };
    this.place(peer);
    peer.call((core, now) => core.overlay.start(now, addresses));
    return peer;
  }

  /** Starts peers `everyMs` apart. Each joins through the first `contacts` peers, or through a random one. */
  startPeers(count: number, everyMs: number, contacts: number | "random" = 1): this {
    for (let i = 0; i < count; i++) {
      const entrances = contacts === "random" ? sample(this.random, this.peers, 1) : this.peers.slice(0, contacts);
      this.startPeer(entrances.map(({ address }) => address));
      this.run(everyMs);
    }
    return this;
  }

  /** Lonely peers get contacts every 200 ms. */
  override run(forMs: number): void {
    for (let left = forMs; left > 0; left -= 200) {
      super.run(Math.min(left, 200));
      if (this.#helpsLonely) this.#answerLonely();
    }
  }

  crash(share: number): void {
    const { alive } = this;
    for (const peer of sample(this.random, alive, Math.round(alive.length * share))) peer.process.crash();
  }

  /** The sizes of the components of living peers, the largest first. */
  components(peers = this.alive): number[] {
    return componentsOf(this.graph(peers));
  }

  /**
   * Like {@link components}, but a contact in either side's views counts as a link. A component can't find a peer that
   * none of its members knows.
   */
  acquaintances(): number[] {
    const graph = new Map(this.alive.map(({ contact }) => [contact.id, [] as PeerId[]]));
    for (const { contact, core } of this.alive) {
      for (const { id } of [...core.overlay.neighbors.map(({ contact }) => contact), ...core.overlay.passive]) {
        graph.get(contact.id)!.push(id);
        graph.get(id)?.push(contact.id);
      }
    }
    return componentsOf(graph);
  }

  graph(peers = this.alive): Graph<PeerId> {
    return new Map(
      peers.map(({ contact, core }) => [contact.id, core.overlay.neighbors.map(({ contact }) => contact.id)]),
    );
  }

  /** What is wrong with the views. Links that are just being made look wrong too. */
  faults(): string[] {
    const graph = this.graph();
    const faults = oneWayLinks(graph);
    for (const { contact, address, core, eventsOf } of this.alive) {
      const { neighbors, passive } = core.overlay;
      const ids = graph.get(contact.id)!;
      if (ids.includes(contact.id) || passive.some(({ id }) => id === contact.id))
        faults.push(`${address} knows itself`);
      if (new Set(ids).size !== ids.length) faults.push(`${address} has two links to one peer`);
      if (new Set(neighbors.map(({ slot }) => slot)).size !== ids.length) faults.push(`${address} gave a slot twice`);
      if (ids.length > this.#config.activeViewMax) faults.push(`${address} has ${ids.length} neighbors`);
      if (passive.length > this.#config.passiveViewMax) faults.push(`${address} has ${passive.length} contacts`);
      if (passive.some(({ id }) => ids.includes(id))) faults.push(`${address} has a neighbor in reserve`);
      if (ids.some((id) => !graph.has(id))) faults.push(`${address} is linked to a dead peer`);
      const told = eventsOf("neighbor-up").length - eventsOf("neighbor-down").length;
      if (told !== ids.length) faults.push(`${address} has told of other neighbors`);
    }
    return faults;
  }

  meanDegree(): number {
    return this.alive.reduce((sum, { core }) => sum + core.overlay.neighbors.length, 0) / this.alive.length;
  }

  #answerLonely(): void {
    const { alive } = this;
    for (const peer of alive) {
      const seen = this.#seen.get(peer) ?? 0;
      if (seen === peer.events.length) continue;
      this.#seen.set(peer, peer.events.length);
      if (peer.process.frozen || !peer.events.slice(seen).some(({ type }) => type === "contacts-needed")) continue;
      const found = sample(this.random, alive, 6).flatMap((one) => (one === peer ? [] : [one.address]));
      peer.call((core) => {
        for (const address of found) core.overlay.meetAddress(address);
      });
    }
  }
}
