/** Peers with the public API in virtual time, with a record of all frames and of all checks of a batch's signature. */
import { setImmediate } from "node:timers/promises";
import type { PublishOptions } from "../../../src/api/call-options.js";
import type { Peer } from "../../../src/api/peer.js";
import type { SubscribeOptions } from "../../../src/api/subscription.js";
import type { Address } from "../../../src/core/address.js";
import { type PeerTuning, peerConfig } from "../../../src/core/config.js";
import type { Gap } from "../../../src/core/peer-events.js";
import type { Signatures } from "../../../src/core/signatures.js";
import { messageBytes } from "../../../src/sim/message-bytes.js";
import { type Travel, VirtualNetwork } from "../../../src/sim/network.js";
import { simulatedSignatures } from "../../../src/sim/scenario/forgeries.js";
import { type AnyMessage, VirtualPeer } from "../../../src/sim/virtual-peer.js";
import { idOf } from "../batches.js";

export const trees: PeerTuning = { broadcast: { straightPeersMax: 0 } };

/** A frame takes 5 ms. */
export class StraightWorld {
  frames: Travel<AnyMessage>[] = [];
  verified = 0;
  /** Changes frames on their way. */
  alter = (message: AnyMessage): AnyMessage => message;
  readonly network = new VirtualNetwork<AnyMessage>({
    randomSeed: 1,
    latencyMs: [5, 5],
    measure: messageBytes,
    recheck: (message) => this.alter(message),
    departed: (frame) => this.frames.push(frame),
  });
  readonly peers: Peer[] = [];
  readonly #virtual = new Map<Peer, VirtualPeer>();
  readonly #tuning: PeerTuning;
  readonly #signatures: Signatures = {
    ...simulatedSignatures,
    judge: (statement) => {
      if ("topics" in statement) this.verified++;
      return simulatedSignatures.judge(statement);
    },
  };
  #published = 0;

  constructor(tuning: PeerTuning) {
    this.#tuning = tuning;
  }

  add(): Peer {
    const number = this.peers.length + 1;
    const contact = { id: idOf(number), address: `10.0.0.${number}:5000` as Address };
    const entrances = this.peers.filter((peer) => this.of(peer).process.alive).slice(-1);
    const virtual = new VirtualPeer(this.network, {
      self: { contact, epoch: this.network.now, network: "test", signatures: this.#signatures },
      config: peerConfig(this.#tuning),
      beginning: { seeds: [], peers: entrances.map(({ address }) => address) },
      onActivity() {},
      settle: async (_isSettled, limitMs) => limitMs,
    });
    this.peers.push(virtual.peer);
    this.#virtual.set(virtual.peer, virtual);
    return virtual.peer;
  }

  of(peer: Peer): VirtualPeer {
    return this.#virtual.get(peer)!;
  }

  /** The applications run before and after this time. */
  async run(forMs: number): Promise<void> {
    await setImmediate();
    this.network.run(forMs);
    await setImmediate();
  }

  /** Publishes the next of the numbers 1, 2, 3, … */
  publish(by: Peer, topic: string, { bytes = 4, ...options }: PublishOptions & { bytes?: number } = {}) {
    const payload = new Uint8Array(bytes);
    new DataView(payload.buffer).setUint32(0, ++this.#published);
    return by.publish(topic, payload, options);
  }

  /** Publishes on the topic `news` again and again, and waits for no receipt. */
  async stream(by: Peer, count: number, everyMs: number, options: Parameters<StraightWorld["publish"]>[2] = {}) {
    for (let i = 0; i < count; i++) {
      void this.publish(by, "news", { ack: false, ...options });
      await this.run(everyMs);
    }
  }

  /** Subscribes. The lists fill as time passes. */
  read(peer: Peer, topic = "news", options: SubscribeOptions = {}) {
    const subscription = peer.subscribe(topic, options);
    const got: number[] = [];
    const gaps: Gap[] = [];
    peer.on("gap", (gap) => gaps.push(gap));
    void (async () => {
      for await (const { payload } of subscription)
        got.push(new DataView(payload.buffer, payload.byteOffset).getUint32(0));
    })();
    return { subscription, got, gaps, lost: () => gaps.reduce((sum, { count }) => sum + count, 0) };
  }

  count(types: readonly string[], to?: Peer): number {
    return this.frames.filter((one) => types.includes(one.message.type) && (to === undefined || one.to === to.address))
      .length;
  }

  separate(one: Peer, other: Peer): void {
    this.network.cut(one.address, other.address);
    this.network.cut(other.address, one.address);
  }

  /** A peer that is no neighbor of this one. */
  strangerTo(peer: Peer): Peer {
    return this.peers.find((other) => other !== peer && !peer.neighbors().some(({ id }) => id === other.id))!;
  }
}

/** A network whose first peer has published before. */
export async function settled(size: number, tuning: PeerTuning = {}) {
  const world = new StraightWorld(tuning);
  for (let i = 0; i < size; i++) {
    world.add();
    await world.run(50);
  }
  await world.run(1_000);
  const [publisher, reader, other] = world.peers as [Peer, Peer, Peer];
  void publisher.publish("earlier", "");
  await world.run(3_000);
  world.frames = [];
  world.verified = 0;
  return { world, publisher, reader, other };
}

export function upTo(last: number): number[] {
  return Array.from({ length: last }, (_, i) => i + 1);
}

/** The value of a promise, or `pending`. */
export function stateOf<Value>(promise: Promise<Value>): Promise<Value | "pending"> {
  return Promise.race([promise, setImmediate("pending" as const)]);
}
