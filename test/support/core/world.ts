/**
 * The base of core-level tests: any cores on the virtual network, with real seeds. Every message is encoded and decoded,
 * and every event is recorded. A subclass adds its kind of peer: `peer-world.ts` has complete ones.
 */

import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import type { Core, Effects } from "../../../src/protocol/core/effects.ts";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { type SeedConfig, SeedCore, type SeedEvent, seedDefaults } from "../../../src/protocol/seed/seed-core.ts";
import { ClassicReader, encodeClassic } from "../../../src/protocol/wire/classic.ts";
import { codecs } from "../../../src/protocol/wire/native/messages.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";
import { VirtualNetwork, type VirtualNetworkOptions } from "../../../src/sim/network.ts";
import type { VirtualProcess } from "../../../src/sim/process.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { idOf } from "../numbered.ts";
import { OriginalSeedCore, SpeakingCore } from "./toy-cores.ts";

interface AnyEvent {
  readonly type: string;
}

/** One process, from its start to its crash. A restart makes a new member. */
export interface Member<C, Event extends AnyEvent = never> {
  readonly process: VirtualProcess<unknown>;
  readonly address: Address;
  readonly core: C;
  /** All events of the core, each with its time. */
  readonly events: (Event & { readonly at: number })[];
  eventsOf<Type extends Event["type"]>(type: Type): (Event & { readonly type: Type; readonly at: number })[];
  /** Gives the core an input. */
  call<Result>(input: (core: C, now: number) => Result): Result;
}

export interface WorldOptions {
  /** Number of seeds at the start. Default: 0. */
  readonly seeds?: number;
  readonly seed?: Partial<SeedConfig>;
  readonly network?: Partial<VirtualNetworkOptions<AnyMessage>>;
}

export class World<Peer extends Pick<Member<unknown>, "process" | "address">> {
  readonly network: VirtualNetwork<AnyMessage>;
  readonly randomSeed: number;
  /** For the test's own draws. */
  readonly random: Random;
  readonly seeds: Member<SeedCore, SeedEvent>[] = [];
  /** The seeds that a new peer is given. */
  readonly seedAddresses: Address[] = [];
  readonly peers: Peer[] = [];
  readonly #seedConfig: SeedConfig;

  constructor(randomSeed: number, { seeds = 0, seed, network }: WorldOptions = {}) {
    this.network = new VirtualNetwork({ randomSeed, recheck: throughTheWire, ...network });
    this.randomSeed = randomSeed;
    this.random = seededRandom(randomSeed ^ 0x5eed);
    this.#seedConfig = { ...seedDefaults, ...seed };
    for (let index = 0; index < seeds; index++) this.startSeed(index);
  }

  get now(): number {
    return this.network.now;
  }

  /** The peers that have not crashed. */
  get alive(): Peer[] {
    return this.peers.filter(({ process }) => process.alive);
  }

  /** A random peer. */
  any(from: readonly Peer[] = this.peers): Peer {
    return from[this.random.below(from.length)]!;
  }

  /** Starts a core that is neither in {@link peers} nor in {@link seeds}. */
  launch<C extends Core<AnyMessage>, Event extends AnyEvent = never>(
    address: string,
    make: (effects: Effects<AnyMessage, Event>, random: Random) => C,
  ): Member<C, Event> {
    const events: Member<C, Event>["events"] = [];
    const process = this.network.start(parseAddress(address)!, make, (event, at) => events.push({ ...event, at }));
    return {
      process,
      address: process.address,
      core: process.core,
      events,
      eventsOf: (type) => events.filter((event) => event.type === type) as never,
      call: (input) => process.call(input),
    };
  }

  /** Adds a peer to {@link peers}, in the place of an earlier one at its address. */
  protected place(peer: Peer): void {
    const index = this.peers.findIndex(({ address }) => address === peer.address);
    this.peers[index < 0 ? this.peers.length : index] = peer;
  }

  /** Starts a seed, or starts a crashed one again. */
  startSeed(index: number, network = "test"): Member<SeedCore, SeedEvent> {
    const address = seedAddress(index);
    const self = { contact: { id: idOf(0xffff_0000 + index), address }, epoch: 1, network };
    this.seedAddresses[index] = address;
    this.seeds[index] = this.launch<SeedCore, SeedEvent>(
      address,
      (effects, random) => new SeedCore(self, this.#seedConfig, random, effects),
    );
    return this.seeds[index];
  }

  /** Starts the model of an original seed, as the next of {@link seedAddresses}. */
  startOriginalSeed(): Member<OriginalSeedCore> {
    const seed = this.launch(seedAddress(this.seedAddresses.length), (effects) => new OriginalSeedCore(effects));
    this.seedAddresses.push(seed.address);
    return seed;
  }

  startSpeaker(address: string): Member<SpeakingCore> {
    return this.launch(address, (effects) => new SpeakingCore(effects));
  }

  /** The seeds that have this peer on their list. */
  holding(peer: Address): Address[] {
    return this.seeds.filter(({ core }) => core.peers().includes(peer)).map(({ address }) => address);
  }

  run(forMs: number): void {
    this.network.run(forMs);
  }

  /** Like `network.runUntil`, for a condition that is costly: it is checked every 200 ms. */
  poll(condition: () => boolean, limitMs: number): boolean {
    for (const end = this.now + limitMs; this.now < end; this.run(200)) if (condition()) return true;
    return condition();
  }
}

export function seedAddress(index: number): Address {
  return parseAddress(`10.1.0.${index + 1}:5000`)!;
}

/** Encodes and decodes a message of either dialect, as between two processes. */
export function throughTheWire(message: AnyMessage): AnyMessage {
  // Both dialects have the type `gossip`.
  const isNative = message.type in codecs && (message.type !== "gossip" || "batch" in message);
  const read = isNative ? readNative(message as Message) : readClassic(message as ClassicMessage);
  if (read.length !== 1) throw new Error(`one ${message.type} was read as ${JSON.stringify(read)}`);
  return read[0]!;
}

function readNative(message: Message): readonly Message[] {
  const reader = new NativeReader();
  reader.push(nativePreamble());
  const { messages, refusal } = reader.push(encodeNative(message).slice());
  if (refusal !== undefined) throw new Error(`${message.type}: ${refusal.message}`);
  return messages;
}

function readClassic(message: ClassicMessage): ClassicMessage[] {
  const { type } = message;
  const expects = type === "peer-list" || type === "connect-accepted" || type === "liveness-reply" ? type : "requests";
  const reader = new ClassicReader({ expects, remoteIp: "10.0.0.1" });
  return [...reader.push(encodeClassic(message)).messages, ...reader.end().messages];
}
